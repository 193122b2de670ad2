// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What happens at each kind of call. A change is offered to the error injector, then performed by
// the kernel, and then recorded as the kernel has made it.
#pragma once

#include <sys/socket.h>

#include "boot_internal.hpp"

namespace promtact::crash_model::traced {

template <class T>
std::string_view raw_bytes(const T& value) {
    return {reinterpret_cast<const char*>(&value), sizeof value};
}

/// What a call does to a file.
enum class Change : std::uint8_t {
    name,    // creates or moves it
    removal, // removes or replaces it
    link,
    content,
    emptying,
    rights,
    attributes,
};

/// Points an argument at `place`, if the kernel would not get there. False if the call has been
/// dealt with.
bool follow(Stop& stop, const FileArgument& file, const Place& place);
/// Returns the private copy of a place that the overlay covers, and any other as it is. Empty if
/// the call has been dealt with. Otherwise Boot::change_other() must follow.
std::optional<Place> make_private(Boot& boot, Stop& stop, const Place& place, Change change);
/// For a directory that is still the host's.
void set_directory_times(Boot& boot, Stop& stop, const Place& directory);
/// Refuses to read a file of the host through a descriptor that is older than its changed copy.
/// True if it has.
bool refuse_stale_read(Boot& boot, Stop& stop, const Place& place);
/// Refuses a file of the host if the program writes to it under another name. True if it has.
bool refuse_split_link(Boot& boot, Stop& stop, const Place& place, bool writes);
/// For the kind `lookup`, except for flock().
void handle_lookup(Boot& boot, Stop& stop);
/// For flock(), and for the locks of fcntl().
void handle_lock(Boot& boot, Stop& stop);
/// For the kind `list`.
void list_host_directory(Boot& boot, Stop& stop, const Place& directory);

/// For the kinds from `open` to `ioctl`.
void handle_name_call(Boot& boot, Stop& stop);
/// For a call that creates a file of this type. True if it has done so.
bool create_file(Boot& boot, Stop& stop, const Place& place, std::uint32_t type);
/// For the kinds from `write` to `submit`. `syncs` counts those of the command.
void handle_data_call(Boot& boot, Stop& stop, std::uint64_t& syncs);

/// Lets the programs of one command reach only each other's sockets.
class SocketGuard {
  public:
    explicit SocketGuard(Boot& boot) : boot_(boot) {}
    void handle(Stop& stop);

  private:
    struct Address;
    enum class Owner : std::uint8_t { nobody, command, host };

    void bind(Stop& stop, const Place& socket);
    /// The address to use instead, or an empty one. Nothing if the call has been answered.
    using Route = std::optional<std::string>;
    Route route(Stop& stop, const Place& socket, const Address& address);
    Route route_local(Stop& stop, const Address& address);
    Route address_of(Stop& stop, const Address& address, const Place& place);
    Route route_to_nobody(Stop& stop, const Place& socket, const Address& address);
    void send_messages(Stop& stop, const Place& socket);
    Owner owner_of(const std::string& protocol, unsigned port);

    Boot& boot_;
    std::map<std::string, std::string> sockets_{}; // "socket:[N]", and a link to it in /proc
    std::map<std::pair<std::string, unsigned>, std::string> ports_{}; // known to be those sockets'
    std::set<std::string> names_{};                                   // of Unix sockets
    std::map<std::pair<int, std::string>, UniqueFd> closed_ports_{};  // by family and address
    std::map<std::string, unsigned> diverted_{}; // sockets, and the port that each had asked for
};

/// Keeps programs from the host's processes and System V objects, and removes their own objects.
class ProcessGuard {
  public:
    explicit ProcessGuard(Boot& boot) : boot_(boot) {}
    ProcessGuard(const ProcessGuard&) = delete;
    ProcessGuard& operator=(const ProcessGuard&) = delete;
    ~ProcessGuard();
    void handle(Stop& stop);

  private:
    void check_target(Stop& stop, int target, bool probes);
    void get_object(Stop& stop);

    Boot& boot_;
    std::set<std::pair<long, int>> objects_{}; // the call that creates one, and its id
};

/// Invalid before Linux 5.19, or if Landlock is off.
UniqueFd landlock_rules(const Layout& layout);
/// For the child, just before exec. Returns 0 or an errno, and is async-signal-safe.
int confine(const UniqueFd& landlock, const trace::SeccompProgram& filter) noexcept;

} // namespace promtact::crash_model::traced
