# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# promtact::gates: everything but the gates themselves. Touches no ring, namespace, program or device.
promtact_library(gates SOURCES
  host/disk_fingerprint.cpp host/disk_users.cpp host/host_facts.cpp host/host_json.cpp host/host_kconfig.cpp
  host/host_name.cpp host/host_storage.cpp host/host_text.cpp host/open_writers.cpp host/origin.cpp host/place.cpp
  host/present.cpp host/shared_disks.cpp host/storage_stack.cpp limits/checklist.cpp limits/prerequisites.cpp
  limits/readings.cpp limits/rules.cpp limits/vendor_rules.cpp limits/volume_room.cpp
  record/accepted.cpp record/bucket_lines.cpp record/campaign.cpp record/campaign_writer.cpp record/old_rows.cpp
  record/old_runs.cpp record/past_runs.cpp record/record.cpp record/record_parts.cpp record/record_reader.cpp
  record/result_folders.cpp record/result_links.cpp record/rows.cpp record/stored_summary.cpp record/stored_verdict.cpp
  report/command_words.cpp report/format.cpp report/html_report.cpp report/latency_plot.cpp report/network_summary.cpp
  report/summary.cpp report/svg_chart.cpp report/text_table.cpp runner/gate.cpp runner/isolated.cpp runner/needs.cpp
  runner/resource_limits.cpp runner/runner.cpp runner/synced_file.cpp runner/temp_directory.cpp runner/volume_defect.cpp
  verdict/check_kinds.cpp verdict/checklist.cpp verdict/choice.cpp verdict/diagnoses.cpp verdict/disk_verdict.cpp
  verdict/findings.cpp verdict/host_verdict.cpp verdict/judge.cpp verdict/load.cpp verdict/observed.cpp
  verdict/path_checks.cpp verdict/profile.cpp verdict/raft_timing.cpp verdict/roles.cpp verdict/standing.cpp
  verdict/unseen_flushes.cpp verdict/whole_host.cpp
  DEPENDS promtact::base PRIVATE nlohmann_json::nlohmann_json ZLIB::ZLIB)
if(NOT TARGET promtact_gates) # left out, inside a project that lacks a dependency
  return()
endif()
promtact_library_versions(promtact_gates)

# Accepting and comparing results, and the generated pages. No verdict needs them.
promtact_library(evidence UNIT gates SOURCES
  evidence/checkout_path.cpp evidence/compare.cpp evidence/evidence.cpp evidence/evidence_check.cpp
  evidence/evidence_host.cpp evidence/evidence_overview.cpp evidence/evidence_pages.cpp evidence/evidence_readme.cpp
  evidence/evidence_section.cpp evidence/evidence_standing.cpp evidence/freshness.cpp
  evidence/machines.cpp evidence/other_programs.cpp
  DEPENDS promtact::gates PRIVATE nlohmann_json::nlohmann_json ZLIB::ZLIB)

promtact_test(gates FILES report/format_test.cpp record/record_test.cpp record/schema_test.cpp host/host_facts_test.cpp
  record/campaign_test.cpp runner/runner_test.cpp runner/runner_kill_test.cpp evidence/freshness_test.cpp
  record/result_folders_test.cpp evidence/compare_test.cpp evidence/evidence_test.cpp evidence/evidence_check_test.cpp
  report/svg_chart_test.cpp evidence/evidence_accept_test.cpp report/summary_test.cpp
  report/network_summary_test.cpp evidence/checkout_path_test.cpp verdict/host_verdict_test.cpp verdict/choice_test.cpp
  verdict/later_runs_test.cpp
  DEPENDS promtact::evidence)
