# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(durability UNIT verification/powercut/command
  SOURCES image.cpp plan.cpp report.cpp rig.cpp run.cpp saved_case.cpp
          controls.cpp cuts.cpp diagnosis.cpp trial.cpp outside.cpp outside_ledger.cpp rootless.cpp source.cpp
          commands.cpp confirm.cpp explorer.cpp findings.cpp findings_report.cpp first_run.cpp
          failed_syncs.cpp saved_state.cpp schedule.cpp search.cpp search_rules.cpp
          station.cpp stray_line.cpp subject.cpp
          accepted.cpp checker_files.cpp io_errors.cpp old_or_new.cpp
  DEPENDS promtact::base promtact::powercut promtact::sandbox
  PRIVATE promtact::netns promtact::posix Threads::Threads fmt::fmt)
# Programs written for 0.2 and 0.3 may reach promtact::chaos through this target.
target_link_libraries(promtact_durability INTERFACE $<INSTALL_INTERFACE:promtact::chaos>)
if(NOT PROJECT_IS_TOP_LEVEL)
  target_link_libraries(promtact_durability INTERFACE promtact::chaos)
endif()
set_property(GLOBAL APPEND PROPERTY PROMTACT_LINKS_durability promtact::chaos)
promtact_test(durability FILES accepted_test.cpp plan_test.cpp search_rules_test.cpp
  DEPENDS promtact::durability promtact::posix)
promtact_test(durability KIND kernel SLOW "AtEachStep" FILES command_test.cpp search_test.cpp
  DEPENDS promtact::durability promtact::posix)
promtact_fuzz(durability durability_fuzz.cpp DEPENDS promtact::durability)
promtact_script_test(PowercutOutside.Command KERNEL TIMEOUT 900 LABELS kernel durability
  COMMAND python3 -B verification/powercut/command/outside_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(PowercutHostFiles.Command KERNEL TIMEOUT 900 LABELS kernel durability
  COMMAND python3 -B verification/powercut/command/host_files_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(PowercutCauses.Command KERNEL TIMEOUT 900 LABELS kernel durability
  COMMAND python3 -B verification/powercut/command/causes_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(PowercutSource.Command KERNEL TIMEOUT 900 LABELS kernel durability
  COMMAND python3 -B verification/powercut/command/source_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(PowercutRootless.Command KERNEL TIMEOUT 900 LABELS kernel durability
  COMMAND python3 -B verification/powercut/command/rootless_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(PowercutSql.Command KERNEL TIMEOUT 900 LABELS kernel durability
  COMMAND python3 -B verification/powercut/command/sql_workload_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(PowercutSql.Checker TIMEOUT 900 LABELS unit script
  COMMAND python3 -B examples/sql/sql_test.py)
