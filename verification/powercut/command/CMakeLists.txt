# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(durability UNIT verification/powercut/command
  SOURCES plan.cpp recheck.cpp rootless.cpp run.cpp search.cpp session.cpp verdict.cpp
          backend/fuse_backend.cpp backend/ptrace_backend.cpp backend/refusals.cpp backend/workspace.cpp
          confirm/attempts.cpp confirm/confirm.cpp confirm/real_failures.cpp confirm/rerun.cpp
          cuts/controls.cpp cuts/cuts.cpp cuts/diagnosis.cpp cuts/sampler.cpp
          explain/accepted.cpp explain/explainer.cpp explain/findings.cpp explain/source.cpp explain/stray_line.cpp
          explain/baseline.cpp explain/node_calls.cpp trial/relative_paths.cpp
          explore/budget.cpp explore/explorer.cpp explore/faults.cpp explore/io_errors.cpp explore/repairs.cpp
          explore/access_faults.cpp explore/mapped_stores.cpp explore/schedule.cpp explore/states.cpp
          machine/check_changes.cpp machine/check_delivery.cpp machine/check_merge.cpp machine/commands.cpp
          machine/file_uses.cpp machine/file_watch.cpp machine/image.cpp machine/outside.cpp machine/outside_ledger.cpp
          explore/check_digest.cpp explore/forecast.cpp explore/stepped_stores.cpp trial/long_run.cpp
          report/causes_text.cpp report/findings_report.cpp report/report.cpp report/saved_case.cpp
          trial/first_run.cpp trial/old_or_new.cpp trial/rig.cpp trial/station.cpp trial/subject.cpp trial/trial.cpp
  DEPENDS promtact::base promtact::powercut promtact::sandbox
  PRIVATE promtact::netns promtact::posix Threads::Threads fmt::fmt)
# Programs written for 0.2 and 0.3 may reach promtact::chaos through this target.
target_link_libraries(promtact_durability INTERFACE $<INSTALL_INTERFACE:promtact::chaos>)
if(NOT PROJECT_IS_TOP_LEVEL)
  target_link_libraries(promtact_durability INTERFACE promtact::chaos)
endif()
set_property(GLOBAL APPEND PROPERTY PROMTACT_LINKS_durability promtact::chaos)
promtact_test(durability FILES accepted_test.cpp order_test.cpp plan_test.cpp verdict_test.cpp
  DEPENDS promtact::durability promtact::posix)
promtact_test(durability KIND kernel SLOW "AtEachStep" FILES command_test.cpp search_test.cpp
  DEPENDS promtact::durability promtact::posix)
promtact_fuzz(durability durability_fuzz.cpp DEPENDS promtact::durability)
promtact_script_test(PowercutOutside.Command KERNEL TIMEOUT 900 LABELS kernel durability
  SAMPLE Outside.test_a_failure_holds_no_private_file_of_the_host
         Outside.test_every_run_finds_the_users_files_and_none_changes_them
  COMMAND python3 -B verification/powercut/command/outside_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(PowercutHostFiles.Command KERNEL TIMEOUT 900 LABELS kernel durability
  COMMAND python3 -B verification/powercut/command/host_files_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(PowercutHostDisks.Command KERNEL TIMEOUT 900 LABELS kernel durability
  COMMAND python3 -B verification/powercut/command/host_disks_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(PowercutWholeChecks.Command KERNEL TIMEOUT 900 LABELS kernel durability
  COMMAND python3 -B verification/powercut/command/whole_checks_test.py "$<TARGET_FILE:promtact>" OnTheModel Obstacles)
promtact_script_test(PowercutWholeChecks.WithCutsAndWithoutRoot KERNEL TIMEOUT 900 LABELS slow durability
  COMMAND python3 -B verification/powercut/command/whole_checks_test.py "$<TARGET_FILE:promtact>" WithCuts WithoutRoot)
promtact_script_test(PowercutCauses.Command KERNEL TIMEOUT 900 LABELS kernel durability
  COMMAND python3 -B verification/powercut/command/causes_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(PowercutAnswers.Command KERNEL TIMEOUT 900 LABELS kernel durability
  COMMAND python3 -B verification/powercut/command/answers_test.py "$<TARGET_FILE:promtact>" Answers)
promtact_script_test(PowercutAnswers.LongRuns KERNEL TIMEOUT 1800 LABELS slow durability
  COMMAND python3 -B verification/powercut/command/answers_test.py "$<TARGET_FILE:promtact>" LongRuns Reuse)
promtact_script_test(PowercutTriage.Command KERNEL TIMEOUT 900 LABELS kernel durability
  COMMAND python3 -B verification/powercut/command/triage_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(PowercutErrors.Command KERNEL TIMEOUT 900 LABELS kernel durability
  COMMAND python3 -B verification/powercut/command/io_errors_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(PowercutHazards.Command KERNEL TIMEOUT 900 LABELS kernel durability
  SAMPLE Hazards.test_every_report_has_the_rows_and_a_pass_what_it_left_out
         Hazards.test_a_reopening_gets_errors
         Hazards.test_a_loss_in_a_restart_that_does_not_repeat_is_found_and_ends_no_search
  COMMAND python3 -B verification/powercut/command/hazards_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(PowercutSource.Command KERNEL TIMEOUT 900 LABELS kernel durability
  SAMPLE Source.test_c
  COMMAND python3 -B verification/powercut/command/source_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(PowercutScriptLines.Command KERNEL TIMEOUT 900 LABELS kernel durability
  COMMAND python3 -B verification/powercut/command/script_lines_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(PowercutSuites.Command KERNEL TIMEOUT 900 LABELS kernel durability
  SAMPLE Protocol.test_a_sync_before_its_write_is_pointed_out
         Protocol.test_open_files_and_absolute_paths_outlive_the_mark
  COMMAND python3 -B verification/powercut/command/suites_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(PowercutRootless.Command KERNEL TIMEOUT 900 LABELS kernel durability
  COMMAND python3 -B verification/powercut/command/rootless_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(PowercutPtrace.Command KERNEL TIMEOUT 900 LABELS kernel durability
  COMMAND python3 -B verification/powercut/command/ptrace_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(PowercutSql.Command KERNEL TIMEOUT 900 LABELS kernel durability
  COMMAND python3 -B verification/powercut/command/sql_workload_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(PowercutKeyValue.Command KERNEL TIMEOUT 900 LABELS kernel durability
  COMMAND python3 -B verification/powercut/command/kv_workload_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(PowercutSql.Checker TIMEOUT 900 LABELS unit script
  COMMAND python3 -B examples/sql/sql_test.py)
