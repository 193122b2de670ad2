# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(durability UNIT verification/powercut/command
  SOURCES machine/image.cpp plan.cpp report/report.cpp trial/rig.cpp run.cpp report/saved_case.cpp
          cuts/controls.cpp cuts/cuts.cpp cuts/diagnosis.cpp cuts/sampler.cpp machine/outside.cpp machine/outside_ledger.cpp rootless.cpp explain/source.cpp
          machine/commands.cpp confirm/confirm.cpp explore/explorer.cpp explain/findings.cpp report/findings_report.cpp trial/first_run.cpp
          explore/failed_syncs.cpp report/saved_state.cpp explore/schedule.cpp search.cpp explore/search_rules.cpp
          trial/station.cpp explain/stray_line.cpp trial/subject.cpp
          explain/accepted.cpp machine/checker_files.cpp explore/io_errors.cpp trial/old_or_new.cpp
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
