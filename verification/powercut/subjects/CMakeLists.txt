# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
if(NOT PROMTACT_TESTS)
  return()
endif()
promtact_executable(powercut_subjects
  SOURCES atomicity.cpp concurrency.cpp files.cpp interfaces.cpp logs.cpp main.cpp names.cpp ordering.cpp records.cpp
          recovery.cpp
  DEPENDS Threads::Threads)
promtact_cold(powercut_subjects)

# A static program starts faster, and shows that the recorder needs no preloaded library.
find_library(PROMTACT_URING_ARCHIVE liburing.a HINTS ${URING_LIBRARY_DIRS})
include(CheckLinkerFlag)
check_linker_flag(CXX -static PROMTACT_HAVE_STATIC)
if(PROMTACT_URING_ARCHIVE AND PROMTACT_HAVE_STATIC AND NOT PROMTACT_SANITIZE AND NOT PROMTACT_FUZZ)
  target_include_directories(powercut_subjects SYSTEM PRIVATE ${URING_INCLUDE_DIRS})
  target_link_libraries(powercut_subjects PRIVATE -static "${PROMTACT_URING_ARCHIVE}")
  promtact_link_static_threads(powercut_subjects)
else()
  promtact_use(PRIVATE powercut_subjects PkgConfig::URING)
endif()

set(driver python3 -B verification/powercut/subjects/subjects_test.py "$<TARGET_FILE:promtact>"
           "$<TARGET_FILE:powercut_subjects>")
# ThreadSanitizer's shadow memory makes each fork, and so each state, over 10 times slower. It gets one subject for each
# way in which the recorder's threads work together.
set(sample --only "^[a-n]")
if(PROMTACT_SANITIZE STREQUAL "thread")
  set(sample --only "^no-data-sync|(mmap-no-msync|aio-early-sync|uring-no-fsync|commit-race|in-writer) broken")
else() # in two halves that run at once
  promtact_script_test(PowercutSubjects.TheOtherHalf KERNEL LABELS kernel powercut TIMEOUT 900
    COMMAND ${driver} --only "^[^a-n]")
endif()
promtact_script_test(PowercutSubjects.BrokenOnesFailAndTwinsPass KERNEL LABELS kernel powercut TIMEOUT 900
  COMMAND ${driver} ${sample})
if(NOT PROMTACT_SANITIZE)
  promtact_script_test(PowercutSubjects.Generated KERNEL LABELS kernel powercut TIMEOUT 900
    COMMAND python3 -B verification/powercut/subjects/generated_test.py "$<TARGET_FILE:promtact>" 0 1 4
            --twin-states 60)
  set(recorders python3 -B verification/powercut/subjects/recorders_test.py "$<TARGET_FILE:promtact>")
  promtact_script_test(PowercutRecorders.AgreeOnTwoStores KERNEL LABELS kernel powercut TIMEOUT 900
    COMMAND ${recorders} 13 1 --states 60)
  # This store spends its time in large writes, and cannot recover from a torn one.
  promtact_script_test(PowercutRecorders.StoppingAWriterTearsNoWrite KERNEL LABELS kernel powercut TIMEOUT 900
    COMMAND ${recorders} 15 1 --states 100)
  promtact_script_test(PowercutRecorders.AgreeOnSixtyStores KERNEL LABELS slow powercut TIMEOUT 3600
    COMMAND ${recorders} 0 30)
  set(truth python3 -B verification/powercut/subjects/kernel_truth_test.py "$<TARGET_FILE:promtact>")
  promtact_script_test(PowercutTruth.AFewSeeds KERNEL LABELS kernel powercut TIMEOUT 900
    COMMAND ${truth} 0 3 4 --runs 10 --states 60)
  promtact_script_test(PowercutTruth.EachDesignAndRealPrograms KERNEL LABELS slow powercut TIMEOUT 3600
    COMMAND ${truth} 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 --programs lmdb sqlite-journal sqlite-wal redis)
  promtact_script_test(PowercutTruth.NarrowWindows KERNEL LABELS kernel powercut TIMEOUT 900
    SAMPLE Rows.test_a_kill_tears_appends_and_overwrites_at_a_page Rows.test_the_last_segment_gets_a_failed_read
           Rows.test_a_kill_falls_between_single_stores Rows.test_a_failed_open_is_not_a_missing_file
    COMMAND python3 -B verification/powercut/subjects/extended_test.py "$<TARGET_FILE:promtact>")
  promtact_script_test(PowercutSubjects.MutantOfLmdb KERNEL LABELS kernel powercut TIMEOUT 900
    COMMAND python3 -B verification/powercut/subjects/real_mutants_test.py "$<TARGET_FILE:promtact>")
endif()
promtact_script_test(PowercutSubjects.Campaign KERNEL LABELS campaign powercut TIMEOUT 28800
  COMMAND ${driver} --campaign)
