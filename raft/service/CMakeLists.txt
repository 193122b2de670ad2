# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
find_path(PROMTACT_ASIO_INCLUDE asio.hpp) # header-only, and Debian ships no package file for it
if(NOT PROMTACT_ASIO_INCLUDE)
  if(PROJECT_IS_TOP_LEVEL)
    message(FATAL_ERROR "asio.hpp not found: apt-get install libasio-dev (or run `make setup`)")
  endif()
  message(STATUS "promtact::raft_service is left out: asio.hpp not found")
  return()
endif()
set(ring)
if(TARGET promtact::uring)
  set(ring promtact::uring)
endif()
promtact_library(raft_service UNIT raft/service SOURCES disk/backup.cpp disk/copy_on_write.cpp disk/data_directory.cpp
  disk/disk.cpp disk/host.cpp disk/lineage.cpp disk/location_file.cpp disk/loss_record.cpp
  disk/plain_files.cpp disk/private_tmp.cpp disk/rebuild.cpp disk/salvage.cpp disk/store_files.cpp
  disk/thread_storage.cpp disk/witness_file.cpp machine/application_machine.cpp machine/capacity.cpp
  machine/hosted_machine.cpp machine/key_value_machine.cpp machine/state.cpp machine/worker.cpp net/client_ring.cpp
  net/connection.cpp net/embedded_server.cpp net/http.cpp net/peers.cpp net/server.cpp
  replica/admission.cpp replica/application_report.cpp replica/digest_watch.cpp replica/execution.cpp
  replica/fork_watch.cpp replica/founding.cpp replica/handover.cpp replica/health.cpp replica/instances.cpp
  replica/log_watch.cpp replica/lost_log.cpp replica/members.cpp replica/queues.cpp replica/replica.cpp
  replica/replies.cpp replica/reports.cpp replica/requests.cpp replica/rollback.cpp replica/snapshot_copies.cpp
  replica/snapshots.cpp replica/state_check.cpp replica/status.cpp replica/witness.cpp
  DEPENDS promtact::raft_wire
  PRIVATE promtact::http promtact::raft_kv promtact::raft_store promtact::wal_tools ${ring} Threads::Threads)
if(NOT TARGET promtact_raft_service)
  return()
endif()
target_include_directories(promtact_raft_service SYSTEM PRIVATE "${PROMTACT_ASIO_INCLUDE}")
# One thread runs all handlers, so they need no memory fences.
target_compile_definitions(promtact_raft_service PRIVATE ASIO_STANDALONE ASIO_DISABLE_FENCED_BLOCK
                           $<$<BOOL:${ring}>:PROMTACT_SERVICE_URING>)
promtact_library(service_sim UNIT raft/service/sim SOURCES sim/admin.cpp sim/bulk_client.cpp sim/caller.cpp
  sim/drive.cpp sim/faults/accidents.cpp sim/faults/archive.cpp sim/faults/copies.cpp sim/faults/nemesis.cpp
  sim/faults/rewind.cpp sim/faults/rollback.cpp sim/faults/tampering.cpp sim/faults/upgrades.cpp sim/machine.cpp
  sim/machine_clients.cpp sim/oracles/audit.cpp sim/oracles/durability.cpp sim/oracles/machine_oracle.cpp
  sim/oracles/probes.cpp sim/oracles/server_oracle.cpp sim/process.cpp sim/protocol.cpp sim/sim_host.cpp sim/users.cpp
  DEPENDS promtact::sim_main promtact::raft_service PRIVATE promtact::client promtact::raft_kv promtact::raft_store)
# The simulator with a copy of disk/ and replica/ that counts its lines, for tools/build/run_coverage.sh.
if(PROJECT_IS_TOP_LEVEL AND TARGET promtact_service_sim)
  get_target_property(counted promtact_raft_service SOURCES)
  list(FILTER counted INCLUDE REGEX "^(disk|machine|replica)/")
  promtact_executable(service_coverage SOURCES sim/coverage_main.cpp ${counted} DEPENDS promtact::service_sim)
  target_include_directories(service_coverage PRIVATE "$<TARGET_PROPERTY:promtact_raft_service,INCLUDE_DIRECTORIES>")
  target_compile_options(service_coverage PRIVATE -O0 --coverage
                         "-fprofile-filter-files=raft/service/(disk|machine|replica)/")
  target_link_options(service_coverage PRIVATE --coverage)
  set_target_properties(service_coverage PROPERTIES EXCLUDE_FROM_ALL TRUE)
endif()
promtact_fuzz(raft disk/lineage_fuzz.cpp DEPENDS promtact::raft_service)
promtact_fuzz(raft replica/application_report_fuzz.cpp
  DEPENDS promtact::raft_service promtact::raft_store promtact::raft_kv)
promtact_fuzz(raft machine/application_snapshot_fuzz.cpp
  DEPENDS promtact::raft_service promtact::raft_store promtact::raft_kv)
promtact_test(service_sim FILES sim/machine_protocol_test.cpp sim/service_sim_test.cpp
  DEPENDS promtact::service_sim TIMEOUT 300)
promtact_test(raft_service WAITS TIMEOUT 180 FILES tests/divergence_test.cpp tests/founding_test.cpp
  tests/quota_test.cpp tests/released_test.cpp tests/retries_test.cpp tests/client_ring_test.cpp tests/network_test.cpp
  tests/tls_test.cpp tests/rollback_test.cpp tests/bad_input_test.cpp tests/peers_test.cpp tests/requests_test.cpp
  tests/storage_test.cpp tests/recovery_test.cpp tests/lost_files_test.cpp tests/clones_test.cpp
  tests/snapshot_errors_test.cpp tests/copies_test.cpp tests/state_machine_test.cpp tests/upgrades_test.cpp
  DEPENDS promtact::raft_service promtact::client promtact::raft_kv promtact::raft_store)
promtact_test(raft_service KIND kernel TIMEOUT 180 FILES tests/names_kernel_test.cpp
  DEPENDS promtact::raft_service promtact::client)
if(PROMTACT_TESTS)
  foreach(commit IN ITEMS bc9aa67 c11fda1d 13a2e7e4 be205ec9 bc3a1aec e1ec4944 5272fad3 43cff496 01f4f680
                          34b21f0f)
    file(ARCHIVE_EXTRACT INPUT "${CMAKE_CURRENT_SOURCE_DIR}/testdata/${commit}.tar.gz"
         DESTINATION "${CMAKE_CURRENT_BINARY_DIR}/${commit}")
  endforeach()
  string(COMPARE NOTEQUAL "${PROMTACT_SANITIZE}" "" sanitized)
  target_compile_definitions(raft_service_tests PRIVATE PROMTACT_SANITIZED=${sanitized})
  target_compile_definitions(service_sim_tests PRIVATE PROMTACT_SANITIZED=${sanitized})
endif()
