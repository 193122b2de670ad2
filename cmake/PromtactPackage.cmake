# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# The guides, and the Debian packages promtact (component runtime) and promtact-dev (component dev).

# The guides keep their places in the tree, so that the links between them work.
set(doc "${CMAKE_INSTALL_DATADIR}/doc/promtact")
set(patterns base docs ebpf engine gates harness netns raft results uring verification wal)
list(TRANSFORM patterns APPEND "/*.md")
list(APPEND patterns docs/images/*.png)
file(GLOB_RECURSE guides RELATIVE "${PROJECT_SOURCE_DIR}" ${patterns})
foreach(guide IN LISTS guides ITEMS README.md CHANGELOG.md SECURITY.md)
  cmake_path(GET guide PARENT_PATH folder)
  install(FILES "${guide}" DESTINATION "${doc}/${folder}" OPTIONAL)
endforeach()
install(DIRECTORY examples DESTINATION "${doc}" USE_SOURCE_PERMISSIONS PATTERN build EXCLUDE)
install(FILES NOTICE DESTINATION "${doc}" RENAME copyright)

# The archives are static, so their users need the development packages of all that they link.
set(development libxxhash-dev pkg-config)
foreach(row IN LISTS PROMTACT_DEPENDENCIES)
  string(REPLACE "|" ";" row "${row}")
  list(GET row 0 link)
  list(GET row 2 package)
  if(TARGET "${link}" AND NOT link MATCHES "^(GTest|benchmark)::")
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
set(CPACK_DEBIAN_RUNTIME_PACKAGE_SUGGESTS "fio, promtact-dev")
set(CPACK_DEBIAN_RUNTIME_DESCRIPTION "Host gates, a deterministic simulator and a Raft reference, with guides.")
set(CPACK_DEBIAN_DEV_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEV_PACKAGE_SUGGESTS "cmake, g++, libgtest-dev")
set(CPACK_DEBIAN_DEV_DESCRIPTION "Headers, static libraries, and CMake and pkg-config files.")
include(CPack)
