# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(workload UNIT verification/workload
  SOURCES call.cpp driver.cpp driver_calls.cpp generator.cpp json_lines.cpp
          driver_log.cpp followers.cpp fresh_keys.cpp log_generator.cpp padding.cpp recovery.cpp service_client.cpp
          update_probe.cpp
  DEPENDS promtact::base promtact::history Threads::Threads
  PRIVATE promtact::client)
