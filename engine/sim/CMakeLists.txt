# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors

# Files that become part of the program: the projects that `promtact new` writes, the packages and the viewer's page.
# Sets embedded to the sources that hold them.
set(PROMTACT_SKELETON_ROWS "")
# The files that a template shares with another one.
set(source_of_rust/scenario.json python/scenario.json)
set(source_of_javascript/scenario.json python/scenario.json)
set(source_of_nodejs/scenario.json asyncio/scenario.json)
foreach(file IN ITEMS CMakeLists.txt README.md cluster.hpp main.cpp protocol.hpp protocol_test.cpp run.hpp
        scenario.json register/CMakeLists.txt register/README.md register/main.cpp register/register.hpp
        register/scenario.json
        python/README.md python/node.py python/scenario.json
        rust/Cargo.toml rust/README.md rust/scenario.json rust/src/main.rs rust/src/promtact.rs
        rust/src/promtact/files.rs rust/src/promtact/serve.rs
        javascript/README.md javascript/node.mjs javascript/promtact_node.mjs javascript/scenario.json
        asyncio/README.md asyncio/kv.py asyncio/node.py asyncio/promtact_asyncio/__main__.py
        asyncio/scenario.json
        nodejs/README.md nodejs/kv.mjs nodejs/node.mjs nodejs/promtact_nodejs/index.mjs
        nodejs/promtact_nodejs/main.cjs nodejs/promtact_nodejs/package.json nodejs/scenario.json
        service/CMakeLists.txt service/README.md service/bank.hpp service/chaos.json service/chaos_client.cpp
        service/main.cpp service/scenario.json service/simulate.cpp service/simulation.hpp service/sweep_test.cpp
        chaos/README.md chaos/client.py chaos/scenario.json chaos/server.py)
  set(path "${CMAKE_CURRENT_SOURCE_DIR}/skeleton/${file}.in")
  if(DEFINED source_of_${file})
    set(path "${CMAKE_CURRENT_SOURCE_DIR}/skeleton/${source_of_${file}}.in")
  endif()
  set(subdirectory "")
  if(file MATCHES "^[^/]+/(.+)/")
    set(subdirectory "${CMAKE_MATCH_1}")
  endif()
  configure_file("${path}" "skeleton/${file}" COPYONLY) # for the tests
  file(READ "${path}" text)
  string(APPEND PROMTACT_SKELETON_ROWS
         "        SkeletonFile{\"${file}\", R\"promtact(${text})promtact\", \"${subdirectory}\"},\n")
endforeach()
set(PROMTACT_PACKAGE_ROWS "")
set(packages "${CMAKE_CURRENT_SOURCE_DIR}/packages")
file(GLOB package_files CONFIGURE_DEPENDS RELATIVE "${packages}" packages/python/promtact_*/*.py
     packages/npm/promtact/package.json packages/npm/promtact/*.cjs packages/npm/promtact/runtime/*.cjs)
foreach(file IN LISTS package_files)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${packages}/${file}")
  file(READ "${packages}/${file}" text)
  string(APPEND PROMTACT_PACKAGE_ROWS "        PackageFile{\"${file}\", R\"promtact(${text})promtact\"},\n")
endforeach()
file(READ report/viewer.html PROMTACT_VIEWER_PAGE)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/viewer/viewer.html")
set(embedded)
foreach(pair IN ITEMS skeleton_files:PROMTACT_SKELETON_ROWS package_files:PROMTACT_PACKAGE_ROWS
        viewer/viewer_page:PROMTACT_VIEWER_PAGE)
  string(REGEX MATCH "^(.*):(.*)$" pair "${pair}")
  set(value "${${CMAKE_MATCH_2}}")
  file(READ "${CMAKE_MATCH_1}.cpp.in" text)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${CMAKE_MATCH_1}.cpp.in")
  string(REPLACE "@${CMAKE_MATCH_2}@" "${value}" text "${text}")
  file(GENERATE OUTPUT "${CMAKE_CURRENT_BINARY_DIR}/${CMAKE_MATCH_1}.cpp" CONTENT "${text}")
  list(APPEND embedded "${CMAKE_CURRENT_BINARY_DIR}/${CMAKE_MATCH_1}.cpp")
endforeach()

promtact_library(sim_main UNIT engine/sim SOURCES
  commands/command_common.cpp commands/exhaustive.cpp ../../harness/commands/new.cpp commands/replay.cpp commands/search_text.cpp
  commands/shrink.cpp shrink/simpler_scenario.cpp commands/simulate.cpp
  shrink/small_case.cpp shrink/smallest_failure.cpp commands/sweep.cpp commands/sweep_flags.cpp
  commands/sweep_text.cpp shrink/case_edits.cpp run/check_scenario.cpp run/clients.cpp run/event_log.cpp sweep/guide.cpp determinism/heap_shuffle.cpp
  run/operations.cpp run/processes.cpp run/recording.cpp report/report.cpp run/run.cpp exhaustive/search.cpp exhaustive/search_bounds.cpp exhaustive/search_file.cpp shrink/shrink.cpp
  shrink/shrink_near.cpp commands/sim_main.cpp ../../harness/templates/skeleton.cpp run/step_watch.cpp report/story.cpp sweep/strategy.cpp sweep/sweep.cpp sweep/sweep_file.cpp
  sweep/sweep_worker.cpp determinism/twin.cpp report/viewer.cpp ${embedded}
  run/aim.cpp commands/captured.cpp commands/regress.cpp commands/shard.cpp node/cluster.cpp node/files.cpp node/host.cpp
  run/crash.cpp run/crash_handler.cpp run/crash_probe.cpp run/disk_recorder.cpp report/history_report.cpp report/timeline.cpp
  sweep/coverage.cpp determinism/host_inputs.cpp shrink/liveness_premise.cpp node/invariants.cpp node/fiber.cpp node/read_coverage.cpp
  node/disk.cpp node/later_answers.cpp node/outcomes.cpp node/progress.cpp sweep/slow_network.cpp run/active_time.cpp
  sweep/undecided_seeds.cpp
  supervisor/convergence.cpp supervisor/eventual_workloads.cpp supervisor/members.cpp
  supervisor/observed.cpp supervisor/operator.cpp supervisor/supervisor.cpp program/own_workload.cpp supervisor/quiet.cpp
  run/link_order.cpp shrink/request_plan.cpp report/trail.cpp report/relevance.cpp report/suspects.cpp
  run/call_log.cpp report/model_report.cpp node/calls.cpp run/workloads.cpp run/workloads_json.cpp report/folds.cpp shrink/idle_gaps.cpp
  commands/sweep_ending.cpp commands/program_arguments.cpp program/child.cpp program/node.cpp program/protocol.cpp
  program/audit.cpp program/failure_text.cpp program/plain_json.cpp program/run.cpp program/wire.cpp
  program/audit_cache.cpp commands/build_identity.cpp commands/case_cache.cpp shrink/scaled_scenarios.cpp
  sweep/failure_groups.cpp report/stall.cpp supervisor/kills.cpp program/packages.cpp program/confinement.cpp
  program/escapes.cpp node/directory_tree.cpp
  run/final_reads.cpp sweep/mixed_faults.cpp shrink/needed_faults.cpp node/reports.cpp node/server.cpp
  program/modules.cpp supervisor/session.cpp
  DEPENDS promtact::cli promtact::consistency promtact::engine promtact::lin promtact::scenario promtact::trace
  PRIVATE fmt::fmt)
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
    target_compile_features(sim_libc_caller PRIVATE cxx_std_20)
    promtact_test(sim_libc FILES node/libc_test.cpp DEPENDS promtact::sim_libc sim_libc_caller)
  endif()
  promtact_bench(sim_node FILES node/ring_bench.cpp DEPENDS promtact::sim_main)
endif()
promtact_test(sim FILES run/clients_test.cpp sweep/guide_test.cpp run/recording_test.cpp exhaustive/search_commands_test.cpp
  exhaustive/search_test.cpp shrink/shrink_test.cpp ../../harness/templates/skeleton_test.cpp sweep/strategy_test.cpp determinism/twin_test.cpp
  DEPENDS promtact::sim_main example_paxos)
promtact_test(sim KIND slow FILES commands/commands_test.cpp commands/failure_test.cpp sweep/sweep_test.cpp
  DEPENDS promtact::sim_main example_paxos)
promtact_test(sim_node FILES node/node_test.cpp node/coverage_test.cpp node/async_test.cpp node/progress_test.cpp
  node/timed_failure_test.cpp run/link_order_test.cpp sweep/slow_network_test.cpp
  DEPENDS promtact::sim_main)
promtact_test(sim_models FILES run/model_test.cpp report/readable_test.cpp DEPENDS promtact::sim_main)
promtact_test(sim_connections FILES node/connected_node_test.cpp node/encoding_test.cpp DEPENDS promtact::sim_main)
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
promtact_fuzz(sim node/server_fuzz.cpp DEPENDS promtact::sim_main)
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
  foreach(language IN ITEMS Rust JavaScript)
    promtact_script_test(NodeTemplate.${language} LABELS unit script sim TIMEOUT 900
      COMMAND python3 harness/templates/templates_test.py "$<TARGET_FILE:promtact>"
              "${CMAKE_CURRENT_BINARY_DIR}/cargo" ${language})
  endforeach()
  foreach(runtime IN ITEMS Asyncio NodeJs)
    promtact_script_test(NodeRuntime.${runtime} LABELS unit script sim TIMEOUT 900
      COMMAND python3 harness/templates/runtimes_test.py "$<TARGET_FILE:promtact>" ${runtime})
    promtact_script_test(NodeIsolation.${runtime} LABELS unit script sim TIMEOUT 900
      COMMAND python3 -B harness/templates/isolation_test.py "$<TARGET_FILE:promtact>" ${runtime})
  endforeach()
  foreach(suite IN ITEMS Flapping Wedged AddedFaults)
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
    foreach(suite IN ITEMS PlainSweep Properties OwnModel Faults NodeProgram)
      promtact_script_test(CppNode.${suite} LABELS unit script sim
        COMMAND python3 -B engine/sim/node/features_test.py "$<TARGET_FILE:sim_node_fixture>" ${suite})
    endforeach()
  endif()
  add_executable(sim_page_fixture testing/page_fixture.cpp)
  promtact_test_settings(sim_page_fixture)
  promtact_use(PRIVATE sim_page_fixture promtact::sim_main)
  promtact_script_test(Viewer.PagesWorkInABrowser COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/viewer_test.py"
                       "$<TARGET_FILE:sim_page_fixture>" LABELS unit sim)
endif()
