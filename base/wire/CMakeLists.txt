# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(wire UNIT base/wire SOURCES certificates.cpp cluster_file.cpp credentials.cpp frame.cpp identity.cpp
  lookup.cpp sockets.cpp stream.cpp tls.cpp trust.cpp
  DEPENDS promtact::base PRIVATE OpenSSL::SSL OpenSSL::Crypto Threads::Threads)
promtact_test(wire FILES cluster_file_test.cpp tls_test.cpp DEPENDS promtact::wire)
promtact_fuzz(wire cluster_file_fuzz.cpp DEPENDS promtact::wire)
