# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
include(BpfObject)

promtact_library(ebpf
  SOURCES fault_policy.cpp attach_target.cpp attachment.cpp verifier_log.cpp fault_program.cpp features.cpp
          detour.cpp port_program.cpp sync_tracer.cpp
  DEPENDS promtact::base
  PRIVATE PkgConfig::BPF)
promtact_bpf_object(fault programs/fault.bpf.c FOR promtact_ebpf)
promtact_bpf_object(promtact_detour programs/detour.bpf.c FOR promtact_ebpf)
promtact_bpf_object(promtact_ports programs/port.bpf.c FOR promtact_ebpf)
promtact_bpf_object(promtact_syncs programs/sync.bpf.c FOR promtact_ebpf)

promtact_test(ebpf FILES fault_policy_test.cpp DEPENDS promtact::ebpf)
promtact_test(ebpf KIND kernel
  FILES fault_program_test.cpp choice_check_test.cpp attach_target_test.cpp features_test.cpp
  DEPENDS promtact::ebpf PkgConfig::BPF)
if(PROMTACT_TESTS)
  promtact_bpf_object(choice_check programs/choice_check.bpf.c FOR ebpf_kernel_tests)
endif()
