// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What each gates/<id>/gate.cpp defines.
#pragma once

#include <promtact/gates/gate.hpp>

namespace promtact::gates {

extern const GateInfo bpf_load_info;
Result<GateReport> run_bpf_load(const GateContext& context);
extern const GateInfo cluster_failover_info;
Result<GateReport> run_cluster_failover(const GateContext& context);
extern const GateInfo crash_images_info;
Result<GateReport> run_crash_images(const GateContext& context);
extern const GateInfo determinism_twin_info;
Result<GateReport> run_determinism_twin(const GateContext& context);
extern const GateInfo direct_io_info;
Result<GateReport> run_direct_io(const GateContext& context);
extern const GateInfo direct_wal_info;
Result<GateReport> run_direct_wal(const GateContext& context);
extern const GateInfo disk_at_work_info;
Result<GateReport> run_disk_at_work(const GateContext& context);
extern const GateInfo durable_write_block_info;
Result<GateReport> run_durable_write_block(const GateContext& context);
extern const GateInfo durable_write_file_info;
Result<GateReport> run_durable_write_file(const GateContext& context);
extern const GateInfo engine_equivalence_info;
Result<GateReport> run_engine_equivalence(const GateContext& context);
extern const GateInfo hardware_health_info;
Result<GateReport> run_hardware_health(const GateContext& context);
extern const GateInfo host_health_info;
Result<GateReport> run_host_health(const GateContext& context);
extern const GateInfo hot_path_allocations_info;
Result<GateReport> run_hot_path_allocations(const GateContext& context);
extern const GateInfo linearizability_info;
Result<GateReport> run_linearizability(const GateContext& context);
extern const GateInfo link_delay_info;
Result<GateReport> run_link_delay(const GateContext& context);
extern const GateInfo netns_lifecycle_info;
Result<GateReport> run_netns_lifecycle(const GateContext& context);
extern const GateInfo packet_fault_info;
Result<GateReport> run_packet_fault(const GateContext& context);
extern const GateInfo peer_network_info;
Result<GateReport> run_peer_network(const GateContext& context);
extern const GateInfo plug_pull_info;
Result<GateReport> run_plug_pull(const GateContext& context);
extern const GateInfo power_cut_info;
Result<GateReport> run_power_cut(const GateContext& context);
extern const GateInfo raft_equivalence_info;
Result<GateReport> run_raft_equivalence(const GateContext& context);
extern const GateInfo raft_sweep_info;
Result<GateReport> run_raft_sweep(const GateContext& context);
extern const GateInfo seed_sweep_info;
Result<GateReport> run_seed_sweep(const GateContext& context);
extern const GateInfo storage_faults_info;
Result<GateReport> run_storage_faults(const GateContext& context);
extern const GateInfo tla_model_info;
Result<GateReport> run_tla_model(const GateContext& context);
extern const GateInfo uring_probe_info;
Result<GateReport> run_uring_probe(const GateContext& context);
extern const GateInfo wal_throughput_info;
Result<GateReport> run_wal_throughput(const GateContext& context);
extern const GateInfo write_load_info;
Result<GateReport> run_write_load(const GateContext& context);

} // namespace promtact::gates
