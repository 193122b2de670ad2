# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# The few functions every unit's CMakeLists.txt is written in. A unit states what it is made of and what it may
# see; include directories, warnings, aliases, install rules and test registration follow from that.
include_guard()
include(GNUInstallDirs)
include(PromtactDependencies)

set(PROMTACT_WARNINGS
    -Wall -Wextra -Wpedantic -Wconversion -Wshadow
    $<$<COMPILE_LANGUAGE:CXX>:-Wold-style-cast> $<$<COMPILE_LANGUAGE:CXX>:-Wnon-virtual-dtor>
    $<$<COMPILE_LANGUAGE:CXX>:-Woverloaded-virtual>
    # g++ reports every std::variant of strings as maybe uninitialised once it inlines; clang and ASan watch instead.
    $<$<COMPILE_LANG_AND_ID:CXX,GNU>:-Wno-maybe-uninitialized>
    $<$<BOOL:${PROMTACT_WERROR}>:-Werror>)

# Compile settings of our own targets. Nothing here is exported to a consumer.
function(promtact_settings target)
  set_target_properties(${target} PROPERTIES C_STANDARD 23 CXX_STANDARD 23 CXX_EXTENSIONS OFF CXX_SCAN_FOR_MODULES OFF
                                             CXX_VISIBILITY_PRESET hidden POSITION_INDEPENDENT_CODE ON)
  target_compile_options(${target} PRIVATE ${PROMTACT_WARNINGS} -fno-omit-frame-pointer
                         "-ffile-prefix-map=${PROJECT_SOURCE_DIR}=.")
  # g++ can split off a cold part of 0 bytes. lld then takes its unwind entry for that of the next function, and an
  # exception which passes through that function aborts the program.
  target_compile_options(${target} PRIVATE $<$<COMPILE_LANG_AND_ID:CXX,GNU>:-fno-reorder-blocks-and-partition>)
  # By default arm64 has an unsigned char and rounds a * b + c once. Results must equal those of x86-64.
  if(CMAKE_SYSTEM_PROCESSOR STREQUAL aarch64)
    target_compile_options(${target} PRIVATE -fsigned-char -ffp-contract=off -Wno-psabi)
  endif()
  # A private header of a sibling folder is named from the top folder: "snapshot/snapshot_pump_internal.hpp".
  file(RELATIVE_PATH folder "${PROJECT_SOURCE_DIR}" "${CMAKE_CURRENT_SOURCE_DIR}")
  string(REGEX REPLACE "/.*" "" folder "${folder}")
  target_include_directories(${target} PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}" "${PROJECT_SOURCE_DIR}/${folder}")
  set_property(GLOBAL APPEND PROPERTY PROMTACT_TARGETS ${target})
  if(PROMTACT_SANITIZE)
    target_compile_options(${target} PRIVATE -fsanitize=${PROMTACT_SANITIZE} -fno-sanitize-recover=all)
    target_link_options(${target} PRIVATE -fsanitize=${PROMTACT_SANITIZE})
  endif()
  if(PROMTACT_SANITIZE MATCHES implicit-conversion)
    target_compile_options(${target} PRIVATE "-fsanitize-ignorelist=${PROJECT_SOURCE_DIR}/cmake/ubsan_ignorelist.txt")
  endif()
  if(PROMTACT_FUZZ) # what is fuzzed must report coverage too, not only the target's own file
    target_compile_options(${target} PRIVATE -fsanitize=fuzzer-no-link)
  endif()
endfunction()

# promtact_library(<name> [INTERFACE] [UNIT <folder>] [SOURCES ...] [DEPENDS public...] [PRIVATE private...])
# Makes promtact_<name> with alias promtact::<name>. UNIT is the folder that owns include/ (default: the name).
# Inside another project a library whose dependencies are absent is left out, so that only what is linked is required.
function(promtact_library name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "INTERFACE" "UNIT" "SOURCES;DEPENDS;PRIVATE")
  set(target promtact_${name})
  if(NOT arg_UNIT)
    set(arg_UNIT ${name})
  endif()
  if(NOT PROJECT_IS_TOP_LEVEL)
    foreach(link IN LISTS arg_DEPENDS arg_PRIVATE)
      promtact_find_dependency("${link}" missing)
      if(NOT missing AND link MATCHES "^promtact::" AND NOT TARGET "${link}")
        set(missing "${link} is left out")
      endif()
      if(missing)
        message(STATUS "promtact::${name} is left out: ${missing}")
        return()
      endif()
    endforeach()
  endif()
  set(headers "${PROJECT_SOURCE_DIR}/${arg_UNIT}/include")
  if(arg_INTERFACE)
    add_library(${target} INTERFACE)
    set(scope INTERFACE)
  else()
    add_library(${target} STATIC ${arg_SOURCES})
    set(scope PUBLIC)
    promtact_settings(${target})
    if(PROMTACT_SANITIZE AND arg_UNIT MATCHES "^(base$|wal|raft$|raft/(kv|store|sim))") # the hot code of the tests
      target_compile_options(${target} PRIVATE -O1)
    endif()
    promtact_use(PRIVATE ${target} ${arg_PRIVATE})
  endif()
  target_compile_features(${target} ${scope} cxx_std_23)
  target_include_directories(${target} ${scope} "$<BUILD_INTERFACE:${headers}>"
                             "$<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>")
  promtact_use(${scope} ${target} ${arg_DEPENDS})
  add_library(promtact::${name} ALIAS ${target})
  set_target_properties(${target} PROPERTIES EXPORT_NAME ${name})
  set_property(GLOBAL APPEND PROPERTY PROMTACT_LIBRARIES ${name})
  set_property(GLOBAL PROPERTY PROMTACT_LINKS_${name} ${arg_DEPENDS} ${arg_PRIVATE})
  set_property(GLOBAL APPEND PROPERTY PROMTACT_HEADER_DIRS "${headers}")
endfunction()

# promtact_executable(<name> SOURCES ... DEPENDS ...)
function(promtact_executable name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "SOURCES;DEPENDS")
  add_executable(${name} ${arg_SOURCES})
  promtact_settings(${name})
  promtact_use(PRIVATE ${name} ${arg_DEPENDS})
endfunction()

# promtact_install_program(<target> <folder>): the program contains its libstdc++, because the hosts that run it may
# have an older one than the compiler's. That copy is hidden from the shared libraries, which keep using the host's.
function(promtact_install_program target folder)
  if(NOT PROMTACT_SANITIZE)
    target_link_options(${target} PRIVATE -static-libstdc++ LINKER:--exclude-libs,libstdc++.a)
  endif()
  install(TARGETS ${target} RUNTIME DESTINATION "${folder}")
endfunction()

# promtact_link_static_threads(<target>): every fully static program needs this. A libstdc++ that was built for glibc
# before 2.34 refers to these functions only weakly, which takes none from libc.a, and std::thread then throws.
function(promtact_link_static_threads target)
  set(names cond_broadcast cond_destroy cond_signal cond_wait create detach getspecific join key_create key_delete
            mutex_lock mutex_unlock once rwlock_rdlock rwlock_unlock rwlock_wrlock setspecific)
  list(TRANSFORM names PREPEND LINKER:--undefined=pthread_)
  target_link_options(${target} PRIVATE ${names} LINKER:--undefined=__pthread_key_create,--undefined=sched_yield)
endfunction()

# promtact_part(<name> OF <target> SOURCES ... DEPENDS ...): objects that go into <target>, and that a smaller program
# can link without building the rest of it. <target> must link the part's dependencies itself.
function(promtact_part name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "OF" "SOURCES;DEPENDS")
  add_library(${name} OBJECT ${arg_SOURCES})
  promtact_settings(${name})
  promtact_use(PUBLIC ${name} ${arg_DEPENDS})
  target_sources(${arg_OF} PRIVATE $<TARGET_OBJECTS:${name}>)
  add_dependencies(${arg_OF} ${name})
endfunction()

# promtact_read(<file> <variable>): file(READ) that configures again when the file changes.
function(promtact_read file variable)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${file}")
  file(READ "${file}" text)
  set(${variable} "${text}" PARENT_SCOPE)
endfunction()

# promtact_embed(<name>.in <mark> <value>): writes <name> into the build folder, with <value> in place of @<mark>@.
function(promtact_embed file mark value)
  promtact_read("${file}" text)
  string(REPLACE "@${mark}@" "${value}" text "${text}")
  cmake_path(GET file STEM LAST_ONLY name)
  file(GENERATE OUTPUT "${CMAKE_CURRENT_BINARY_DIR}/${name}" CONTENT "${text}")
endfunction()

# Files that other files include but a tool writes (BPF skeletons) hang below this target, so that clang-tidy can have
# them without a build.
add_custom_target(promtact_generated)

include(PromtactTests)
