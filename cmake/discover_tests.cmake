# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Read by ctest, not by CMake: registers the cases of one promtact_test() call.
cmake_policy(VERSION 4.4)
include("${CMAKE_CURRENT_LIST_DIR}/kernel_lock.cmake")
include("${CMAKE_CURRENT_LIST_DIR}/test_levels.cmake")

# Sets <result> to a "Suite.Case file" entry for each case. The list is kept beside the program.
function(list_cases program emulator result)
  if(NOT EXISTS "${program}.cases" OR "${program}" IS_NEWER_THAN "${program}.cases")
    execute_process(COMMAND ${emulator} "${program}" --gtest_list_tests --with-files OUTPUT_VARIABLE cases
                    RESULT_VARIABLE status TIMEOUT 60)
    if(NOT status EQUAL 0)
      message(FATAL_ERROR "${program} could not list its cases: ${status}")
    endif()
    file(WRITE "${program}.cases" "${cases}")
  endif()
  file(STRINGS "${program}.cases" cases REGEX "^[^ ]+[.][^ ]+ [^ ]")
  set(${result} "${cases}" PARENT_SCOPE)
endfunction()

# Its command does not exist.
function(add_failing_test name level label)
  add_test(${name} ${name})
  promtact_label_test(${name} ${level} ${label})
endfunction()

# Of the unit's own PROGRAM and its GROUP program, the cases run in the one that was built last. In a group, the
# first unit gets OTHER_FILES and takes every case that those do not define, so no case is left out.
function(discover_tests)
  cmake_parse_arguments(arg "" "PROGRAM;GROUP;UNIT;KIND;SLOW;TIMEOUT;WAITS" "EMULATOR;FILES;OTHER_FILES" ${ARGN})
  get_filename_component(target "${arg_PROGRAM}" NAME)
  get_filename_component(directory "${arg_PROGRAM}" DIRECTORY)
  set(level ci)
  if(arg_KIND STREQUAL "unit")
    set(level quick)
  endif()
  set(program "${arg_PROGRAM}")
  if(EXISTS "${arg_GROUP}" AND "${arg_GROUP}" IS_NEWER_THAN "${arg_PROGRAM}")
    set(program "${arg_GROUP}")
  elseif(NOT EXISTS "${arg_PROGRAM}")
    add_failing_test(${target}_NOT_BUILT ${level} ${arg_KIND})
    return()
  endif()
  list_cases("${program}" "${arg_EMULATOR}" cases)
  if(program STREQUAL arg_GROUP AND arg_OTHER_FILES)
    list(JOIN arg_OTHER_FILES "|" pattern)
    list(FILTER cases EXCLUDE REGEX "[ /](${pattern})$")
  elseif(program STREQUAL arg_GROUP)
    list(JOIN arg_FILES "|" pattern)
    list(FILTER cases INCLUDE REGEX "[ /](${pattern})$")
  endif()
  if(NOT cases)
    add_failing_test(${target}_HAS_NO_CASES ${level} ${arg_KIND})
  endif()
  foreach(case IN LISTS cases)
    string(REGEX REPLACE " .*" "" name "${case}")
    set(kind ${arg_KIND})
    if(name MATCHES "${arg_SLOW}")
      set(kind slow)
    endif()
    add_test("${name}" ${arg_EMULATOR} "${program}" "--gtest_filter=${name}" --gtest_also_run_disabled_tests)
    set_tests_properties("${name}" PROPERTIES WORKING_DIRECTORY "${directory}" SKIP_RETURN_CODE 77
                         TIMEOUT ${arg_TIMEOUT})
    promtact_label_test("${name}" ${level} ${kind} ${arg_UNIT})
    if(arg_WAITS) # they start early, so that other tests can use the CPUs meanwhile
      set_tests_properties("${name}" PROPERTIES PROCESSORS 2 COST 500)
    endif()
    if(arg_KIND STREQUAL "kernel")
      promtact_kernel_lock("${name}" "${case}")
    endif()
  endforeach()
endfunction()
