# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# A gate is a folder gates/<id>/ and one promtact_gate() line in gates/CMakeLists.txt. Every list of gates is generated
# from those lines, since a gate that silently never runs would look like a host that was qualified.
include_guard()

# The versions of the kernel libraries this build was linked with, as results state them.
function(promtact_library_versions target)
  foreach(pair IN ITEMS "LIBURING;URING_VERSION" "LIBBPF;BPF_VERSION" "LIBNL;NL_ROUTE_VERSION")
    list(GET pair 0 name)
    list(GET pair 1 variable)
    set(version "not linked")
    if(PROMTACT_KERNEL AND ${variable})
      set(version "${${variable}}")
    endif()
    target_compile_definitions(${target} PRIVATE "PROMTACT_${name}_VERSION=\"${version}\"")
  endforeach()
endfunction()

# promtact_gate(<id> [HOST] [KIND unit|kernel|slow] [SLOW regex of slow cases] [SOURCES more files of the body...]
#               [DEPENDS exactly what it qualifies...])
# Adds the body to promtact::catalog and its test as gate_<id>_<kind>_tests (kind kernel by default).
# A HOST gate is also part of --host-only and promtact-host. It may use only what promtact_host_gates links.
function(promtact_gate id)
  cmake_parse_arguments(PARSE_ARGV 1 arg HOST "KIND;SLOW" "SOURCES;DEPENDS")
  if(arg_UNPARSED_ARGUMENTS)
    message(FATAL_ERROR "promtact_gate(${id}) does not take ${arg_UNPARSED_ARGUMENTS}")
  endif()
  if(NOT arg_KIND)
    set(arg_KIND kernel)
  endif()
  foreach(file IN ITEMS gate.cpp README.md gate_test.cpp)
    if(NOT EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/${id}/${file}")
      message(FATAL_ERROR "gate ${id} has no gates/${id}/${file}")
    endif()
  endforeach()
  set(target promtact_catalog)
  if(arg_HOST)
    set(target promtact_host_gates)
    set_property(GLOBAL APPEND PROPERTY PROMTACT_HOST_GATES ${id})
  endif()
  target_sources(${target} PRIVATE ${id}/gate.cpp ${arg_SOURCES})
  promtact_use(PRIVATE promtact_catalog ${arg_DEPENDS})
  set_property(GLOBAL APPEND PROPERTY PROMTACT_GATES ${id})
  promtact_test(gate_${id} KIND ${arg_KIND} SLOW "${arg_SLOW}" FILES ${id}/gate_test.cpp
                DEPENDS promtact::catalog promtact::gates promtact::base ${arg_DEPENDS})
endfunction()

# Writes <name>.cpp into the build tree. Its function <name>() returns the gates of a global property.
function(promtact_write_catalog name property)
  get_property(ids GLOBAL PROPERTY ${property})
  set(entries)
  foreach(id IN LISTS ids)
    string(APPEND entries "\n        {&${id}_info, &run_${id}},")
  endforeach()
  configure_file(catalog/catalog.cpp.in ${name}.cpp @ONLY)
endfunction()

# Called after the last promtact_gate(). Refuses a gate's folder that has no such line.
function(promtact_write_catalogs)
  get_property(registered GLOBAL PROPERTY PROMTACT_GATES)
  file(GLOB bodies RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*/gate.cpp")
  foreach(body IN LISTS bodies)
    cmake_path(GET body PARENT_PATH id)
    if(NOT id IN_LIST registered)
      message(FATAL_ERROR "gates/${id}/gate.cpp has no promtact_gate(${id}) line in gates/CMakeLists.txt")
    endif()
  endforeach()
  promtact_write_catalog(catalog PROMTACT_GATES)
  promtact_write_catalog(host_catalog PROMTACT_HOST_GATES)
endfunction()
