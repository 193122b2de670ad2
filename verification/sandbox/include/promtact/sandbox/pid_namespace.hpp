// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The init of a new PID namespace, for both launchers. All but pid_base() is async-signal-safe.
#pragma once

#include <string>

namespace promtact::sandbox {

/// Programs name temporary files after their pid, so each namespace counts from its own number.
/// Each call gives another. A lock file must not name a live process because two boots count alike.
std::string pid_base();
/// Mounts the namespace's /proc, carries a Machine's boot id over to it, and counts pids from
/// `base`, or from 2 without CONFIG_CHECKPOINT_RESTORE. Returns 0 or an errno.
int prepare_init(const std::string& base);
/// Makes the host's kernel settings read-only in this mount namespace, after prepare_init().
/// /proc/sys/net, which belongs to the network namespace, stays writable. Returns 0 or an errno.
int protect_kernel_settings();
/// Closes all other descriptors, reaps orphans and serves signal_all(). Returns the exit code for
/// init once the program has ended, or the other end of the socket `control` has closed.
int supervise(int program, int control);
/// Returns once the signal is pending for every process; false if init is exiting instead.
bool signal_all(int control, int signal);
/// The code of a wait status, or 128 + n after signal n.
int exit_code_of(int status);
/// Closes every descriptor from `first` on.
void close_from(int first);

} // namespace promtact::sandbox
