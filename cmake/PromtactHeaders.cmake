# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Installs the headers that cmake/installed_headers.txt names, and no others.
include_guard()

# Sets `result` to the paths in the list. Stops if one is missing or includes a header that the list lacks.
function(promtact_listed_headers source result)
  set(list cmake/installed_headers.txt)
  file(STRINGS "${source}/${list}" paths REGEX "^[^#]")
  list(TRANSFORM paths REPLACE "^.*/include/" "" OUTPUT_VARIABLE names)
  set(problems "")
  foreach(path IN LISTS paths)
    if(NOT path MATCHES "/include/promtact/" OR NOT EXISTS "${source}/${path}")
      string(APPEND problems " ${list}: ${path} is not a file below an include/promtact/ folder\n")
      continue()
    endif()
    file(STRINGS "${source}/${path}" lines REGEX "^[ \t]*#[ \t]*include[ \t]*(<promtact/|\")")
    list(TRANSFORM lines REPLACE "^[^<\"]*[<\"]([^>\"]*).*" "\\1")
    foreach(included IN LISTS lines)
      list(FIND names "${included}" position)
      if(position EQUAL -1)
        string(APPEND problems " ${path} is installed but includes ${included}, which is not in ${list}\n")
      endif()
    endforeach()
  endforeach()
  if(problems)
    message(FATAL_ERROR "${problems}")
  endif()
  set(${result} "${paths}" PARENT_SCOPE)
endfunction()

# Installs the listed headers of these include/ folders.
function(promtact_install_headers directories)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/cmake/installed_headers.txt")
  promtact_listed_headers("${PROJECT_SOURCE_DIR}" paths)
  # Editing a header does not configure again.
  install(CODE "include(\"${CMAKE_CURRENT_FUNCTION_LIST_FILE}\")
promtact_listed_headers(\"${PROJECT_SOURCE_DIR}\" promtact_headers)")
  foreach(path IN LISTS paths)
    string(REGEX MATCH "^(.*/include)/(.*)/" folders "${path}")
    if("${PROJECT_SOURCE_DIR}/${CMAKE_MATCH_1}" IN_LIST directories)
      install(FILES "${PROJECT_SOURCE_DIR}/${path}" DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}/${CMAKE_MATCH_2}")
    endif()
  endforeach()
endfunction()
