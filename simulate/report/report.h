#pragma once
// The forms of a report. Its "runs" are one result of run_scenario(), or two to compare, or the
// trials of its "check", or a run with the pools of its "size".

#include <string>
#include <string_view>

#include "base/counted.h"
#include "simulate/model/metrics.h"

namespace simulate {

// That of a check fits one screen, unless it `shows_all`.
std::string text_report(const json::object& report, bool shows_all = false);
// A summary in GitHub's dialect. Whatever comes from the input is in code spans.
std::string markdown_report(const json::object& report, bool shows_all);
std::string json_report(json::object report);
// A page that loads nothing else.
std::string html_report(const json::object& report);

// The runs in a file that json_report() wrote, in this release or an earlier one. Errors name the
// file. Blocking.
base::Result<json::array> read_runs(const std::string& file);

// A list in a part of a report; empty if it has none.
const json::array& rows_of(const json::value& part, std::string_view key);
// "1h2m3s", "0.5s".
std::string duration_text(double seconds);
using base::counted;
// Replaces the control characters, so that a terminal shows `text` as one line.
std::string printable(std::string text);

}  // namespace simulate
