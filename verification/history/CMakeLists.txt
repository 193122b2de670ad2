# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(history UNIT verification/history
                 SOURCES check.cpp edn.cpp encoding.cpp events.cpp forms.cpp history.cpp read.cpp report.cpp
                         timeline.cpp wording.cpp
                 DEPENDS promtact::base promtact::lin PRIVATE promtact::cli fmt::fmt)
