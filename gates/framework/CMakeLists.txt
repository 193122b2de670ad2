# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# promtact::gates: everything but the gates themselves. Touches no ring, namespace, program or device.
promtact_library(gates SOURCES runner/gate.cpp report/text_table.cpp report/format.cpp record/record.cpp
  record/record_parts.cpp record/record_reader.cpp host/host_facts.cpp host/host_json.cpp host/host_kconfig.cpp
  host/disk_users.cpp host/open_writers.cpp host/shared_disks.cpp
  record/diagnosis.cpp verdict/profile.cpp record/result_links.cpp runner/synced_file.cpp
  host/host_name.cpp host/host_storage.cpp host/host_text.cpp runner/temp_directory.cpp record/campaign.cpp
  record/campaign_writer.cpp runner/isolated.cpp runner/needs.cpp runner/runner.cpp record/accepted.cpp
  evidence/freshness.cpp record/result_folders.cpp evidence/compare.cpp evidence/evidence.cpp
  evidence/evidence_check.cpp
  evidence/evidence_host.cpp evidence/evidence_pages.cpp evidence/evidence_section.cpp evidence/evidence_scores.cpp
  evidence/scoreboard.cpp evidence/scoreboard_catalogue.cpp evidence/scoreboard_check.cpp
  evidence/evidence_standing.cpp evidence/checkout_path.cpp evidence/evidence_overview.cpp
  report/svg_chart.cpp evidence/evidence_readme.cpp evidence/other_programs.cpp evidence/machines.cpp
  verdict/disk_verdict.cpp report/latency_plot.cpp
  report/html_report.cpp host/storage_stack.cpp report/summary.cpp runner/resource_limits.cpp
  report/network_summary.cpp verdict/raft_timing.cpp host/disk_fingerprint.cpp
  verdict/host_verdict.cpp record/stored_verdict.cpp record/bucket_lines.cpp record/check.cpp verdict/path_checks.cpp
  host/origin.cpp host/place.cpp verdict/checklist.cpp record/stored_summary.cpp verdict/unseen_flushes.cpp
  verdict/choice.cpp report/command_words.cpp verdict/judge.cpp record/old_runs.cpp record/past_runs.cpp
  host/present.cpp verdict/standing.cpp verdict/whole_host.cpp
  verdict/roles.cpp verdict/findings.cpp verdict/diagnoses.cpp runner/volume_defect.cpp
  DEPENDS promtact::base PRIVATE nlohmann_json::nlohmann_json ZLIB::ZLIB)
if(NOT TARGET promtact_gates) # left out, inside a project that lacks a dependency
  return()
endif()
promtact_library_versions(promtact_gates)

promtact_test(gates FILES report/format_test.cpp record/record_test.cpp record/schema_test.cpp
  host/host_facts_test.cpp record/campaign_test.cpp runner/runner_test.cpp runner/runner_kill_test.cpp
  evidence/freshness_test.cpp record/result_folders_test.cpp evidence/compare_test.cpp evidence/evidence_test.cpp
  evidence/evidence_check_test.cpp evidence/scoreboard_test.cpp
  report/svg_chart_test.cpp evidence/evidence_accept_test.cpp report/summary_test.cpp
  report/network_summary_test.cpp evidence/checkout_path_test.cpp
  verdict/host_verdict_test.cpp verdict/choice_test.cpp
  DEPENDS promtact::gates)
