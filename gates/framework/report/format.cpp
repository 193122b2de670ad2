// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/text/format.hpp>
#include <promtact/base/text/with_commas.hpp>
#include <promtact/gates/format.hpp>

namespace promtact::gates {
namespace {

// value / divisor with three significant digits; value / divisor is in 1 .. 9999.
std::string three_digits(std::uint64_t value, std::uint64_t divisor) {
    const std::uint64_t whole = value / divisor;
    const std::uint64_t decimals = whole >= 100 ? 0 : whole >= 10 ? 1 : 2;
    const std::uint64_t scale = decimals == 0 ? 1 : decimals == 1 ? 10 : 100;
    // In units of divisor / scale, rounded half up.
    const std::uint64_t step = divisor / scale;
    const std::uint64_t scaled = value / step + (value % step * 2 >= step ? 1 : 0);
    if (decimals == 0) return std::to_string(scaled);
    return format_text("{}.{:0{}}", scaled / scale, scaled % scale, decimals);
}

} // namespace

std::string grouped(std::uint64_t number) {
    return with_commas(number);
}

std::string duration_text(std::uint64_t nanoseconds) {
    // The next unit begins where rounding would show 1000 of this one.
    if (nanoseconds < 1'000) return std::to_string(nanoseconds) + " ns";
    if (nanoseconds < 999'500) return three_digits(nanoseconds, 1'000) + " µs";
    if (nanoseconds < 999'500'000)
        return three_digits(std::max<std::uint64_t>(nanoseconds, 1'000'000), 1'000'000) + " ms";
    if (nanoseconds < 9'999'000'000'000) {
        return three_digits(std::max<std::uint64_t>(nanoseconds, 1'000'000'000), 1'000'000'000) +
               " s";
    }
    return grouped(nanoseconds / 1'000'000'000) + " s";
}

std::string value_text(std::uint64_t value, std::string_view unit) {
    if (unit == "ns") return duration_text(value);
    if (unit == "operations_per_second") return grouped(value) + " operations/s";
    if (unit == "ppm") {
        const std::uint64_t hundredths = value / 100 + (value % 100 >= 50 ? 1 : 0);
        return format_text("{}.{:02} %", hundredths / 100, hundredths % 100);
    }
    if (unit.empty() || unit == "count") return grouped(value);
    std::string name(unit);
    std::replace(name.begin(), name.end(), '_', ' ');
    return grouped(value) + " " + name;
}

std::string ratio_text(std::uint64_t numerator, std::uint64_t denominator) {
    if (denominator == 0) return "n/a";
    __extension__ using Wide = unsigned __int128;
    // One digit more decides the rounding.
    const Wide digits = Wide{numerator % denominator} * 10'000 / denominator;
    const auto thousandths = static_cast<std::uint64_t>((digits + 5) / 10);
    return format_text(
        "{}.{:03}", numerator / denominator + thousandths / 1000, thousandths % 1000);
}

std::string measurement_text(const Measurement& measurement) {
    if (const auto* scalar = std::get_if<Scalar>(&measurement.value))
        return value_text(scalar->value, measurement.unit);
    if (const auto* ratio = std::get_if<Ratio>(&measurement.value))
        return ratio_text(ratio->numerator, ratio->denominator);
    const auto& histogram = std::get<Histogram>(measurement.value);
    return "p50 " + value_text(histogram.p50(), measurement.unit) + ", p99 " +
           value_text(histogram.p99(), measurement.unit) + ", max " +
           value_text(histogram.max(), measurement.unit);
}

} // namespace promtact::gates
