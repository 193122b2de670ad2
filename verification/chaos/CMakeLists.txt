# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(chaos UNIT verification/chaos
  SOURCES network.cpp relay.cpp
  DEPENDS promtact::base promtact::netns
  PRIVATE promtact::ebpf promtact::engine promtact::scenario fmt::fmt Threads::Threads)
promtact_test(chaos KIND kernel FILES network_test.cpp DEPENDS promtact::chaos promtact::engine promtact::scenario)
