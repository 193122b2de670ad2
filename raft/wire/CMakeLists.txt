# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(raft_wire UNIT raft/wire SOURCES client.cpp peer.cpp DEPENDS promtact::raft promtact::wire)
promtact_test(raft_wire FILES codec_test.cpp DEPENDS promtact::raft_wire allocation_peak)
promtact_fuzz(raft wire_fuzz.cpp DEPENDS promtact::raft_wire)
