# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(raft_wire UNIT raft/wire SOURCES
  certificates.cpp client.cpp cluster_file.cpp frame.cpp identity.cpp peer.cpp tls.cpp version1.cpp
  DEPENDS promtact::base promtact::raft PRIVATE OpenSSL::SSL OpenSSL::Crypto)
