# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
promtact_library(search UNIT verification/chaos/search
  SOURCES baseline.cpp checklist.cpp decide.cpp draw.cpp episodes.cpp guide.cpp headroom.cpp item.cpp kinds.cpp
    moments.cpp outcomes.cpp pace.cpp points.cpp positions.cpp prepare.cpp program_scenario.cpp reduce.cpp
    saved_scenario.cpp schedule.cpp search.cpp shrink.cpp summary.cpp trials.cpp variation.cpp
  DEPENDS promtact::base promtact::chaos
  PRIVATE promtact::cli promtact::engine promtact::lin promtact::scenario promtact::sim_main)
promtact_test(chaos_search FILES draw_test.cpp guide_test.cpp search_test.cpp shrink_test.cpp variation_test.cpp
  DEPENDS promtact::search promtact::scenario)
promtact_script_test(ChaosSearch.Command KERNEL LABELS kernel chaos
  SAMPLE Command.test_a_search_finds_shrinks_and_saves_the_bug
         Command.test_a_correct_store_passes_and_the_summary_says_what_fired
  COMMAND python3 -B verification/chaos/search/command_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(ChaosSearch.Checklist KERNEL LABELS kernel chaos
  COMMAND python3 -B verification/chaos/search/checklist_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(ChaosSearch.Load KERNEL LABELS kernel chaos
  COMMAND python3 -B verification/chaos/search/load_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(ChaosSearch.Connections KERNEL LABELS kernel chaos
  COMMAND python3 -B verification/chaos/search/connections_test.py "$<TARGET_FILE:promtact>")
