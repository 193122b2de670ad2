# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Which kernel tests may overlap. Read by CMake and by ctest; base/testing/test_main.cpp applies the same patterns
# between build trees. The others compare inventories of the whole host or measure time, so they take turns.

# The fixtures at these paths ignore other runs.
set(PROMTACT_SHARED_FOLDERS "verification/(chaos|powercut|sandbox)/|harness/tests/wal_")
string(JOIN "|" PROMTACT_EXCLUSIVE_TESTS
  "OnlyBpfObjects"                                       # lists the host's BPF objects
  "^(RealReceiver|ChaosNetwork|ChaosClientLinks)[.]"     # wait only milliseconds for an unwanted packet
  "^(ChaosExample|ChaosGallery)[.]|IsNotStuck"           # depend on election and keepalive timers
  "SyncsTheHost|BufferedLines|WhenItIsInterrupted")      # sync() outside the recorder flushes every test's disks

# A kernel test mostly waits, so it takes 1 job slot instead of the 3 of a CPU. These measure time, and keep a CPU.
string(JOIN "|" PROMTACT_TIMED_TESTS
  "^(Gate|Modelled|Watched)Hosts[.]|^Gates?Peer|LinkDelay|^(HostBuild|Portable)[.]" "${PROMTACT_EXCLUSIVE_TESTS}")

# ctest holds back a test until its slots are free, and gives the job to another one meanwhile.
set(CTEST_RESOURCE_SPEC_FILE "${CMAKE_CURRENT_LIST_DIR}/kernel_slots.json")

# The exclusive tests start first, while unit tests are left to fill the other jobs.
function(promtact_kernel_lock name source)
  if(NOT name MATCHES "${PROMTACT_TIMED_TESTS}")
    set_tests_properties("${name}" PROPERTIES PROCESSORS 1)
  endif()
  if(source MATCHES "${PROMTACT_SHARED_FOLDERS}" AND NOT name MATCHES "${PROMTACT_EXCLUSIVE_TESTS}")
    set_tests_properties("${name}" PROPERTIES RESOURCE_GROUPS kernel:1 COST 1000)
    if(name MATCHES "[.]Command|^ChaosPrograms[.]|Subjects[.]") # the longest must not start last
      set_tests_properties("${name}" PROPERTIES COST 1500)
    endif()
  else()
    set_tests_properties("${name}" PROPERTIES RESOURCE_GROUPS kernel:4 COST 2000)
  endif()
endfunction()
