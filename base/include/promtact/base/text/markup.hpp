// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the HTML reports share: escaping, the page shell and the parts of an SVG chart. Parameters
// named `text` and `title` are plain text; those named `html` and `svg` are inserted as they are.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace promtact::markup {

/// Plain text as the content of an HTML or XML element, or of a quoted attribute.
inline std::string escaped(std::string_view text) {
    constexpr std::string_view special = "&<>\"'";
    constexpr std::string_view entities[] = {"&amp;", "&lt;", "&gt;", "&quot;", "&#39;"};
    std::string out;
    for (const char c : text) {
        if (const std::size_t at = special.find(c); at != std::string_view::npos) {
            out += entities[at];
        } else {
            out += c;
        }
    }
    return out;
}

/// One element, with a class attribute unless `classes` is empty.
std::string element(std::string_view tag, std::string_view text, std::string_view classes = {});

/// A whole page headed by `title`. It may run no script and load nothing. The common style sheet
/// has the classes verdict, good, bad, undecided, grey, note and scroll; `css` follows it.
std::string page(std::string_view title, std::string_view css, std::string_view html);

/// A chart is this wide, and its title ends above y = 30.
inline constexpr std::int64_t chart_width = 760;

/// An <svg> element that needs no style sheet, so it can also be a file of its own.
std::string chart(std::string_view title, std::int64_t height, std::string_view svg);

/// `chart_svg` in a box that scrolls on a narrow screen. Empty if `chart_svg` is.
std::string figure(std::string_view chart_svg);

/// anchor: "start", "middle" or "end". colour: empty for black
std::string label(
    std::int64_t x, std::int64_t y, std::string_view anchor, std::string_view text,
    std::string_view colour = {});

/// A straight line, 1 unit wide.
std::string
line(std::int64_t x1, std::int64_t y1, std::int64_t x2, std::int64_t y2, std::string_view colour);

/// A filled rectangle.
std::string
box(std::int64_t x, std::int64_t y, std::int64_t width, std::int64_t height,
    std::string_view colour);

} // namespace promtact::markup
