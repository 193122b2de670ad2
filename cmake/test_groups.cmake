# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# The units whose tests are compiled together. Each translation unit instantiates GoogleTest and the standard library
# again, which takes longer than a small test file does. A unit that is not named here keeps its own program.
#
# Group units that change together, since a change to one member compiles the whole group again. Stay below
# about 4,000 lines, for the compiler's memory. Units that replace operator new or C library functions join only their
# own sort: the sanitizers check less in such a program. Files are compiled in the order given, so a unit that writes
# testing:: for GoogleTest's namespace comes before those that declare a namespace of that name.
#
# The linker prefers a test's -O0 copy of an inline function to a library's optimised one. Keep long simulations apart
# from tests that instantiate the code they run: the exhaustive search of sim takes twice as long beside paxos.
promtact_test_group(base unit base)
promtact_test_group(base_os unit cli http base_log_queue base_markup base_process base_storage)
promtact_test_group(kernel_libraries unit uring ebpf netns)
promtact_test_group(checkers unit consistency lin scenario history)
promtact_test_group(sim unit sim sim_models sim_explain sim_program templates)
promtact_test_group(sim_node unit sim_node sim_connections)
promtact_test_group(wal unit wal)
promtact_test_group(wal_storage unit wal_testing wal_snapshot)
promtact_test_group(raft_tools unit raft_interaction raft_threads raft_store_files tla)
promtact_test_group(raft_storage unit raft_kv raft_store wire raft_wire)
promtact_test_group(raft_sim unit raft_sim)
promtact_test_group(service_sim unit raft_equivalence service_sim)
promtact_test_group(chaos unit chaos chaos_search)
promtact_test_group(gates unit gates)
promtact_test_group(gate_catalog unit catalog gate_storage gate_crash_images gate_engine_equivalence
                    gate_host_health gate_disk_at_work gate_hardware_health gate_reruns gate_write_load
                    gate_determinism_twin gate_raft_equivalence gate_hot_path_allocations gate_peer gate_plug_pull)
promtact_test_group(harness unit harness harness_bench comparison)

promtact_test_group(kernel_libraries kernel ebpf netns uring base_storage)
promtact_test_group(wal kernel wal_testing wal_uring wal_kill raft_store)
promtact_test_group(service kernel raft_service cluster)
promtact_test_group(gate_catalog kernel gate_netns_lifecycle gate_bpf_load gate_packet_fault gate_link_delay
                    gate_linearizability gate_peer_network gate_cluster_failover gate_power_cut gate_storage
                    gate_uring_probe gate_direct_io gate_direct_wal gate_storage_faults gate_wal_throughput
                    gate_durable_write_file gate_durable_write_block)
promtact_test_group(harness kernel harness harness_bench comparison gates_peer)

promtact_test_group(sweeps slow raft_sim gate_seed_sweep gate_raft_sweep gate_tla_model)
