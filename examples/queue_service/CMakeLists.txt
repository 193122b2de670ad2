# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
if(NOT COMMAND promtact_executable) # a project of its own, for an installed Promtact
  cmake_minimum_required(VERSION 4.4)
  project(example_queue CXX)
  find_package(promtact REQUIRED COMPONENTS sim_main)
  add_executable(example_queue main.cpp)
  target_link_libraries(example_queue PRIVATE promtact::sim_main)
  return()
endif()
promtact_executable(example_queue SOURCES main.cpp DEPENDS promtact::sim_main)
promtact_script_test(Queue.PassesAndItsBugsAreFoundShrunkAndReplayed LABELS unit sim
  COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/queue_test.py" "$<TARGET_FILE:example_queue>")
