# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
if(NOT PROMTACT_KERNEL)
  return()
endif()
# The device suite as a library, and its tests.
promtact_library(wal_testing UNIT wal
  SOURCES content_properties.cpp device_properties.cpp device_suite.cpp device_view.cpp
          log_hand.cpp log_properties.cpp name_properties.cpp request_properties.cpp
          suite_hand.cpp
  DEPENDS promtact::wal promtact::wal_uring)
promtact_test(wal_testing
  FILES broken_devices_test.cpp broken_storages_test.cpp device_storage_test.cpp
        device_suite_test.cpp given_storage_test.cpp
  DEPENDS promtact::wal_testing TIMEOUT 300)
promtact_test(wal_testing KIND kernel FILES device_suite_kernel_test.cpp DEPENDS promtact::wal_testing)
