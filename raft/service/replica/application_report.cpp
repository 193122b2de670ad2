// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "replica/application_report.hpp"

#include <promtact/base/bytes.hpp>
#include <promtact/wire/codec.hpp>

namespace promtact::service {
namespace {

void check_fields(auto& io, auto& r) {
    io(r.build, r.since, r.wants_check, r.check_at);
    io(r.state.index, r.state.hash, r.state.exact, r.state.trusted, r.state.passed);
    io(r.piece.index, r.piece.is_answer, r.piece.offset, r.piece.total_bytes, r.piece.bytes);
}

} // namespace

std::string encode_application_report(const ApplicationReport& report) {
    wire::Bytes bytes;
    wire::Writer out(bytes);
    out(report.confirmed);
    if (report.build != 0) check_fields(out, report);
    return std::string(text_of(bytes));
}

Result<ApplicationReport> decode_application_report(std::string_view bytes) {
    ApplicationReport report;
    wire::Reader in(bytes_of(bytes));
    in(report.confirmed);
    if (bytes.size() > sizeof report.confirmed) {
        check_fields(in, report);
        in.require(report.build != 0);
    }
    PROMTACT_TRY(in.finish("the application's report"));
    return report;
}

} // namespace promtact::service
