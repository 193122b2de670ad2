# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Run by CPack after it has written the packages. CPack counts the whole program again for each link to it, so this
# replaces Installed-Size by the sum that Debian Policy 5.6.20 defines: each file rounded up to 1 KiB, and 1 KiB for
# anything else.
foreach(package IN LISTS CPACK_PACKAGE_FILES)
  if(NOT package MATCHES "[.]deb$")
    continue()
  endif()
  set(tree "${package}.tree")
  execute_process(COMMAND dpkg-deb --raw-extract "${package}" "${tree}" COMMAND_ERROR_IS_FATAL ANY)
  execute_process(COMMAND find . -path ./DEBIAN -prune -o -printf "%y %s\n"
                  COMMAND awk "{ sum += $1 == \"f\" ? int(($2 + 1023) / 1024) : 1 } END { printf \"%d\", sum }"
                  WORKING_DIRECTORY "${tree}" OUTPUT_VARIABLE size COMMAND_ERROR_IS_FATAL ANY)
  file(READ "${tree}/DEBIAN/control" control)
  string(REGEX REPLACE "\nInstalled-Size: [0-9]+" "\nInstalled-Size: ${size}" control "${control}")
  file(WRITE "${tree}/DEBIAN/control" "${control}")
  execute_process(COMMAND dpkg-deb --root-owner-group --build "${tree}" "${package}" OUTPUT_QUIET
                  COMMAND_ERROR_IS_FATAL ANY)
  file(REMOVE_RECURSE "${tree}")
endforeach()
