# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# The checks that check us.
promtact_script_test(lint.rules_fire LABELS lint COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/tidy_test.py")
promtact_script_test(Ci.LevelsLoseNoCheck LABELS lint COMMAND python3 -B tools/levels_test.py "${PROJECT_BINARY_DIR}")
promtact_script_test(Ci.EveryCaseIsRegistered LABELS lint COMMAND python3 tools/discovery_test.py)
promtact_script_test(Setup.NamesWhatEachJobLacks LABELS lint COMMAND tools/setup_test.sh)
promtact_script_test(Setup.InstallsOnANewHost LABELS lint COMMAND python3 tools/setup_install_test.py)
if(PROMTACT_TOOLS AND PROMTACT_INSTALL AND PROJECT_IS_TOP_LEVEL AND NOT PROMTACT_SANITIZE AND NOT CMAKE_CROSSCOMPILING)
  promtact_script_test(Installed.StandsAlone LABELS unit harness
    COMMAND python3 tools/installed_test.py "${PROJECT_BINARY_DIR}")
  set_tests_properties(Installed.StandsAlone PROPERTIES RESOURCE_LOCK install) # installing writes to the build tree
endif()
if(PROMTACT_KERNEL AND PROMTACT_TOOLS AND PROMTACT_INSTALL AND PROJECT_IS_TOP_LEVEL AND NOT PROMTACT_SANITIZE)
  promtact_script_test(Api.ReleasedInterfaceIsKept LABELS unit script
    COMMAND python3 tools/api/check.py "${PROJECT_BINARY_DIR}")
endif()
foreach(suite IN ITEMS InstalledHeaders Check)
  promtact_script_test(Api.${suite} LABELS lint COMMAND python3 tools/api/check_test.py ${suite})
endforeach()
