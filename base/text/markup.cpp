// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <promtact/base/text/markup.hpp>

namespace promtact::markup {
namespace {

constexpr std::string_view page_head = R"(<!doctype html>
<html lang="en"><head><meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<style>
body { font: 15px/1.5 system-ui, sans-serif; color: #1c2330; background: #fff;
       max-width: 1100px; margin: 24px auto; padding: 0 16px; overflow-wrap: break-word }
h1 { font-size: 24px; margin: 0 0 12px }
h2 { font-size: 18px; margin: 28px 0 6px }
p { margin: 4px 0 }
.verdict { border-left: 6px solid; background: #f6f7f9; padding: 8px 16px }
.verdict strong { font-size: 20px }
.verdict p { color: #1c2330 }
.good { color: #1b7a3d } .bad { color: #c62828 } .undecided { color: #946200 }
.grey, .note { color: #566070 } .note { font-size: 13px }
.scroll, figure, pre { overflow-x: auto; margin: 8px 0 }
figure svg { width: 100%; min-width: 760px }
pre { background: #f6f7f9; padding: 8px; font-size: 12px }
table { border-collapse: collapse; font-size: 14px; font-variant-numeric: tabular-nums }
th, td { text-align: left; vertical-align: top; padding: 3px 24px 3px 0;
         border-bottom: 1px solid #e2e5ea }
summary { cursor: pointer }
)";

std::string attribute(std::string_view name, std::string_view text) {
    return text.empty() ? "" : " " + std::string(name) + "=\"" + escaped(text) + "\"";
}

std::string attribute(std::string_view name, std::int64_t value) {
    return attribute(name, std::to_string(value));
}

} // namespace

std::string element(std::string_view tag, std::string_view text, std::string_view classes) {
    const std::string name(tag);
    return "<" + name + attribute("class", classes) + ">" + escaped(text) + "</" + name + ">";
}

std::string page(std::string_view title, std::string_view css, std::string_view html) {
    return std::string(page_head).append(css) + "</style>\n" + element("title", title) +
           "</head>\n<body>" + element("h1", title).append(html) + "</body></html>\n";
}

std::string chart(std::string_view title, std::int64_t height, std::string_view svg) {
    return R"(<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 )" +
           std::to_string(chart_width) + " " + std::to_string(height) +
           "\" role=\"img\" font-family=\"sans-serif\" font-size=\"11\">\n" +
           element("title", title) + "\n<rect width=\"100%\" height=\"100%\" fill=\"#ffffff\"/>\n" +
           R"(<text x="50" y="20" font-size="14">)" + escaped(title) + "</text>\n" +
           std::string(svg) + "</svg>\n";
}

std::string figure(std::string_view chart_svg) {
    return chart_svg.empty() ? "" : "<figure>" + std::string(chart_svg) + "</figure>\n";
}

std::string label(
    std::int64_t x, std::int64_t y, std::string_view anchor, std::string_view text,
    std::string_view colour) {
    return "<text" + attribute("x", x) + attribute("y", y) + attribute("text-anchor", anchor) +
           attribute("fill", colour) + ">" + escaped(text) + "</text>\n";
}

std::string
line(std::int64_t x1, std::int64_t y1, std::int64_t x2, std::int64_t y2, std::string_view colour) {
    return "<line" + attribute("x1", x1) + attribute("y1", y1) + attribute("x2", x2) +
           attribute("y2", y2) + attribute("stroke", colour) + "/>\n";
}

std::string
box(std::int64_t x, std::int64_t y, std::int64_t width, std::int64_t height,
    std::string_view colour) {
    return "<rect" + attribute("x", x) + attribute("y", y) + attribute("width", width) +
           attribute("height", height) + attribute("fill", colour) + "/>\n";
}

} // namespace promtact::markup
