# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(cluster UNIT verification/cluster SOURCES local_cluster.cpp loopback.cpp writers.cpp
                 DEPENDS promtact::client promtact::http promtact::raft_service Threads::Threads)
promtact_test(cluster KIND kernel TIMEOUT 180 FILES tests/client_test.cpp tests/commands_test.cpp tests/faults_test.cpp
              DEPENDS promtact::cluster)
