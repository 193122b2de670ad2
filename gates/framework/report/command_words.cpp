// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/text.hpp>
#include <promtact/base/text/shell_word.hpp>
#include <promtact/gates/command_words.hpp>

namespace promtact::gates {

std::string_view flag_name(std::string_view word) {
    if (!word.starts_with('-')) return {};
    word.remove_prefix(word.starts_with("--") ? 2 : 1);
    return word.substr(0, word.find('='));
}

std::vector<std::string>
without_flags(std::span<const std::string> words, std::initializer_list<std::string_view> names) {
    std::vector<std::string> kept;
    for (std::size_t i = 0; i < words.size(); ++i) {
        if (std::ranges::count(names, flag_name(words[i])) == 0) {
            kept.push_back(words[i]);
        } else if (words[i].find('=') == std::string::npos) {
            ++i;
        }
    }
    return kept;
}

std::string command_text(std::span<const std::string> words) {
    return strings::joined(words, " ", shell_word);
}

} // namespace promtact::gates
