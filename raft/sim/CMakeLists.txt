# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(raft_sim UNIT raft/sim SOURCES
  client_command.cpp cluster.cpp member.cpp nemesis.cpp operator.cpp protocol.cpp requests.cpp settings.cpp
  sim_store.cpp oracles/bounds.cpp oracles/ghost.cpp oracles/ghost_configurations.cpp oracles/ghost_leadership.cpp
  oracles/ghost_log.cpp oracles/ghost_promises.cpp oracles/goals.cpp oracles/impossible.cpp
  oracles/quorums.cpp search/search.cpp search/search_election.cpp search/search_history.cpp search/search_node.cpp
  wal_disk.cpp
  DEPENDS promtact::raft promtact::raft_kv promtact::raft_store promtact::sim_main)
promtact_test(raft_sim FILES oracles/bounds_test.cpp oracles/ghost_history_test.cpp oracles/ghost_test.cpp
  raft_sim_test.cpp search/search_test.cpp testing/lies.cpp wal_test.cpp
  DEPENDS promtact::raft_sim TIMEOUT 300)
promtact_test(raft_sim KIND slow FILES scenarios_test.cpp DEPENDS promtact::raft_sim)
promtact_library(equivalence UNIT raft/sim/equivalence SOURCES equivalence/equivalence.cpp
  DEPENDS promtact::raft_sim promtact::reference)
promtact_test(raft_equivalence FILES equivalence/equivalence_test.cpp DEPENDS promtact::equivalence)
promtact_test(raft_equivalence KIND campaign FILES equivalence/equivalence_campaign.cpp DEPENDS promtact::equivalence
  TIMEOUT 1200)
