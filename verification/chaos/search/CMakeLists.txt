# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(chaos_search UNIT verification/chaos/search
  SOURCES draw.cpp episodes.cpp guide.cpp junit.cpp reduce.cpp schedule.cpp search.cpp shrink.cpp
          kinds.cpp outcomes.cpp saved_scenario.cpp summary.cpp trials.cpp
          item.cpp moments.cpp pace.cpp program_scenario.cpp seats.cpp
  DEPENDS promtact::base promtact::chaos
  PRIVATE promtact::cli promtact::engine promtact::lin promtact::scenario promtact::sim_main fmt::fmt)
promtact_test(chaos_search FILES draw_test.cpp guide_test.cpp search_test.cpp shrink_test.cpp
  DEPENDS promtact::chaos_search promtact::scenario)
promtact_script_test(ChaosSearch.Command KERNEL LABELS kernel chaos
  COMMAND python3 verification/chaos/search/command_test.py "$<TARGET_FILE:promtact>")
