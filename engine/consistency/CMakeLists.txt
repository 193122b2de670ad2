# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(consistency UNIT engine/consistency
                 SOURCES bank.cpp bank_reads.cpp counter.cpp cycles.cpp graph.cpp ledger.cpp levels.cpp list_append.cpp
                         log.cpp log_readers.cpp liveness/operators.cpp liveness/replicas.cpp liveness/stability.cpp
                         precedence.cpp queue.cpp registers.cpp report.cpp rw_register.cpp schedule.cpp set.cpp
                         version_order.cpp versions.cpp views.cpp write_order.cpp commit_order.cpp
                 DEPENDS promtact::base_pure)
promtact_test(consistency FILES invariants_test.cpp list_append_test.cpp log_test.cpp rw_register_test.cpp
              DEPENDS promtact::consistency TIMEOUT 600)
