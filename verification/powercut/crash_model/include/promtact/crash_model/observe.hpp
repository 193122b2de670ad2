// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Which operations of a recording a real file system has lost.
#pragma once

#include <promtact/crash_model/cause.hpp>

namespace promtact::crash_model {

/// The crash at `point` that comes closest to the files of `disk`, which has the recording's inode
/// numbers. What came before `from` is known to be durable. The crash is not closed.
Crash observed_crash(const Model& model, Index from, Index point, const Tree& disk);

/// Whether that crash lost what the cause names, in the same way, and kept what overtook it.
bool shows(const Model& model, const Crash& observed, const Cause& cause);

} // namespace promtact::crash_model
