# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(client UNIT raft/client SOURCES backup.cpp client.cpp connection.cpp retrier.cpp
                 DEPENDS promtact::base promtact::raft_wire)
promtact_test(client FILES client_test.cpp DEPENDS promtact::client)
