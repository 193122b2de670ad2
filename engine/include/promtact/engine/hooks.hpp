// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Finds optional hooks with the wrong signature. The concepts would skip them silently, and a
// broken protocol could pass. A member may also have a hook's name by coincidence, so a near miss
// is never a compile error. A cluster or wire can list such members:
//
//     static constexpr std::string_view not_hooks = "resume size";
#pragma once

#include <array>
#include <string>
#include <string_view>
#include <type_traits>

#include <promtact/engine/client.hpp>
#include <promtact/engine/disk_control.hpp>

namespace promtact::engine {

/// The optional members of a cluster and its wire.
enum class Hook : std::uint8_t {
    crash,
    restart,
    disk,
    set_clock,
    resume,
    submit,
    take_answers,
    corrupt,
    size,
    clone,
    fingerprint,
    describe_message,
    describe_node,
};

/// In the order of Hook.
inline constexpr std::array<std::string_view, 13> hook_signatures{
    "void crash(NodeId)",
    "void restart(NodeId)",
    "engine::SimDisk& disk(NodeId)",
    "void set_clock(NodeId, std::int64_t ns)",
    "void resume(NodeId, std::uint64_t ticks)",
    "void submit(NodeId, const engine::ClientOperation&)",
    "void take_answers(NodeId, std::vector<engine::ClientAnswer>&)",
    "void corrupt(Message&, std::uint64_t bits) const",
    "std::uint64_t size(const Message&) const",
    "Cluster clone() const",
    "Digest128 fingerprint() const",
    "std::string describe(const Message&) const",
    "std::string describe(NodeId) const"};

/// The declaration that the engine looks for.
constexpr std::string_view signature_of(Hook hook) {
    return hook_signatures[static_cast<std::size_t>(hook)];
}

/// How sure it is that a member is a hook with the wrong signature.
enum class NearMiss : std::uint8_t {
    none,
    possible, // a warning
    likely,   // a warning, and a run that depends on the hook is invalid
};

/// One finding per hook.
struct NearMisses {
    std::array<NearMiss, hook_signatures.size()> all{};
    constexpr NearMiss operator[](Hook hook) const { return all[static_cast<std::size_t>(hook)]; }
    [[nodiscard]] constexpr bool likely(Hook hook) const {
        return (*this)[hook] == NearMiss::likely;
    }
    friend bool operator==(const NearMisses&, const NearMisses&) = default;
};

namespace detail {

constexpr std::string_view hook_name(Hook hook) {
    const std::string_view head = signature_of(hook).substr(0, signature_of(hook).find('('));
    return head.substr(head.rfind(' ') + 1);
}

/// The end of a message about missing hooks.
inline std::string expected_hooks(std::initializer_list<Hook> hooks) {
    std::string text;
    for (const Hook hook : hooks) {
        text.append(text.empty() ? "; expected public `" : " and `").append(signature_of(hook)) +=
            '`';
    }
    return text;
}

inline std::string near_miss_text(Hook hook) {
    const std::string name(hook_name(hook));
    return "the " + name + "() hook is missing or has the wrong signature" +
           expected_hooks({hook}) +
           " (if that is intended, declare `static constexpr std::string_view not_hooks = \"" +
           name + "\";`)";
}

inline bool warn_of(Hook hook) {
    return std::fprintf(stderr, "warning: %s\n", near_miss_text(hook).c_str()) > 0;
}

template <class T>
constexpr bool disclaims([[maybe_unused]] Hook hook) {
    // No hook's name is part of another's, so the separator does not matter.
    if constexpr (requires { std::string_view(T::not_hooks); }) {
        return std::string_view(T::not_hooks).find(hook_name(hook)) != std::string_view::npos;
    } else {
        return false;
    }
}

// Looking a name up in NameProbe<T> is ambiguous exactly if T declares it too, even as a private,
// overloaded or template member. A final class can only be probed through its public members.
struct HookNames {
    int crash, restart, disk, set_clock, resume, submit, take_answers, corrupt, size, clone,
        fingerprint, describe;
};
template <class T>
struct NameProbe : T, HookNames {};

// Declares<X>: any member of that name. Offers<X>: one that is not known to be plain data.
// Calls<X>: a public function that takes an A, whatever its constness and other parameters.
// clang-format off
#define PROMTACT_HOOK_PROBES(X, name)                                                              \
    template <class T>                                                                             \
    concept Declares##X =                                                                          \
        (!std::is_final_v<T> && !requires { &NameProbe<T>::name; }) ||                             \
        (std::is_final_v<T> &&                                                                     \
         (requires { &T::name; } || requires(T& t) { t.name(); } ||                                \
          requires(T& t) { t.name({}); } || requires(T& t) { t.name({}, {}); }));                  \
    template <class T>                                                                             \
    concept Offers##X = Declares##X<T> && !requires { typename T::name; } &&                       \
        !requires { requires std::is_object_v<std::remove_reference_t<decltype(T::name)>>; };      \
    template <class T, class A>                                                                    \
    concept Calls##X =                                                                             \
        requires(T& t, A& a) { t.name(a); } || requires(T& t, A& a) { t.name(a, {}); } ||          \
        requires(T& t, A& a) { t.name({}, a); } || requires(T& t, A& a) { t.name(a, {}, {}); }
// clang-format on
PROMTACT_HOOK_PROBES(Crash, crash);
PROMTACT_HOOK_PROBES(Restart, restart);
PROMTACT_HOOK_PROBES(Disk, disk);
PROMTACT_HOOK_PROBES(SetClock, set_clock);
PROMTACT_HOOK_PROBES(Resume, resume);
PROMTACT_HOOK_PROBES(Submit, submit);
PROMTACT_HOOK_PROBES(TakeAnswers, take_answers);
PROMTACT_HOOK_PROBES(Corrupt, corrupt);
PROMTACT_HOOK_PROBES(Size, size);
PROMTACT_HOOK_PROBES(Clone, clone);
PROMTACT_HOOK_PROBES(Fingerprint, fingerprint);
PROMTACT_HOOK_PROBES(Describe, describe);
#undef PROMTACT_HOOK_PROBES

// clang-format off
/// disk() returns a Storage or a pointer, which works if a SimDisk is behind it.
template <class C>
concept HasIndirectDisks = !HasDisks<C> && !disclaims<C>(Hook::disk) &&
    requires(C& c, NodeId id) { { address_in(c.disk(id)) } -> std::convertible_to<Storage*>; };

// These satisfy their concept, but lose the result or part of an argument. The braces keep
// templates out and forbid narrowing.
template <class W, class M>
concept CorruptsACopy = !requires(M& m) { *m; } &&
    requires(W& w, const M& m, std::uint64_t bits) { w.corrupt({m}, bits); };
template <class C>
concept AnswersIntoACopy = requires(C& c, NodeId node) { c.take_answers(node, {}); };
template <class C>
concept NarrowsTheClock =
    requires(C& c, NodeId node, std::uint8_t ns) { c.set_clock(node, {ns}); } &&
    !requires(C& c, NodeId node, std::int64_t ns) { c.set_clock(node, {ns}); } &&
    !requires(C& c, NodeId node, std::uint64_t ns) { c.set_clock(node, {ns}); };

template <class C, class Note>
constexpr void find_in_cluster(Note note) {
    if constexpr (!Crashable<C>) {
        const bool any = OffersCrash<C> || OffersRestart<C>;
        const bool both = OffersCrash<C> && OffersRestart<C>;
        if (!requires(C& c, NodeId node) { c.crash(node); }) note(Hook::crash, any, both);
        if (!requires(C& c, NodeId node) { c.restart(node); }) note(Hook::restart, any, both);
    }
    // Whether this one matters is seen when a node restarts.
    if constexpr (!HasDisks<C> && !HasIndirectDisks<C>) note(Hook::disk, OffersDisk<C>, false);
    if constexpr (Clocked<C>) {
        note(Hook::set_clock, NarrowsTheClock<C>, false);
    } else {
        note(Hook::set_clock, OffersSetClock<C>,
             CallsSetClock<C, NodeId> || requires(C& c) { c.set_clock(1U, {}); });
    }
    if constexpr (!Resumable<C>) {
        note(Hook::resume, OffersResume<C>,
             CallsResume<C, NodeId> || requires(C& c) { c.resume(1U, {}); });
    }
    if constexpr (Serving<C>) {
        note(Hook::take_answers, false, AnswersIntoACopy<C>);
    } else {
        // submit() alone is a common name for what Parts::propose calls.
        const bool meant = OffersTakeAnswers<C> || CallsSubmit<C, ClientOperation>;
        if (!requires(C& c, NodeId node, const ClientOperation& one) { c.submit(node, one); })
            note(Hook::submit, meant, false);
        if (!requires(C& c, NodeId id, std::vector<ClientAnswer>& to) { c.take_answers(id, to); })
            note(Hook::take_answers, meant, false);
    }
    if constexpr (!Cloneable<C>) note(Hook::clone, OffersClone<C>, false);
    if constexpr (!Fingerprinted<C>) note(Hook::fingerprint, OffersFingerprint<C>, false);
}

template <class C, class W, class Note>
constexpr void find_in_wire(Note note) {
    using M = typename C::Message;
    if constexpr (Corrupting<W, M>) {
        note(Hook::corrupt, false, CorruptsACopy<W, M>);
    } else {
        note(Hook::corrupt, OffersCorrupt<W>,
             CallsCorrupt<W, M> || CallsCorrupt<C, M> ||
                 requires(W& w, M* m) { w.corrupt({m}, {}); });
    }
    // Without arguments, size() and describe() are about the cluster itself.
    if constexpr (!Sized<W, M>) {
        const bool unclear_size = OffersSize<W> && !requires(W& w) { w.size(); };
        note(Hook::size, CallsSize<W, M> || unclear_size, false);
    }
    constexpr bool of_message = DescribesMessages<W, M> || CallsDescribe<W, M>;
    constexpr bool of_node = DescribesNodes<C> || CallsDescribe<C, NodeId> ||
        (!std::is_convertible_v<unsigned, M> && requires(C& c) { c.describe(1U); });
    constexpr bool unclear = !of_message && !of_node && (OffersDescribe<W> || OffersDescribe<C>) &&
        !requires(C& c) { c.describe(); };
    if (!DescribesMessages<W, M>) note(Hook::describe_message, of_message || unclear, false);
    if (!DescribesNodes<C>) note(Hook::describe_node, of_node || unclear, false);
}
// clang-format on

template <class C, class W>
constexpr NearMisses find_near_misses() {
    NearMisses found;
    const auto note = [&found](Hook hook, bool possible, bool likely) {
        if ((!possible && !likely) || disclaims<C>(hook) || disclaims<W>(hook)) return;
        found.all[static_cast<std::size_t>(hook)] = likely ? NearMiss::likely : NearMiss::possible;
    };
    find_in_cluster<C>(note);
    find_in_wire<C, W>(note);
    return found;
}

} // namespace detail

/// `static_assert(near_misses<C> == NearMisses{})` turns every warning into a compile error.
template <class C, class W = C>
inline constexpr NearMisses near_misses = detail::find_near_misses<C, W>();

/// Prints each near miss on stderr, once per process.
template <class C, class W = C>
void warn_of_near_misses() {
    if constexpr (near_misses<C, W> != NearMisses{}) {
        [[maybe_unused]] static const bool warned = [] {
            for (std::size_t i = 0; i < hook_signatures.size(); ++i) {
                if (near_misses<C, W>.all[i] != NearMiss::none)
                    detail::warn_of(static_cast<Hook>(i));
            }
            return true;
        }();
    }
}

} // namespace promtact::engine
