# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(powercut UNIT verification/powercut
  SOURCES disk.cpp file_changes.cpp file_faults.cpp file_system.cpp file_tree.cpp half_done.cpp
          media.cpp mounts.cpp server.cpp server_process.cpp volume.cpp
  DEPENDS promtact::base
  PRIVATE PkgConfig::FUSE fmt::fmt)
promtact_test(powercut FILES file_changes_test.cpp media_test.cpp DEPENDS promtact::powercut)
promtact_test(powercut KIND kernel FILES volume_test.cpp DEPENDS promtact::powercut)
