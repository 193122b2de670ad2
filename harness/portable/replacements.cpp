// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The symbols that Promtact takes from fmt and ISA-L, for which Debian has no static archive.
// Defining them at link time lets the portable file reuse every other object.
#include <locale>

#include <fmt/format-inl.h>
#include <isa-l/crc.h>

#include <promtact/base/assert.hpp>

#include "portable/crc32c.hpp"

// format-inl.h defines fmt's functions. Its other headers declare these templates extern.
template fmt::detail::thousands_sep_result<char>
    fmt::detail::thousands_sep_impl<char>(fmt::detail::locale_ref);
template char fmt::detail::decimal_point_impl<char>(fmt::detail::locale_ref);
template fmt::detail::dragonbox::decimal_fp<float>
fmt::detail::dragonbox::to_decimal<float>(float) noexcept;
template fmt::detail::dragonbox::decimal_fp<double>
fmt::detail::dragonbox::to_decimal<double>(double) noexcept;

// NOLINTNEXTLINE(readability-non-const-parameter): ISA-L's prototype
unsigned int crc32_iscsi(unsigned char* buffer, int len, unsigned int init_crc) {
    PROMTACT_ASSERT(len >= 0);
    return promtact::portable::crc32c_update(init_crc, buffer, static_cast<std::size_t>(len));
}
