# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
# The named clients become part of the program, so that it finds them wherever it is installed.
set(client_rows "")
foreach(client IN ITEMS chaos etcd named nats postgres redis)
  set(path "${PROJECT_SOURCE_DIR}/examples/chaos/${client}_client.py")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${path}")
  file(READ "${path}" text)
  string(APPEND client_rows "{\"${client}_client.py\", R\"promtact(${text})promtact\"},\n")
endforeach()
configure_file(nodes/client_files.cpp.in client_files.cpp @ONLY)

promtact_library(chaos UNIT verification/chaos
  SOURCES deployment/cpu_limits.cpp deployment/leaders.cpp deployment/names.cpp disks/block_disk.cpp
    disks/container_layer.cpp disks/crash_model_disk.cpp disks/node_disk.cpp disks/outside_files.cpp
    faults/actions.cpp faults/connections.cpp faults/events.cpp faults/file_watch.cpp faults/nemesis.cpp
    faults/probe_files.cpp faults/segment.cpp hosted/client.cpp hosted/convergence.cpp hosted/declaration.cpp
    hosted/hub.cpp hosted/kafka.cpp hosted/ledger.cpp hosted/line_stream.cpp hosted/maelstrom.cpp hosted/operator.cpp
    hosted/own_workload.cpp hosted/session.cpp hosted/traffic.cpp live/channel.cpp live/forwarder.cpp
    live/idle_connections.cpp live/link.cpp live/link_faults.cpp live/own_name.cpp live/request.cpp live/requests.cpp
    measure/coverage.cpp measure/health.cpp measure/lost_writes.cpp measure/outage.cpp measure/read_back.cpp
    measure/workload_check.cpp nodes/command_files.cpp nodes/container.cpp nodes/cpu_delay.cpp nodes/jobs.cpp
    nodes/log_pipes.cpp nodes/node.cpp nodes/node_checks.cpp nodes/node_container.cpp nodes/node_orders.cpp
    nodes/node_programs.cpp nodes/nodes.cpp nodes/program_client.cpp nodes/readiness.cpp nodes/stall_watch.cpp
    nodes/worker_watch.cpp plan/actions_plan.cpp plan/client_plan.cpp plan/container_plan.cpp plan/cue.cpp
    plan/details_plan.cpp plan/event_shapes.cpp plan/hosted_plan.cpp plan/json_tree.cpp plan/load_plan.cpp
    plan/mixes.cpp plan/network_plan.cpp plan/node_names.cpp plan/plan.cpp plan/procedures_plan.cpp
    plan/properties_plan.cpp plan/roles.cpp plan/roles_plan.cpp plan/settings.cpp plan/timing_plan.cpp
    plan/workload_plan.cpp plan/zone.cpp
    records/crash_place.cpp records/exits.cpp records/log_record.cpp records/output.cpp records/output_directory.cpp
    records/request_command.cpp records/titles.cpp records/violations.cpp run.cpp run/checks.cpp
    run/cluster_control.cpp run/conclusion.cpp run/contact.cpp run/hosted_workload.cpp run/live_run.cpp
    run/log_watch.cpp run/loopback.cpp run/monitor.cpp run/workload.cpp tracing/call_holder.cpp tracing/call_traps.cpp
    tracing/file_call.cpp tracing/tracers.cpp user/invoker.cpp user/test_process.cpp
    verdict/actions_report.cpp verdict/causes.cpp verdict/coverage.cpp verdict/decide.cpp verdict/findings.cpp
    verdict/headline.cpp verdict/report.cpp verdict/symptoms.cpp "${CMAKE_CURRENT_BINARY_DIR}/client_files.cpp"
  DEPENDS promtact::base promtact::history promtact::netns promtact::sandbox promtact::trace promtact::workload
  PRIVATE promtact::ebpf promtact::engine promtact::block promtact::raft_wire promtact::scenario
          promtact::crash_model)
# The link_delay gate uses this part, which needs only headers of promtact::scenario.
promtact_part(promtact_chaos_network OF promtact_chaos
  SOURCES faults/network.cpp faults/relay.cpp
  DEPENDS promtact::base promtact::ebpf promtact::engine promtact::netns)
target_include_directories(promtact_chaos_network PUBLIC include "${PROJECT_SOURCE_DIR}/engine/scenario/include")
promtact_test(chaos
  FILES plan/cue_test.cpp plan/plan_test.cpp plan/settings_test.cpp records/exits_test.cpp
    records/request_command_test.cpp deployment/deployment_test.cpp tracing/call_traps_test.cpp nodes/cpu_delay_test.cpp
    faults/probe_files_test.cpp measure/lost_writes_test.cpp tests/log_workload_test.cpp tests/padding_test.cpp
    tests/recovery_test.cpp verdict/causes_test.cpp verdict/decide_test.cpp verdict/outage_test.cpp
    verdict/violations_test.cpp
  DEPENDS promtact::chaos promtact::engine promtact::scenario promtact::workload)
promtact_test(chaos KIND kernel SLOW "ChaosExample|AtEachStep|IsStuck|IsNotStuck|MemoryLimit"
  FILES disks/node_disk_test.cpp tracing/wall_clock_test.cpp faults/client_links_test.cpp faults/network_test.cpp
    faults/receiver_test.cpp verdict/coverage_test.cpp verdict/findings_test.cpp tests/command_test.cpp
    tests/disk_test.cpp tests/failures_test.cpp tests/fresh_keys_test.cpp tests/isolation_test.cpp
    tests/servers_test.cpp tests/triggers_test.cpp tests/workload_test.cpp
  DEPENDS promtact::chaos promtact::engine promtact::crash_model promtact::block promtact::scenario promtact::workload)
promtact_script_test(ChaosClients.KeepUnknownOutcomesUnknown LABELS unit script chaos
  COMMAND python3 -B verification/chaos/tests/example_clients_test.py)
set(names Roots Volumes OutsideFiles Actions Deployments HeldCalls Tracing Verdicts Exposure Phases Properties
  Recorder LiveFaults OrdinaryProject)
set(scripts root_test.py volumes_test.py outside_test.py actions_test.py deployments_test.py held_calls_test.py
  tracing_test.py verdicts_test.py exposure_test.py phases_test.py properties_test.py recorder_test.py
  live_faults_test.py ordinary_project_test.py)
foreach(name script IN ZIP_LISTS names scripts)
  promtact_script_test(Chaos${name}.Command KERNEL TIMEOUT 900 LABELS kernel chaos
    COMMAND python3 -B verification/chaos/tests/${script} "$<TARGET_FILE:promtact>")
endforeach()
promtact_script_test(ChaosOverload.AStarvedServerIsNotStuck KERNEL TIMEOUT 900 LABELS slow chaos
  COMMAND python3 -B verification/chaos/tests/overload_test.py "$<TARGET_FILE:promtact>")
promtact_script_test(ChaosGuides.Command KERNEL TIMEOUT 1800 LABELS slow chaos
  COMMAND python3 -B verification/chaos/tests/guides_test.py "$<TARGET_FILE:promtact>")
promtact_fuzz(chaos plan/chaos_fuzz.cpp DEPENDS promtact::chaos promtact::scenario promtact::workload)
promtact_script_test(Gallery.ChecksVersionsAndVerdicts LABELS unit script chaos
  COMMAND python3 -B verification/selftest/findings/findings_test.py)
promtact_script_test(Gallery.InstallsPinnedPackages LABELS unit script chaos
  COMMAND python3 -B verification/selftest/findings/findings_pins_test.py)
promtact_script_test(PublishedBugs.MatchesCausesAndKeepsMisses LABELS unit script powercut
  COMMAND python3 -B verification/selftest/findings/published_test.py)
promtact_script_test(PublishedClusterBugs.MatchesSymptomsAndKeepsMisses LABELS unit script chaos
  COMMAND python3 -B verification/selftest/findings/published_clusters_test.py)
foreach(finding IN ITEMS redis-failover postgres-write-skew postgres-standby etcd-lock nats-power)
  set(kind campaign)
  if(finding MATCHES "redis|write-skew")
    set(kind slow)
  endif()
  promtact_script_test(ChaosGallery.${finding} KERNEL LABELS ${kind} chaos
    COMMAND python3 verification/selftest/findings/gallery.py --promtact $<TARGET_FILE:promtact> ${finding})
endforeach()
promtact_fuzz(live_request live/live_request_fuzz.cpp DEPENDS promtact::chaos)
promtact_script_test(ChaosExample.LoopbackMatchesPingAndIperf KERNEL TIMEOUT 900 LABELS slow chaos
  COMMAND python3 -B verification/chaos/live/accuracy.py "$<TARGET_FILE:promtact>")
