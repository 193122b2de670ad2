# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# The checks that check us.
promtact_script_test(lint.rules_fire LABELS lint COMMAND python3 tools/lint/tidy_test.py)
promtact_script_test(Ci.LevelsLoseNoCheck LABELS lint
  COMMAND python3 -B tools/build/levels_test.py "${PROJECT_BINARY_DIR}")
promtact_script_test(Make.JobsSudoAndOutput LABELS lint COMMAND python3 -B tools/build/make_test.py)
promtact_script_test(Release.StampsAndArchive LABELS lint COMMAND python3 -B tools/release/release_test.py)
promtact_script_test(Ci.EveryCaseIsRegistered LABELS lint COMMAND python3 tools/build/discovery_test.py)
promtact_script_test(Setup.NamesWhatEachJobLacks LABELS lint COMMAND tools/build/setup_test.sh)
promtact_script_test(Setup.InstallsOnANewHost LABELS lint COMMAND python3 tools/build/setup_install_test.py)
if(PROMTACT_TOOLS AND PROMTACT_INSTALL AND PROJECT_IS_TOP_LEVEL AND NOT PROMTACT_SANITIZE AND NOT CMAKE_CROSSCOMPILING)
  promtact_script_test(Installed.StandsAlone LABELS unit harness
    COMMAND python3 tools/release/installed_test.py "${PROJECT_BINARY_DIR}")
  set_tests_properties(Installed.StandsAlone PROPERTIES RESOURCE_LOCK install) # installing writes to the build tree
endif()
# The first commands of the guides, as printed. Most of docs/simulate have their tests beside the simulator.
if(PROMTACT_KERNEL AND PROMTACT_TOOLS AND NOT PROMTACT_SANITIZE AND NOT CMAKE_CROSSCOMPILING)
  set(guide python3 -B tools/release/quick_starts.py --program $<TARGET_FILE:promtact> .)
  promtact_script_test(Guides.Histories LABELS unit script harness COMMAND ${guide} docs/reference/histories.md)
  promtact_script_test(Guides.PowerCut KERNEL LABELS kernel harness COMMAND ${guide} docs/powercut/guide.md)
  promtact_script_test(Guides.Runtimes LABELS slow script sim COMMAND ${guide} docs/simulate/runtimes.md)
  promtact_script_test(Guides.Service LABELS slow script harness COMMAND ${guide} docs/service/guide.md)
  promtact_script_test(Guides.Chaos KERNEL LABELS slow kernel harness COMMAND ${guide} docs/chaos/guide.md)
  promtact_script_test(Guides.Hosts KERNEL LABELS slow kernel harness COMMAND ${guide} docs/hosts/guide.md)
  promtact_script_test(Guides.Start KERNEL TIMEOUT 600 LABELS slow kernel harness COMMAND ${guide} docs/start.md)
  set_tests_properties(Guides.Hosts Guides.Start PROPERTIES RUN_SERIAL ON) # the gates measure the host
endif()
promtact_script_test(Installed.HeaderList LABELS lint COMMAND python3 tools/build/header_list_test.py)
