#include "simulate/trace.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <boost/algorithm/string/predicate.hpp>
#include <boost/algorithm/string/trim.hpp>
#include <set>
#include <sstream>
#include <utility>

#include "api/quantity.h"
#include "base/file.h"
#include "hollow/hollow_pods.h"
#include "simulate/field.h"

namespace simulate {
namespace {

using Cells = std::vector<std::string>;

// Without a byte order mark, and with "\n" for each line break. All valid values are ASCII.
std::string plain_text(std::string text) {
    if (text.starts_with("\xEF\xBB\xBF")) text.erase(0, 3);
    if (const bool little = text.starts_with("\xFF\xFE"); little || text.starts_with("\xFE\xFF")) {
        const std::string utf16 = std::exchange(text, {});
        for (std::size_t i = 2; i + 1 < utf16.size(); i += 2)
            text += utf16[little ? i + 1 : i] == 0 ? utf16[little ? i : i + 1] : '?';
    }
    RE2::GlobalReplace(&text, "\r+\n|\r", "\n");
    return text;
}

// Not an empty row, a comment or Excel's "sep=". A failed formula, such as #N/A, is no comment.
bool has_values(const std::string& line) {
    static const RE2 kSkipped(R"(^[\s",;]*$|^sep=|^[ "]*#)");
    static const RE2 kFailedFormula(R"(^[ "]*#[A-Z][A-Z/0]+[!?]?"?[,;\t])");
    return !RE2::PartialMatch(line, kSkipped) || RE2::PartialMatch(line, kFailedFormula);
}

// No valid value contains a separator or a quote.
Cells cells_of(const std::string& line, char separator) {
    Cells out;
    std::istringstream in(line + separator);
    for (std::string cell; std::getline(in, cell, separator);)
        out.push_back(boost::trim_copy_if(cell, boost::is_any_of(" \t\"")));
    return out;
}

// Spreadsheets save empty columns, which have no name.
base::Status read_header(const Cells& cells, Cells* columns) {
    const std::set<std::string> known{"at",  "duration", "name",         "pods",
                                      "cpu", "memory",   "priorityClass"};
    for (const auto& cell : cells) {
        std::string& column = columns->emplace_back(cell);
        if (column.empty()) continue;
        for (const auto& name : known)
            if (boost::iequals(name, cell)) column = name;
        if (!known.contains(column) && column.find('/') == std::string::npos)
            return base::invalid_argument(
                fmt::format("unknown column \"{}\"; use {}, or an extended resource", column,
                            fmt::join(known, ", ")));
        if (std::ranges::count(*columns, column) > 1)
            return base::invalid_argument("duplicate column " + column);
    }
    if (std::ranges::count(*columns, "at") + std::ranges::count(*columns, "duration") == 2)
        return {};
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
    } else if (column.empty()) {
        return base::invalid_argument(fmt::format("the column of \"{}\" has no name", cell));
    } else if (column == "name") {
        out->name = cell;
    } else if (column == "priorityClass") {
        out->priority_class = cell;
    } else if (column == "pods") {
        static const RE2 kWhole(R"((\d+)(?:\.0{1,2})?)");
        if (!RE2::FullMatch(cell, kWhole, &out->pods) || out->pods < 1 || out->pods > kMaxPods)
            return base::invalid_argument(
                fmt::format("pods: must be an integer from 1 to {}", kMaxPods));
    } else {
        if (const auto amount = api::Quantity::parse(cell); !amount)
            return amount.error().with_context(column);
        out->requests.emplace_back(column, cell);
    }
    return {};
}

base::Status read_row(const Cells& columns, const Cells& cells, char separator, Arrival* out) {
    // Locales that separate with semicolons group digits with points.
    static const RE2 kGrouped(R"([1-9]\d{0,2}\.\d{3})");
    for (const auto& cell : cells)
        if (separator == ';' && RE2::FullMatch(cell, kGrouped))
            return base::invalid_argument(
                cell + " is ambiguous; remove the thousands separator, or add a unit");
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
    std::istringstream in(plain_text(text));
    std::vector<Arrival> out;
    Cells columns;
    char separator = ',';
    std::string line;
    for (int number = 1; std::getline(in, line); ++number) {
        if (!has_values(line)) continue;
        if (const auto at = line.find_first_of(",;\t"); columns.empty() && at != line.npos)
            separator = line[at];
        const Cells cells = cells_of(line, separator);
        const base::Status read = columns.empty() ? read_header(cells, &columns)
                                                  : read_row(columns, cells, separator,
                                                             &out.emplace_back(Arrival{number}));
        if (!read) return read.error().with_context(fmt::format("{}:{}", file, number));
    }
    if (out.empty()) return base::invalid_argument(file + ": has no jobs");
    std::ranges::stable_sort(out, {}, &Arrival::at);
    return out;
}

}  // namespace simulate
