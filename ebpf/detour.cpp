// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <bpf/libbpf.h>

#include <promtact/ebpf/port_program.hpp>

#include "load_error_internal.hpp"
#include "promtact_detour.skel.h"

namespace promtact::ebpf {

Result<std::vector<Attachment>>
detour_loopback(const AttachTarget& node_1, const AttachTarget& node_2) {
    const VerifierLog log;
    // The attachments keep the programs loaded.
    const std::unique_ptr<promtact_detour, void (*)(promtact_detour*)> skeleton(
        promtact_detour::open(), &promtact_detour::destroy);
    if (skeleton == nullptr) return Error::from_errno(errno, "open the loopback programs");
    if (const int status = promtact_detour::load(skeleton.get()); status != 0)
        return load_error(-status, log);
    skeleton->bss->wire_index = node_1.index();

    std::vector<Attachment> attachments;
    const int back = bpf_program__fd(skeleton->progs.promtact_return);
    for (const AttachTarget* node : {&node_1, &node_2}) {
        PROMTACT_TRY_ASSIGN(Attachment ingress, Attachment::tc_ingress(back, *node));
        attachments.push_back(std::move(ingress));
    }
    const int away = bpf_program__fd(skeleton->progs.promtact_leave);
    PROMTACT_TRY_ASSIGN(const AttachTarget loopback, node_1.loopback());
    PROMTACT_TRY_ASSIGN(
        Attachment egress, Attachment::tc_egress(away, loopback, TcMechanism::automatic));
    attachments.push_back(std::move(egress));
    return attachments;
}

} // namespace promtact::ebpf
