// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the engine and failure reports need from a SimDisk, without the disk model's headers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <type_traits>

#include <promtact/base/fault.hpp>

namespace promtact {
class Storage;
namespace disk {
class ModelStorage;
} // namespace disk
} // namespace promtact

namespace promtact::engine::detail {

/// Drives a SimDisk that disk() returns as a pointer or as a Storage. Such a cluster may also call
/// advance() and crash() itself; neither then takes effect twice.
class DiskControl {
  public:
    virtual void follow_step(Step now) = 0;
    virtual void follow_crash() = 0;
    virtual void begin(std::uint32_t id, const DiskParams& params) = 0;
    virtual void end(std::uint32_t id) = 0;
    [[nodiscard]] virtual std::uint64_t fired(std::uint32_t id) const noexcept = 0;

  protected:
    ~DiskControl() = default;
};

/// Sees disk activity, which is not part of the trace hash.
class DiskObserver {
  public:
    virtual void submitted(const disk::ModelStorage& storage) = 0;
    /// The request in flight at `index` is about to complete; completed() follows.
    virtual void completing(const disk::ModelStorage& storage, std::size_t index) = 0;
    virtual void completed(NodeId node, std::int64_t result, bool took_effect) = 0;
    /// A crash discards the model's pending change at `index`.
    virtual void lost(NodeId node, const disk::ModelStorage& storage, std::size_t index) = 0;
    /// The crash is complete, and the storage is about to be replaced.
    virtual void crashed(const disk::ModelStorage& storage) = 0;

  protected:
    ~DiskObserver() = default;
};

/// The SimDisks of this thread, including those that no hook exposes.
struct ThreadDisks {
    std::int64_t alive = 0;
    std::uint64_t resets = 0; // crashes and constructions
    DiskObserver* observer = nullptr;
};
inline thread_local ThreadDisks thread_disks;

/// The object behind a reference, pointer or smart pointer.
template <class Handle>
auto* address_in(Handle&& handle) {
    if constexpr (requires { handle ? &*handle : nullptr; }) {
        return handle ? &*handle : nullptr;
    } else {
        return __builtin_addressof(handle);
    }
}

/// nullptr unless the storage is a SimDisk.
template <class Disk>
DiskControl* control_of([[maybe_unused]] Disk* storage) {
    if constexpr (std::is_convertible_v<Disk*, DiskControl*>) {
        return storage;
    } else {
#ifdef __cpp_rtti
        return dynamic_cast<DiskControl*>(storage);
#else
        return nullptr;
#endif
    }
}

} // namespace promtact::engine::detail
