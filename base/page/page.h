#pragma once
// The HTML pages of reports. Meson makes each one a string literal of page.html, charts.js and the
// report's own script (`page_command` in base/meson.build). Pure.

#include <boost/algorithm/string/replace.hpp>
#include <string>
#include <string_view>

namespace base {

// Puts `json` into such a page, whose script has it as `report`.
inline std::string fill_page(std::string_view page, const std::string& json) {
    // Without a "<", no text can end the script element that holds the data.
    const std::string data = boost::replace_all_copy(json, "<", "\\u003c");
    return boost::replace_first_copy(std::string(page), "REPORT_JSON", data);
}

}  // namespace base
