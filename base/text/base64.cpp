// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <climits>
#include <openssl/evp.h>

#include <promtact/base/assert.hpp>
#include <promtact/base/text/base64.hpp>

namespace promtact::strings {

std::string to_base64(std::string_view bytes) {
    std::string text((bytes.size() + 2) / 3 * 4, '\0');
    PROMTACT_ASSERT(text.size() <= INT_MAX);
    // It ends the text with a zero byte, for which a std::string has room.
    EVP_EncodeBlock(
        reinterpret_cast<unsigned char*>(text.data()),
        reinterpret_cast<const unsigned char*>(bytes.data()), static_cast<int>(bytes.size()));
    return text;
}

std::optional<std::string> from_base64(std::string_view text, SpareBits spare) {
    if (text.empty()) return "";
    if (text.size() % 4 != 0 || text.size() > INT_MAX) return std::nullopt;
    // EVP_DecodeBlock reads '=' as zero bits wherever it stands.
    const std::string_view padding = text.substr(std::min(text.find('='), text.size()));
    if (!padding.empty() && padding != "=" && padding != "==") return std::nullopt;
    std::string bytes(text.size() / 4 * 3, '\0');
    const int size = EVP_DecodeBlock(
        reinterpret_cast<unsigned char*>(bytes.data()),
        reinterpret_cast<const unsigned char*>(text.data()), static_cast<int>(text.size()));
    // It returns fewer bytes if it skipped white space at either end.
    if (size != std::ssize(bytes)) return std::nullopt;
    const std::size_t end = bytes.size() - padding.size();
    if (spare == SpareBits::must_be_zero && bytes.find_first_not_of('\0', end) != std::string::npos)
        return std::nullopt;
    bytes.resize(end);
    return bytes;
}

} // namespace promtact::strings
