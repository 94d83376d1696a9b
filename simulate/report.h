#pragma once
// The three forms of a report. `runs` holds one result of run_scenario(), or two to compare.

#include <string>
#include <string_view>

#include "simulate/metrics.h"

namespace simulate {

std::string text_report(const json::array& runs);
std::string json_report(const json::array& runs);
// A page that loads nothing else.
std::string html_report(const json::array& runs);

// The runs in a file that json_report() wrote. Errors name the file. Blocking.
base::Result<json::array> read_runs(const std::string& file);

// "1h2m3s", "0.5s".
std::string duration_text(double seconds);
// Replaces the control characters, so that a terminal shows `text` as one line.
std::string printable(std::string text);

}  // namespace simulate
