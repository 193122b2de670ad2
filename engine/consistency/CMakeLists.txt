# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(consistency UNIT engine/consistency
                 SOURCES bank.cpp counter.cpp cycles.cpp graph.cpp ledger.cpp list_append.cpp queue.cpp
                         report.cpp set.cpp versions.cpp write_order.cpp
                 DEPENDS promtact::base_pure)
promtact_test(consistency FILES invariants_test.cpp list_append_test.cpp DEPENDS promtact::consistency)
