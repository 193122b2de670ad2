// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What happens at each kind of call. A change is offered to the error injector, then performed by
// the kernel, and then recorded as the kernel has made it.
#pragma once

#include <sys/socket.h>

#include "boot_internal.hpp"

namespace promtact::posix::traced {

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
    bool may_reach(Stop& stop, const Place& socket, const Address& address);
    bool may_reach_local(Stop& stop, const Address& address);
    Owner owner_of(const std::string& protocol, unsigned port);

    Boot& boot_;
    std::map<std::string, std::string> sockets_{}; // "socket:[N]", and a link to it in /proc
    std::map<std::pair<std::string, unsigned>, std::string> ports_{}; // known to be those sockets'
    std::set<std::string> names_{};                                   // of Unix sockets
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

} // namespace promtact::posix::traced
