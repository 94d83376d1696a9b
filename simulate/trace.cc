#include "simulate/trace.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string/trim.hpp>
#include <charconv>
#include <set>
#include <sstream>

#include "api/quantity.h"
#include "base/file.h"
#include "hollow/hollow_pods.h"
#include "simulate/field.h"

namespace simulate {
namespace {

using Cells = std::vector<std::string>;

// No valid value contains a comma or a quote.
Cells cells_of(const std::string& line) {
    Cells out;
    std::istringstream in(line + ',');
    for (std::string cell; std::getline(in, cell, ',');)
        out.push_back(boost::trim_copy_if(cell, boost::is_any_of(" \t\"")));
    return out;
}

base::Status check_columns(const Cells& columns) {
    const std::set<std::string> known{"at",  "duration", "name",         "pods",
                                      "cpu", "memory",   "priorityClass"};
    for (const auto& column : columns) {
        if (!known.contains(column) && column.find('/') == std::string::npos)
            return base::invalid_argument(
                fmt::format("unknown column \"{}\"; use {}, or an extended resource", column,
                            fmt::join(known, ", ")));
        if (std::ranges::count(columns, column) > 1)
            return base::invalid_argument("duplicate column " + column);
    }
    if (std::ranges::count(columns, "at") + std::ranges::count(columns, "duration") == 2) return {};
    return base::invalid_argument("the columns at and duration are required");
}

base::Status read_cell(const std::string& column, const std::string& cell, Arrival* out) {
    constexpr int kMaxPods = 100'000;
    if (column == "at" || column == "duration") {
        const bool is_seconds = !cell.empty() && cell.find_first_not_of("0123456789.") == cell.npos;
        auto& time = column == "at" ? out->at : out->duration;
        TRY(time, parse_scenario_time(column.c_str(), is_seconds ? cell + "s" : cell));
    } else if (cell.empty()) {
        return {};
    } else if (column == "name") {
        out->name = cell;
    } else if (column == "priorityClass") {
        out->priority_class = cell;
    } else if (column == "pods") {
        std::from_chars(cell.data(), cell.data() + cell.size(), out->pods);
        if (cell != std::to_string(std::clamp(out->pods, 1, kMaxPods)))
            return base::invalid_argument(
                fmt::format("pods: must be an integer from 1 to {}", kMaxPods));
    } else {
        if (const auto amount = api::Quantity::parse(cell); !amount)
            return amount.error().with_context(column);
        out->requests.emplace_back(column, cell);
    }
    return {};
}

base::Status read_row(const Cells& columns, const Cells& cells, Arrival* out) {
    if (cells.size() != columns.size())
        return base::invalid_argument(
            fmt::format("has {} values for {} columns", cells.size(), columns.size()));
    for (std::size_t i = 0; i < cells.size(); ++i)
        TRY_VOID(read_cell(columns[i], cells[i], out));
    return {};
}

}  // namespace

json::value Arrival::job() const {
    json::object amounts;
    for (const auto& [resource, amount] : requests)
        amounts[resource] = amount;
    const json::object container{{"name", "job"},
                                 {"image", "job"},
                                 {"resources", {{"requests", amounts}, {"limits", amounts}}}};
    json::object pod;
    pod["metadata"].emplace_object()["annotations"].emplace_object()[tools::kRunFor] =
        fmt::format("{}ms", duration.count());
    pod["spec"] = {{"restartPolicy", "Never"},
                   {"priorityClassName", priority_class},
                   {"containers", json::array(1, container)}};
    json::object out;
    out["metadata"].emplace_object()[name.empty() ? "generateName" : "name"] =
        name.empty() ? fmt::format("job-{}-", line) : name;
    out["spec"] = {{"parallelism", pods},
                   {"completions", pods},
                   {"ttlSecondsAfterFinished", 0},
                   {"template", std::move(pod)}};
    return out;
}

base::Result<std::vector<Arrival>> read_trace(const std::string& file) {
    TRY(const std::string text, base::read_file(file));
    std::istringstream in(text.starts_with("\xEF\xBB\xBF") ? text.substr(3) : text);
    std::vector<Arrival> out;
    Cells columns;
    std::string line;
    for (int number = 1; std::getline(in, line); ++number) {
        boost::trim(line);
        if (line.empty() || line.starts_with('#')) continue;
        const base::Status read =
            columns.empty() ? check_columns(columns = cells_of(line))
                            : read_row(columns, cells_of(line), &out.emplace_back(Arrival{number}));
        if (!read) return read.error().with_context(fmt::format("{}:{}", file, number));
    }
    if (out.empty()) return base::invalid_argument(file + ": has no jobs");
    std::ranges::stable_sort(out, {}, &Arrival::at);
    return out;
}

}  // namespace simulate
