# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(history UNIT verification/history
                 SOURCES check.cpp check_file.cpp edn.cpp errors.cpp events.cpp forms.cpp history.cpp
                         log_lines.cpp models.cpp read.cpp report.cpp timeline.cpp times.cpp value_types.cpp
                         wording.cpp pairing.cpp workload.cpp workload_read.cpp workload_report.cpp
                         workload_values.cpp cycle_svg.cpp log_events.cpp
                 DEPENDS promtact::base promtact::consistency promtact::lin PRIVATE promtact::cli)
promtact_test(history FILES check_file_test.cpp first_violation_test.cpp read_test.cpp report_test.cpp
                            log_events_test.cpp workload_test.cpp
              DEPENDS promtact::history)
promtact_fuzz(history history_fuzz.cpp DEPENDS promtact::history)
promtact_bench(history FILES workload_bench.cpp DEPENDS promtact::history)
