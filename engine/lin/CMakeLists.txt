# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(lin UNIT engine/lin SOURCES check.cpp history.cpp DEPENDS promtact::base_pure)
promtact_test(lin FILES check_test.cpp DEPENDS promtact::lin)
