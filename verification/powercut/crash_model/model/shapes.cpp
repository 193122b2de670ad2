// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cctype>

#include <promtact/base/os/name_part.hpp>
#include <promtact/crash_model/candidates.hpp>

#include "shapes_internal.hpp"

namespace promtact::crash_model {
namespace {

// Beyond this many in one directory, names are taken for random.
constexpr std::size_t distinct_names_max = 24;

} // namespace

// "000012.log" becomes "#.log", "wal7" becomes "wal#", and "9fe3" and "XyMwDa" become "#".
std::string path_pattern(std::string_view path) {
    const auto is_word = [](char c) { return std::isalnum(static_cast<unsigned char>(c)) != 0; };
    std::string pattern;
    for (auto at = path.begin(); at != path.end();) {
        const std::string_view word(at, std::find_if_not(at, path.end(), is_word));
        const strings::NamePart kind = strings::classify_name_part(word);
        if (kind != strings::NamePart::random)
            pattern += word.substr(0, word.find_first_of("0123456789"));
        if (kind != strings::NamePart::fixed) pattern += '#';
        if (word.empty()) pattern += *at++;
        at += word.size();
    }
    return pattern;
}

std::uint64_t PathPatterns::of(std::string_view path) {
    std::uint64_t pattern = 0;
    for (std::size_t at = 0; at < path.size();) {
        const std::size_t end = std::min(path.find('/', at), path.size());
        std::string name = path_pattern(path.substr(at, end - at));
        const std::size_t dot = name.rfind('.');
        const bool typed = dot != std::string::npos && name.size() - dot <= 5;
        const std::string extension = typed ? name.substr(dot) : "";
        std::set<std::string>& known = names_[mixed({pattern, Name::of(extension).hash})];
        if (known.size() < distinct_names_max) known.insert(name);
        pattern = mixed({pattern, Name::of(known.contains(name) ? name : "*" + extension).hash});
        at = end + 1;
    }
    return pattern;
}

} // namespace promtact::crash_model
