# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(netns
  SOURCES safe_name.cpp test_address.cpp namespace.cpp netlink_socket.cpp link.cpp
          fabric.cpp loopback.cpp shaper.cpp udp_socket.cpp claim.cpp named_namespace.cpp
          leak_audit.cpp leak_audit_interfaces.cpp leak_audit_bpf.cpp
  DEPENDS promtact::base
  PRIVATE PkgConfig::NL_ROUTE)

promtact_test(netns
  FILES safe_name_test.cpp shaper_test.cpp leak_audit_test.cpp claim_test.cpp
  DEPENDS promtact::netns)
promtact_test(netns KIND kernel
  FILES namespace_test.cpp link_test.cpp named_namespace_test.cpp
  DEPENDS promtact::netns PkgConfig::NL_ROUTE)
