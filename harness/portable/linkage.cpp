// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The portable file never loads a library of the host: it would be built for another C library.
#include "linkage.hpp"

#include <cstdio>
#include <ctime>
#include <string_view>

#include <dlfcn.h>
#include <nss.h>

#include <openssl/crypto.h>

#include <promtact/base/assert.hpp>
#include <promtact/cli/flags.hpp>

// Written by tools/release/portable/licenses.py.
extern "C" const char promtact_licenses[];

// The linker sends every call of dlopen(), dlsym() and dlerror() here.
// NOLINTBEGIN(bugprone-reserved-identifier,readability-identifier-naming)
extern "C" void* __wrap_dlopen(const char*, int) {
    return nullptr;
}

extern "C" int __clock_gettime(clockid_t, timespec*);

// The simulator replaces clock_gettime() and asks for the C library's. Without it, each reading
// would be a system call, and the gates would blame the host for that cost.
extern "C" void* __wrap_dlsym(void* handle, const char* name) {
    const bool clock = handle == RTLD_NEXT && std::string_view(name) == "clock_gettime";
    return clock ? reinterpret_cast<void*>(&__clock_gettime) : nullptr;
}

extern "C" const char* __wrap_dlerror() {
    return "the portable file loads no shared library; use the Debian package or a source build";
}
// NOLINTEND(bugprone-reserved-identifier,readability-identifier-naming)

namespace promtact::harness {
namespace {

constexpr std::string_view licenses_footer = R"(examples:
  promtact licenses

exit codes:
  0  printed
  1  the output could not be written
  2  bad flag
)";

int run_licenses(std::span<const std::string> arguments) {
    FlagSet flags(
        "promtact licenses", "Prints the notices and licences of everything in this file.");
    flags.footer(licenses_footer);
    if (const auto exit = flags.parse(arguments)) return *exit;
    std::fputs(promtact_licenses, stdout);
    return 0;
}

void use_name_services(const char* database, const char* services) {
    const int refused = ::__nss_configure_lookup(database, services);
    PROMTACT_ASSERT(refused == 0);
}

} // namespace

void prepare_libraries() {
    // glibc has "files" and "dns" built in. It would load any other service of nsswitch.conf.
    use_name_services("hosts", "files dns");
    for (const char* database : {"passwd", "group", "initgroups", "protocols", "services"})
        use_name_services(database, "files");
    // The host's openssl.cnf may demand a provider, which is a shared library.
    const int ready = ::OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
    PROMTACT_ASSERT(ready == 1);
}

std::vector<Command> linkage_commands() {
    return {{"licenses", "print the licences of everything in this file", "", run_licenses}};
}

std::string linkage_footer() {
    return "This portable file contains glibc, elfutils, libfuse, libnl and libseccomp under the "
           "GNU LGPL,\nand other libraries: see `promtact licenses`.\n";
}

} // namespace promtact::harness
