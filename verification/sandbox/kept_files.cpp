// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <unistd.h>

#include <promtact/base/os/private_files.hpp>
#include <promtact/sandbox/delivery.hpp>

namespace promtact::sandbox {

KeptFiles::~KeptFiles() {
    for (auto path = for_invoker_.rbegin(); path != for_invoker_.rend(); ++path)
        give_to_invoker(*path);
}

Result<void> KeptFiles::create() {
    PROMTACT_TRY(create_invoker_directories(stem_.parent_path()));
    for (std::uint64_t number = 1; directory_.empty(); ++number) {
        const std::string name = stem_.string() + std::to_string(number);
        if (::mkdir(name.c_str(), 0700) == 0) {
            directory_ = for_invoker_.emplace_back(name);
        } else if (errno != EEXIST) {
            return Error::from_errno(errno, "create " + name);
        }
    }
    return {};
}

Result<std::filesystem::path>
KeptFiles::place(const std::string& part, const std::filesystem::path& path) {
    PROMTACT_ASSERT(path.is_absolute());
    if (directory_.empty()) PROMTACT_TRY(create());
    std::filesystem::path at = directory_;
    const auto enter = [&](const std::string& name, const struct stat& host) -> Result<void> {
        at /= name;
        if (S_ISDIR(link_status(at).st_mode)) return {};
        if (::mkdir(at.c_str(), 0700) != 0)
            return Error::from_errno(errno, "create " + at.string());
        // A closed directory may be all that protects its files, so it keeps its owner.
        if (host.st_mode == 0 || (host.st_mode & 0055U) == 0055U) {
            for_invoker_.push_back(at);
        } else {
            static_cast<void>(::lchown(at.c_str(), host.st_uid, host.st_gid) != 0);
        }
        return {};
    };
    for (const std::filesystem::path& name : std::filesystem::path(part))
        PROMTACT_TRY(enter(name, {}));
    std::filesystem::path original = "/";
    for (const std::filesystem::path& name : path.parent_path().relative_path())
        PROMTACT_TRY(enter(name, link_status(original /= name)));
    return at / path.filename();
}

Result<void> KeptFiles::save(const std::string& part, const Deliveries& changes) {
    const Delivery mark{{S_IFREG | 0644, ::geteuid(), ::getegid()}};
    for (const auto& [path, change] : changes) {
        const bool removed = change.file.mode == 0;
        std::string kind = change.appends ? "/appended" : "/written";
        if (removed) kind = "/removed";
        std::filesystem::path down;
        for (const std::filesystem::path& name : std::filesystem::path(path)) {
            const auto step = changes.find(down /= name);
            if (step == changes.end()) continue;
            PROMTACT_TRY_ASSIGN(const std::filesystem::path at, place(part + kind, down));
            if (link_status(at).st_mode != 0) continue;
            PROMTACT_TRY(create_file(at, step->second.file.mode == 0 ? mark : step->second));
        }
    }
    return {};
}

} // namespace promtact::sandbox
