# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# The guides, and the Debian packages promtact (component runtime) and promtact-dev (component dev).

set(doc "${CMAKE_INSTALL_DATADIR}/doc/promtact")
install(CODE "set(source [[${PROJECT_SOURCE_DIR}]])\n${PROMTACT_INSTALL_PATHS}")
install(CODE [[
cmake_path(ABSOLUTE_PATH doc_from_prefix BASE_DIRECTORY "${CMAKE_INSTALL_PREFIX}" OUTPUT_VARIABLE staged)
message(STATUS "Installing: $ENV{DESTDIR}${staged}")
execute_process(COMMAND python3 "${source}/cmake/install_guides.py"
                        "${source}" "$ENV{DESTDIR}${staged}" "${doc}" "${libexec}"
                OUTPUT_VARIABLE guides OUTPUT_STRIP_TRAILING_WHITESPACE RESULT_VARIABLE failed)
if(failed)
  message(FATAL_ERROR "Could not install the guides, which needs python3: ${failed}")
endif()
string(REPLACE "\n" ";" guides "${guides}")
list(TRANSFORM guides PREPEND "${staged}/")
list(APPEND CMAKE_INSTALL_MANIFEST_FILES ${guides})]])
install(FILES NOTICE DESTINATION "${doc}" RENAME copyright)

# Programs that `promtact verify` and the guides run.
foreach(program IN ITEMS paxos_mutants raft_mutant_traces)
  if(TARGET ${program})
    get_target_property(on_request ${program} EXCLUDE_FROM_ALL)
    if(NOT on_request)
      promtact_install_program(${program} "${PROMTACT_LIBEXEC}")
    endif()
  endif()
endforeach()

# The archives are static, so their users need the development packages of all that they link.
set(development libxxhash-dev pkg-config)
set(installed_links)
foreach(name IN LISTS libraries) # of promtact_install_package()
  get_property(links GLOBAL PROPERTY PROMTACT_LINKS_${name})
  list(APPEND installed_links ${links})
endforeach()
foreach(row IN LISTS PROMTACT_DEPENDENCIES)
  string(REPLACE "|" ";" row "${row}")
  list(GET row 0 link)
  list(GET row 2 package)
  if(link IN_LIST installed_links)
    list(APPEND development "${package}")
  endif()
endforeach()
list(REMOVE_DUPLICATES development)
list(JOIN development ", " CPACK_DEBIAN_DEV_PACKAGE_DEPENDS)

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_CONTACT "The Promtact authors" CACHE STRING "Maintainer field of the Debian packages")
set(CPACK_STRIP_FILES ON)
set(CPACK_COMPONENTS_ALL runtime dev)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_NAME promtact)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_SHLIBDEPS ON)
# The compiler's own libgcc_s may come first in the loader's path, and belongs to no package.
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS "/lib/${CMAKE_LIBRARY_ARCHITECTURE}")
set(CPACK_DEBIAN_RUNTIME_PACKAGE_RECOMMENDS "e2fsprogs, python3")
set(CPACK_DEBIAN_RUNTIME_PACKAGE_SUGGESTS
    "btrfs-progs, default-jre-headless, etcd-server, fio, promtact-dev, smartmontools, xfsprogs")
set(CPACK_DEBIAN_RUNTIME_DESCRIPTION
    "Host gates, a deterministic simulator, chaos and power-cut tests, and a Raft reference.")
set(CPACK_DEBIAN_DEV_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEV_PACKAGE_RECOMMENDS "cmake (>= 4.4), g++ (>= 4:16), make")
set(CPACK_DEBIAN_DEV_PACKAGE_SUGGESTS libgtest-dev)
set(CPACK_DEBIAN_DEV_DESCRIPTION "Headers, static libraries, and CMake and pkg-config files.")
set(CPACK_POST_BUILD_SCRIPTS "${CMAKE_CURRENT_LIST_DIR}/PromtactInstalledSize.cmake")
include(CPack)
