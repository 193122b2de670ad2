# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Install and export: headers, archives, promtactConfig.cmake with one component per library, and one pkg-config file
# per library. A dependency is looked up in the consumer only for the components it asks for.
include_guard()
include(CMakePackageConfigHelpers)
include(PromtactHeaders)
if(PROJECT_IS_TOP_LEVEL)
  set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME runtime)
endif()

# The libraries that a page, an example or a template names. They are installed with all that they link.
set(PROMTACT_DOCUMENTED_LIBRARIES
    base_pure base uring uring_testing ebpf netns engine consistency lin sim_main sim_libc
    wal wal_tools wal_uring wal_testing raft raft_kv raft_sim raft_store raft_wire client
    raft_service service_main service_sim gates)

# promtact finds its helper programs from its own path.
cmake_path(SET PROMTACT_LIBEXEC NORMALIZE "${CMAKE_INSTALL_BINDIR}/../libexec/promtact")
# Install-time code that sets doc and libexec to the paths that users will see. CPack stages /usr in the build tree.
string(CONFIGURE [[
set(doc_from_prefix "@CMAKE_INSTALL_DATADIR@/doc/promtact")
set(libexec "@PROMTACT_LIBEXEC@")
string(REGEX REPLACE "^.*/_CPack_Packages/.*/usr$" "/usr" prefix "${CMAKE_INSTALL_PREFIX}")
get_filename_component(prefix "${prefix}/" ABSOLUTE)
cmake_path(ABSOLUTE_PATH doc_from_prefix BASE_DIRECTORY "${prefix}" OUTPUT_VARIABLE doc)
cmake_path(ABSOLUTE_PATH libexec BASE_DIRECTORY "${prefix}")]] PROMTACT_INSTALL_PATHS @ONLY)

# The pkg-config file of one library: its archive, our libraries it uses, and the third-party modules.
function(promtact_write_pkg_config name links)
  get_target_property(type promtact_${name} TYPE)
  set(libs)
  if(NOT type STREQUAL "INTERFACE_LIBRARY")
    set(libs "-L\${libdir} -lpromtact_${name}")
  endif()
  set(requires)
  foreach(link IN LISTS links)
    if(link MATCHES "^promtact::(.+)$")
      list(APPEND requires "promtact-${CMAKE_MATCH_1}")
    endif()
    foreach(row IN LISTS PROMTACT_DEPENDENCIES)
      string(REPLACE "|" ";" row "${row}")
      list(GET row 0 dependency)
      list(GET row 3 module)
      if(dependency STREQUAL link AND module)
        list(APPEND requires "${module}")
      endif()
    endforeach()
    if(link STREQUAL "Threads::Threads")
      string(APPEND libs " -pthread")
    endif()
  endforeach()
  list(JOIN requires " " requires)
  if(name STREQUAL "sim_libc")
    string(PREPEND libs "-Wl,--undefined=promtact_sim_libc ")
  endif()
  set(PROMTACT_PC_NAME "promtact-${name}")
  set(PROMTACT_PC_LIBS "${libs}")
  set(PROMTACT_PC_REQUIRES "${requires}")
  configure_file("${PROJECT_SOURCE_DIR}/cmake/promtact.pc.in" "${PROJECT_BINARY_DIR}/pc/promtact-${name}.pc" @ONLY)
  install(FILES "${PROJECT_BINARY_DIR}/pc/promtact-${name}.pc" DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig")
endfunction()

# promtact.pc: everything this build installed, except sim_libc.
function(promtact_write_umbrella_pkg_config libraries)
  list(REMOVE_ITEM libraries sim_libc) # it replaces functions of the C library, so it must be asked for
  list(TRANSFORM libraries PREPEND "promtact-")
  list(JOIN libraries " " PROMTACT_PC_REQUIRES)
  set(PROMTACT_PC_NAME promtact)
  set(PROMTACT_PC_LIBS "")
  configure_file("${PROJECT_SOURCE_DIR}/cmake/promtact.pc.in" "${PROJECT_BINARY_DIR}/pc/promtact.pc" @ONLY)
  install(FILES "${PROJECT_BINARY_DIR}/pc/promtact.pc" DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig")
endfunction()

# Sets `result` to the documented libraries of this build and those that they link, in the order of their definition.
function(promtact_installed_libraries result)
  set(needed ${PROMTACT_DOCUMENTED_LIBRARIES})
  set(open ${needed})
  while(open)
    list(POP_FRONT open name)
    get_property(links GLOBAL PROPERTY PROMTACT_LINKS_${name})
    foreach(link IN LISTS links)
      if(link MATCHES "^promtact::(.+)$" AND NOT CMAKE_MATCH_1 IN_LIST needed)
        list(APPEND needed ${CMAKE_MATCH_1})
        list(APPEND open ${CMAKE_MATCH_1})
      endif()
    endforeach()
  endwhile()
  get_property(libraries GLOBAL PROPERTY PROMTACT_LIBRARIES)
  list(JOIN needed "|" pattern)
  list(FILTER libraries INCLUDE REGEX "^(${pattern})$")
  set(${result} "${libraries}" PARENT_SCOPE)
endfunction()

# Called once, after every unit.
function(promtact_install_package)
  if(NOT PROMTACT_INSTALL)
    return()
  endif()
  install(FILES "${PROJECT_SOURCE_DIR}/LICENSE" "${PROJECT_SOURCE_DIR}/NOTICE"
          DESTINATION "${CMAKE_INSTALL_DATADIR}/doc/promtact")
  promtact_installed_libraries(libraries)
  if(PROJECT_IS_TOP_LEVEL)
    include(PromtactPackage)
    set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME dev)
  endif()
  get_property(header_dirs GLOBAL PROPERTY PROMTACT_HEADER_DIRS)
  promtact_install_headers("${header_dirs}")

  file(RELATIVE_PATH PROMTACT_PC_TO_PREFIX "/prefix/${CMAKE_INSTALL_LIBDIR}/pkgconfig" "/prefix")
  set(PROMTACT_COMPONENT_LINKS "")
  foreach(name IN LISTS libraries)
    get_property(links GLOBAL PROPERTY PROMTACT_LINKS_${name})
    install(TARGETS promtact_${name} EXPORT promtactTargets ARCHIVE DESTINATION "${CMAKE_INSTALL_LIBDIR}")
    string(APPEND PROMTACT_COMPONENT_LINKS "set(_promtact_links_${name} \"${links}\")\n")
    promtact_write_pkg_config(${name} "${links}")
  endforeach()
  promtact_write_umbrella_pkg_config("${libraries}")

  set(destination "${CMAKE_INSTALL_LIBDIR}/cmake/promtact")
  install(EXPORT promtactTargets NAMESPACE promtact:: DESTINATION "${destination}")
  set(PROMTACT_COMPONENTS "${libraries}")
  configure_package_config_file("${PROJECT_SOURCE_DIR}/cmake/promtactConfig.cmake.in"
                                "${PROJECT_BINARY_DIR}/promtactConfig.cmake" INSTALL_DESTINATION "${destination}")
  # A project that asks for 0.1 must still find this release.
  write_basic_package_version_file("${PROJECT_BINARY_DIR}/promtactConfigVersion.cmake" COMPATIBILITY SameMajorVersion)
  install(FILES "${PROJECT_BINARY_DIR}/promtactConfig.cmake" "${PROJECT_BINARY_DIR}/promtactConfigVersion.cmake"
                "${PROJECT_SOURCE_DIR}/cmake/PromtactDependencies.cmake" DESTINATION "${destination}")
endfunction()
