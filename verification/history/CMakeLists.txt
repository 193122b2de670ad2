# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(history UNIT verification/history
                 SOURCES check.cpp edn.cpp encoding.cpp events.cpp forms.cpp history.cpp read.cpp report.cpp
                         timeline.cpp wording.cpp
                 DEPENDS promtact::base promtact::lin PRIVATE promtact::cli fmt::fmt)
promtact_test(history FILES read_test.cpp report_test.cpp DEPENDS promtact::history)
promtact_fuzz(history history_fuzz.cpp DEPENDS promtact::history)
