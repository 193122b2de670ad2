// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The first connection to the user's process carries its signals. On each later one, the test asks
// with one byte, and gets Inheritance and then the environment.
#include <algorithm>
#include <array>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <utility>

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <termios.h>
#include <unistd.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/os/private_files.hpp>
#include <promtact/chaos/invoker.hpp>
#include <promtact/sandbox/pid_namespace.hpp>

namespace promtact::chaos {
namespace invoker {
namespace {

// What sudo changes besides the ids and the environment.
struct Inheritance {
    std::array<rlimit, RLIMIT_NLIMITS> limits{};
    std::uint64_t mask = 0;
};

std::string inheritance() {
    Inheritance own{.mask = ::umask(0)};
    ::umask(static_cast<mode_t>(own.mask));
    for (int resource = 0; rlimit & limit : own.limits)
        ::getrlimit(resource++, &limit);
    std::string text(reinterpret_cast<const char*>(&own), sizeof own);
    for (char** entry = ::environ; *entry != nullptr; ++entry)
        text.append(*entry) += '\0';
    return text += '\0';
}

std::vector<char*> pointers_to(std::vector<std::string>& words) {
    std::vector<char*> pointers(words.size() + 1);
    std::ranges::transform(words, pointers.begin(), [](std::string& word) { return word.data(); });
    return pointers;
}

ucred peer_of(const UniqueFd& socket) {
    ucred peer{0, static_cast<uid_t>(-1), static_cast<gid_t>(-1)};
    socklen_t size = sizeof peer;
    ::getsockopt(socket.get(), SOL_SOCKET, SO_PEERCRED, &peer, &size);
    return peer;
}

// The kernel chooses an unused name, of 5 hexadecimal digits.
Result<std::string> listen_anywhere(const UniqueFd& socket) {
    sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
    socklen_t size = sizeof address;
    auto* generic = reinterpret_cast<sockaddr*>(&address);
    if (::bind(socket.get(), generic, sizeof address.sun_family) != 0 ||
        ::listen(socket.get(), SOMAXCONN) != 0 || ::getsockname(socket.get(), generic, &size) != 0)
        return Error::from_errno(errno, "listen for the runner");
    return std::string(address.sun_path + 1);
}

Result<UniqueFd> connect_to(const std::string& name, uid_t user) {
    UniqueFd socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
    const std::size_t length = name.copy(address.sun_path + 1, sizeof address.sun_path - 1);
    const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + length);
    if (::connect(socket.get(), reinterpret_cast<sockaddr*>(&address), size) != 0)
        return Error::from_errno(errno, "reach the process that called sudo");
    if (peer_of(socket).uid == user) return socket;
    return Error{Errc::denied, 0, "the socket does not belong to the user who called sudo"};
}

// sudo stays in our process group, so that it can ask for a password. It gets none of our
// variables, because its policy may pass any of them on.
Result<pid_t> start_sudo(const std::string& socket_name, std::span<const std::string> arguments) {
    const Result<std::filesystem::path> sudo = process::find_program("sudo");
    if (!sudo) return Error{Errc::unsupported, 0, "--sudo needs the program sudo"};
    std::vector<std::string> words{
        "sudo", "--", process::this_program(), "chaos", std::string(runner_word), socket_name};
    words.insert(words.end(), arguments.begin(), arguments.end());
    std::vector<std::string> environment{
        "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"};
    pid_t pid = 0;
    const int error = ::posix_spawn(
        &pid, sudo->c_str(), nullptr, nullptr, pointers_to(words).data(),
        pointers_to(environment).data());
    if (error != 0) return Error::from_errno(error, "run " + sudo->string());
    return pid;
}

// Serves the runner and its tests.
class Host {
  public:
    explicit Host(UniqueFd listener) : listener_(std::move(listener)) {}

    [[nodiscard]] bool has_runner() const { return static_cast<bool>(control_); }

    void pass_on(int signal) {
        const auto number = static_cast<char>(signal);
        if (std::exchange(passed_, signal) != signal)
            ::send(control_.get(), &number, 1, MSG_NOSIGNAL);
    }

    void serve() {
        std::vector<pollfd> events{{listener_.get(), POLLIN, 0}};
        for (const UniqueFd& test : tests_)
            events.push_back({test.get(), POLLIN, 0});
        ::poll(events.data(), events.size(), 20);
        UniqueFd caller(::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC));
        if (caller && peer_of(caller).uid == 0)
            (control_ ? tests_.emplace_back() : control_) = std::move(caller);
        std::erase_if(tests_, [this](const UniqueFd& test) {
            char request = 0;
            const ssize_t got = ::recv(test.get(), &request, 1, MSG_DONTWAIT);
            if (got > 0) static_cast<void>(write_all(test.get(), bytes_of(inheritance_), "test"));
            return got >= 0 || errno != EAGAIN;
        });
    }

  private:
    UniqueFd listener_;
    UniqueFd control_{};
    std::vector<UniqueFd> tests_{}; // that have yet to ask
    std::string inheritance_ = inheritance();
    int passed_ = 0;
};

// With use_pty, sudo makes a terminal that belongs to root, and /dev/stdout could not be opened.
void give_terminal_to(const ucred& user) {
    if (::getsid(0) == ::getsid(user.pid)) return;
    for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
        if (::tcgetsid(fd) == ::getsid(0))
            static_cast<void>(::fchown(fd, user.uid, static_cast<gid_t>(-1)) != 0);
    }
}

Result<std::string> fetch_inheritance(const UniqueFd& socket) {
    std::string text;
    std::array<char, 65'536> chunk{};
    ssize_t got = ::send(socket.get(), "?", 1, MSG_NOSIGNAL);
    while (got > 0 && (got = ::read(socket.get(), chunk.data(), chunk.size())) > 0)
        text.append(chunk.data(), static_cast<std::size_t>(got));
    if (got == 0 && text.size() > sizeof(Inheritance) && text.ends_with('\0')) return text;
    return Error{Errc::system, 0, "the process that called sudo did not send its environment"};
}

} // namespace
} // namespace invoker

Result<int>
run_under_sudo(std::span<const std::string> arguments, const std::function<int()>& signal) {
    UniqueFd listener(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    PROMTACT_TRY_ASSIGN(const std::string name, invoker::listen_anywhere(listener));
    PROMTACT_TRY_ASSIGN(const pid_t sudo, invoker::start_sudo(name, arguments));
    invoker::Host host(std::move(listener));
    int status = 0;
    while (::waitpid(sudo, &status, WNOHANG) == 0) {
        host.serve();
        if (signal() == 0) continue;
        if (!host.has_runner()) {
            ::kill(sudo, SIGTERM); // at its prompt. A runner that it has started finds us gone.
            return 128 + SIGINT;
        }
        host.pass_on(signal());
    }
    if (host.has_runner()) return sandbox::exit_code_of(status);
    if (signal() != 0) return 128 + SIGINT;
    return Error{
        Errc::denied, 0, "sudo did not run " + process::this_program().string() + " as root"};
}

Result<void> Invoker::meet(const std::string& socket_name) {
    const char* text = ::secure_getenv("SUDO_UID");
    const std::uint64_t user = parse_u64(text != nullptr ? text : "").value_or(UINT32_MAX);
    if (user >= UINT32_MAX || ::geteuid() != 0)
        return Error{Errc::denied, 0, std::string(runner_word) + " is only for the use of --sudo"};
    socket_name_ = socket_name;
    PROMTACT_TRY_ASSIGN(control_, invoker::connect_to(socket_name, static_cast<uid_t>(user)));
    const ucred peer = invoker::peer_of(control_);
    account_ = {.user = peer.uid, .group = peer.gid, .groups = std::vector<gid_t>(65'536)};
    auto size = static_cast<socklen_t>(account_.groups.size() * sizeof(gid_t));
    if (::getsockopt(control_.get(), SOL_SOCKET, SO_PEERGROUPS, account_.groups.data(), &size) != 0)
        return Error::from_errno(errno, "read the groups of the user");
    account_.groups.resize(size / sizeof(gid_t));
    invoker::give_terminal_to(peer);
    // The scenario's programs run as root, and would leave root's __pycache__ in the project.
    ::setenv("PYTHONDONTWRITEBYTECODE", "1", 1); // NOLINT(concurrency-mt-unsafe): no thread yet
    return {};
}

int Invoker::signal() const {
    char number = 0;
    const ssize_t got = ::recv(control_.get(), &number, 1, MSG_DONTWAIT);
    if (got > 0) signal_ = static_cast<unsigned char>(number);
    if (got == 0 || (got < 0 && errno == ECONNRESET)) signal_ = SIGKILL;
    return signal_;
}

Result<UniqueFd> Invoker::wrap(process::Options& test) const {
    PROMTACT_TRY_ASSIGN(UniqueFd socket, invoker::connect_to(socket_name_, account_.user));
    test.program = "/proc/self/exe";
    test.argv.insert(
        test.argv.begin(),
        {"promtact", "chaos", std::string(test_word), std::to_string(socket.get())});
    test.inherit_environment = false;
    test.keep.push_back(socket.get());
    if (!test.log.empty()) { // so that the test can open /dev/stdout
        const UniqueFd log(
            ::open(test.log.c_str(), O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0666));
        give_to_invoker(test.log);
    }
    return socket;
}

// NOLINTBEGIN(concurrency-mt-unsafe): this process has one thread
Error become_test(std::span<const std::string> words) {
    const std::uint64_t fd = words.size() < 2 ? 0 : parse_u64(words[0]).value_or(0);
    if (fd == 0 || fd > INT32_MAX) {
        return {
            Errc::invalid_argument, 0, std::string(test_word) + " is only for the use of --sudo"};
    }
    Result<std::string> text = invoker::fetch_inheritance(UniqueFd(static_cast<int>(fd)));
    if (!text) return text.error();
    invoker::Inheritance given;
    std::memcpy(static_cast<void*>(&given), text->data(), sizeof given);
    ::umask(static_cast<mode_t>(given.mask));
    for (int resource = 0; rlimit wanted : given.limits) {
        rlimit own{};
        ::getrlimit(resource, &own);
        wanted = {std::min(wanted.rlim_cur, own.rlim_max), std::min(wanted.rlim_max, own.rlim_max)};
        ::setrlimit(resource++, &wanted);
    }
    // The few variables that we have come from the runner, and win.
    for (std::size_t at = sizeof given; at < text->size(); at = text->find('\0', at) + 1) {
        const std::string_view entry = text->c_str() + at;
        const std::size_t equals = entry.find('=');
        if (equals != std::string_view::npos)
            ::setenv(std::string(entry.substr(0, equals)).c_str(), entry.data() + equals + 1, 0);
    }
    std::vector<std::string> command(words.begin() + 1, words.end());
    static_cast<void>(std::signal(SIGXFSZ, SIG_DFL)); // main() ignores it
    ::execvp(command[0].c_str(), invoker::pointers_to(command).data());
    const int cause = errno;
    return Error::from_errno(cause, "run " + command[0]);
}
// NOLINTEND(concurrency-mt-unsafe)

} // namespace promtact::chaos
