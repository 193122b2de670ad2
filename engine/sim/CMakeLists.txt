# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors

# The Python and npm packages and the viewer's page become part of the program.
set(rows "")
set(packages "${PROJECT_SOURCE_DIR}/engine/runtimes")
file(GLOB package_files CONFIGURE_DEPENDS RELATIVE "${packages}" "${packages}/python/promtact_*/*.py"
     "${packages}/npm/promtact/package.json" "${packages}/npm/promtact/*.cjs" "${packages}/npm/promtact/runtime/*.cjs")
foreach(file IN LISTS package_files)
  promtact_read("${packages}/${file}" text)
  string(APPEND rows "        PackageFile{\"${file}\", R\"promtact(${text})promtact\"},\n")
endforeach()
promtact_embed(program/package_files.cpp.in PROMTACT_PACKAGE_ROWS "${rows}")
promtact_read(report/viewer.html page)
promtact_embed(report/viewer_page.cpp.in PROMTACT_VIEWER_PAGE "${page}")
set(embedded "${CMAKE_CURRENT_BINARY_DIR}/package_files.cpp" "${CMAKE_CURRENT_BINARY_DIR}/viewer_page.cpp")
if(PROMTACT_TESTS) # they run the node of the register template
  foreach(file IN ITEMS register.hpp scenario.json)
    configure_file("${PROJECT_SOURCE_DIR}/harness/templates/register/${file}.in" "skeleton/register/${file}" COPYONLY)
  endforeach()
endif()

promtact_library(sim_main UNIT engine/sim SOURCES commands/breakpoint.cpp commands/build_identity.cpp
  commands/captured.cpp
  commands/case_cache.cpp commands/command_common.cpp commands/exhaustive.cpp commands/program_arguments.cpp
  commands/regress.cpp commands/replay.cpp commands/search_text.cpp commands/shard.cpp commands/shrink.cpp
  commands/serve.cpp serve/chaos.cpp serve/client.cpp serve/data_files.cpp serve/deployment.cpp serve/network.cpp
  serve/node_server.cpp serve/packets.cpp serve/server.cpp
  commands/sim_main.cpp commands/simulate.cpp commands/sweep.cpp commands/sweep_ending.cpp commands/sweep_flags.cpp
  commands/sweep_text.cpp determinism/heap_shuffle.cpp determinism/host_inputs.cpp determinism/twin.cpp
  exhaustive/search.cpp exhaustive/search_bounds.cpp exhaustive/search_file.cpp node/calls.cpp node/cluster.cpp
  node/directory_tree.cpp node/disk.cpp node/fiber.cpp node/files.cpp node/host.cpp node/invariants.cpp
  node/later_answers.cpp node/outcomes.cpp node/progress.cpp node/read_coverage.cpp node/recovery.cpp node/reports.cpp
  node/single_node.cpp sweep/nodes_down.cpp sweep/instrumentation.cpp
  program/audit.cpp program/audit_cache.cpp program/child.cpp program/confinement.cpp program/escapes.cpp
  program/failure_text.cpp program/modules.cpp program/node.cpp program/own_workload.cpp program/packages.cpp
  program/plain_json.cpp program/protocol.cpp program/run.cpp program/wire.cpp report/folds.cpp
  report/history_report.cpp report/model_report.cpp report/relevance.cpp report/report.cpp report/stall.cpp
  report/story.cpp report/suspects.cpp report/timeline.cpp report/trail.cpp report/viewer.cpp run/active_time.cpp
  run/aim.cpp run/call_log.cpp run/check_scenario.cpp run/clients.cpp run/crash.cpp run/crash_handler.cpp
  run/crash_probe.cpp run/disk_recorder.cpp run/event_log.cpp run/final_reads.cpp run/link_order.cpp run/operations.cpp
  run/processes.cpp run/recording.cpp run/run.cpp run/step_watch.cpp run/workloads.cpp run/workloads_json.cpp
  shrink/case_edits.cpp shrink/idle_gaps.cpp shrink/liveness_premise.cpp shrink/needed_faults.cpp
  shrink/request_plan.cpp shrink/scaled_scenarios.cpp shrink/shrink.cpp shrink/shrink_near.cpp
  shrink/simpler_scenario.cpp shrink/small_case.cpp shrink/smallest_failure.cpp supervisor/convergence.cpp
  supervisor/eventual_workloads.cpp supervisor/kills.cpp supervisor/members.cpp supervisor/observed.cpp
  supervisor/operator.cpp supervisor/quiet.cpp supervisor/session.cpp supervisor/supervisor.cpp sweep/coverage.cpp
  sweep/failure_groups.cpp sweep/mixed_faults.cpp sweep/pursuit.cpp sweep/slow_network.cpp sweep/strategy.cpp
  sweep/sweep.cpp sweep/sweep_file.cpp sweep/sweep_worker.cpp sweep/undecided_seeds.cpp ${embedded}
  DEPENDS promtact::cli promtact::consistency promtact::engine promtact::lin promtact::scenario promtact::trace
  PRIVATE promtact::wire Threads::Threads)
if(TARGET promtact_sim_main)
  target_include_directories(promtact_sim_main PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}")
  # It defines functions of the C library.
  set_source_files_properties(determinism/host_inputs.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  # An edit of the packages compiles only this file.
  set_source_files_properties("${CMAKE_CURRENT_BINARY_DIR}/package_files.cpp" PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  promtact_library(sim_libc UNIT engine/sim SOURCES node/libc.cpp DEPENDS promtact::sim_main)
  # Often only a shared library calls its functions, which would not draw them from the archive.
  target_link_options(promtact_sim_libc INTERFACE "LINKER:--undefined=promtact_sim_libc")
  if(PROMTACT_TESTS)
    add_library(sim_libc_caller SHARED testing/libc_caller.cpp)
    promtact_test_settings(sim_libc_caller)
    promtact_test(sim_libc FILES node/libc_test.cpp DEPENDS promtact::sim_libc sim_libc_caller)
  endif()
  promtact_bench(sim_node FILES node/ring_bench.cpp DEPENDS promtact::sim_main)
endif()
promtact_test(sim FILES run/clients_test.cpp run/recording_test.cpp
  exhaustive/search_commands_test.cpp exhaustive/search_test.cpp shrink/shrink_test.cpp sweep/strategy_test.cpp
  determinism/twin_test.cpp sweep/sweep_file_test.cpp
  DEPENDS promtact::sim_main example_paxos)
promtact_test(sim KIND slow FILES commands/commands_test.cpp commands/failure_test.cpp sweep/sweep_test.cpp
  DEPENDS promtact::sim_main example_paxos)
promtact_test(sim_node FILES node/node_test.cpp node/coverage_test.cpp node/async_test.cpp node/progress_test.cpp
  node/timed_failure_test.cpp run/link_order_test.cpp sweep/pursuit_test.cpp sweep/slow_network_test.cpp
  DEPENDS promtact::sim_main)
promtact_test(sim_models FILES run/model_test.cpp report/readable_test.cpp DEPENDS promtact::sim_main)
promtact_test(sim_connections FILES node/connected_node_test.cpp node/encoding_test.cpp node/single_node_test.cpp
  DEPENDS promtact::sim_main)
promtact_test(sim_serve WAITS FILES serve/packets_test.cpp serve/server_test.cpp
  DEPENDS promtact::sim_main promtact::wire)
if(PROMTACT_TOOLS AND NOT PROMTACT_SANITIZE)
  foreach(suite IN ITEMS Launchers OpenMpi)
    promtact_script_test(Shards.${suite} LABELS unit script sim
      COMMAND python3 engine/sim/sweep/shard_test.py "$<TARGET_FILE:promtact>" ${suite})
  endforeach()
  promtact_script_test(Tutorial.ItsCommandsWork LABELS consumer slow TIMEOUT 900
    COMMAND python3 engine/sim/commands/tutorial_test.py "${PROJECT_BINARY_DIR}")
  if(PROMTACT_KERNEL)
    promtact_script_test(Tutorial.ARealClusterConfirmsItsBug KERNEL LABELS slow kernel chaos TIMEOUT 900
      COMMAND python3 engine/sim/commands/tutorial_test.py "${PROJECT_BINARY_DIR}" chaos)
  endif()
endif()
promtact_test(sim_program FILES program/wire_test.cpp program/build_identity_test.cpp DEPENDS promtact::sim_main)
promtact_fuzz(sim program/answer_fuzz.cpp DEPENDS promtact::sim_main)
promtact_fuzz(sim serve/packet_fuzz.cpp DEPENDS promtact::sim_main promtact::wire)
promtact_fuzz(sim node/encoding_fuzz.cpp DEPENDS promtact::sim_main)
if(PROMTACT_TOOLS AND NOT PROMTACT_SANITIZE)
  promtact_script_test(NodeProgram.AuditCache LABELS unit script sim
    COMMAND python3 -B engine/sim/program/audit_cache_test.py "$<TARGET_FILE:promtact>")
  promtact_script_test(NodeProgram.Reports LABELS unit script sim
    COMMAND python3 -B engine/sim/program/reports_test.py "$<TARGET_FILE:promtact>")
  promtact_script_test(NodeProgram.Page LABELS unit script sim
    COMMAND python3 -B engine/sim/program/guide_test.py "$<TARGET_FILE:promtact>")
  foreach(suite IN ITEMS Commands Regress Errors Determinism HostClocks Lookahead Features)
    promtact_script_test(NodeProgram.${suite} LABELS unit script sim
      COMMAND python3 engine/sim/program/program_test.py "$<TARGET_FILE:promtact>" ${suite})
  endforeach()
  foreach(suite IN ITEMS Flapping Wedged AddedFaults NodesDown)
    promtact_script_test(NodeProgram.${suite} LABELS unit script sim TIMEOUT 900
      COMMAND python3 -B engine/sim/program/liveness_test.py "$<TARGET_FILE:promtact>" ${suite})
  endforeach()
  promtact_script_test(NodeProgram.LivenessSample LABELS unit script sim
    COMMAND python3 -B engine/sim/program/liveness_test.py "$<TARGET_FILE:promtact>"
            Flapping.test_lapses_that_end_pass_and_rare_ones_do_not
            Wedged.test_one_that_is_in_flight_at_the_end_is_followed)
  foreach(suite IN ITEMS Operations Membership Eventually Convergence OwnWorkload RepeatedReplies)
    promtact_script_test(NodeProgram.${suite} LABELS unit script sim TIMEOUT 900
      COMMAND python3 -B engine/sim/program/supervisor_test.py "$<TARGET_FILE:promtact>" ${suite})
  endforeach()
endif()
promtact_test(sim_explain FILES report/explain_test.cpp report/suspects_test.cpp DEPENDS promtact::sim_main)
promtact_fuzz(sim run/recording_fuzz.cpp DEPENDS promtact::sim_main)
if(TARGET promtact_sim_main AND PROMTACT_TESTS)
  add_executable(sim_node_fixture testing/node_fixture.cpp)
  promtact_test_settings(sim_node_fixture)
  promtact_use(PRIVATE sim_node_fixture promtact::sim_main)
  target_include_directories(sim_node_fixture PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")
  if(NOT PROMTACT_SANITIZE)
    foreach(suite IN ITEMS PlainSweep Properties OwnModel Faults Commands Replay Debugger)
      promtact_script_test(CppNode.${suite} LABELS unit script sim
        COMMAND python3 -B engine/sim/node/features_test.py "$<TARGET_FILE:sim_node_fixture>" ${suite})
    endforeach()
  endif()
  include(CheckLinkerFlag)
  check_linker_flag(CXX -fsanitize=address PROMTACT_LINKS_ASAN)
  if(PROMTACT_LINKS_ASAN AND NOT PROMTACT_SANITIZE AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    add_executable(sim_instrumented_fixture testing/instrumented_fixture.cpp)
    promtact_test_settings(sim_instrumented_fixture)
    promtact_use(PRIVATE sim_instrumented_fixture promtact::sim_main)
    target_compile_options(sim_instrumented_fixture PRIVATE --coverage)
    target_link_options(sim_instrumented_fixture PRIVATE --coverage -fsanitize=address)
    promtact_script_test(CppNode.Instrumented LABELS unit script sim
      COMMAND python3 -B engine/sim/sweep/instrumentation_test.py "$<TARGET_FILE:sim_instrumented_fixture>"
              "$<TARGET_OBJECTS:sim_instrumented_fixture>")
  endif()
  promtact_executable(sim_ring_node SOURCES testing/ring_node.cpp DEPENDS promtact::sim_main)
  set_target_properties(sim_ring_node PROPERTIES EXCLUDE_FROM_ALL TRUE)
  add_executable(sim_page_fixture testing/page_fixture.cpp)
  promtact_test_settings(sim_page_fixture)
  promtact_use(PRIVATE sim_page_fixture promtact::sim_main)
  promtact_script_test(Viewer.PagesWorkInABrowser COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/report/viewer_test.py"
                       "$<TARGET_FILE:sim_page_fixture>" LABELS unit sim)
endif()
