# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(raft_wire UNIT raft/wire SOURCES
  certificates.cpp client.cpp cluster_file.cpp frame.cpp identity.cpp lookup.cpp peer.cpp tls.cpp trust.cpp
  DEPENDS promtact::base promtact::raft PRIVATE OpenSSL::SSL OpenSSL::Crypto Threads::Threads)
promtact_test(raft_wire FILES cluster_file_test.cpp codec_test.cpp tls_test.cpp
  DEPENDS promtact::raft_wire allocation_peak)
promtact_fuzz(raft wire_fuzz.cpp DEPENDS promtact::raft_wire)
promtact_fuzz(raft cluster_file_fuzz.cpp DEPENDS promtact::raft_wire)
