// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// `promtact chaos --sudo` has three parts. The user's own process calls sudo and waits. The runner,
// as root, does the work. For each start of the test, a child of the runner takes the user's ids,
// and only then fetches the environment from the first process. They meet at an abstract socket.
#pragma once

#include <atomic>
#include <functional>
#include <span>
#include <string>

#include <promtact/base/os/process.hpp>
#include <promtact/sandbox/account.hpp>

namespace promtact::chaos {

struct Plan;

/// The words after `promtact chaos` that start the runner and the test. The first is followed by
/// the socket's name and the user's arguments, and the second by a descriptor and the test.
inline constexpr std::string_view runner_word = "--for-user";
inline constexpr std::string_view test_word = "--as-user";

/// The first part. Passes on what `signal` returns, once that is not 0. Returns the runner's exit
/// code. Errors: unsupported without sudo; denied if sudo did not start the runner
Result<int>
run_under_sudo(std::span<const std::string> arguments, const std::function<int()>& signal);

/// The runner could read anything, so the first part checks that the user may read the images and
/// mounts of the plan. Errors: by errno, naming the file
Result<void> check_readable(const Plan& plan);

/// The runner's view of the user. Thread-safe.
class Invoker {
  public:
    /// Errors: denied unless the socket belongs to the user who called sudo
    Result<void> meet(const std::string& socket_name);

    /// With the ids and groups of the user's process.
    [[nodiscard]] const sandbox::Account& account() const { return account_; }
    /// The signal that this process has received, SIGKILL once it has ended, or else 0.
    [[nodiscard]] int signal() const;
    /// Changes the options so that they run the test with the user's environment. Keep the result
    /// until the program has started, and have that call account().become() last.
    /// Requires: the thread is in the host's network namespace
    Result<UniqueFd> wrap(process::Options& test) const;

  private:
    std::string socket_name_{};
    UniqueFd control_{};
    sandbox::Account account_{};
    mutable std::atomic<int> signal_ = 0;
};

/// The third part: takes the words after test_word, and becomes the test. Returns only an error.
Error become_test(std::span<const std::string> words);

} // namespace promtact::chaos
