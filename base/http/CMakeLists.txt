# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(http UNIT base/http SOURCES client.cpp responder.cpp DEPENDS promtact::base)
promtact_test(http FILES http_test.cpp DEPENDS promtact::http)
promtact_fuzz(http http_fuzz.cpp DEPENDS promtact::http)
