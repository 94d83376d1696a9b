#include "simulate/input/trace.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <boost/algorithm/string/predicate.hpp>
#include <boost/algorithm/string/trim.hpp>
#include <cmath>
#include <set>
#include <sstream>
#include <utility>

#include "api/quantity.h"
#include "base/counted.h"
#include "base/text_file.h"
#include "simulate/hollow/hollow_pods.h"
#include "simulate/input/documents.h"
#include "simulate/input/field.h"
#include "simulate/input/input.h"

namespace simulate {
namespace {

using Cells = std::vector<std::string>;

const std::set<std::string> kValueNames{"at",   "duration", "end",    "name",
                                        "pods", "cpu",      "memory", "priorityClass"};
const std::map<std::string, double> kMillisIn{{"ns", 1e-6}, {"us", 1e-3}, {"ms", 1},   {"s", 1e3},
                                              {"m", 6e4},   {"h", 36e5},  {"d", 864e5}};
constexpr std::chrono::days kLongestTrace{366};

struct Column {
    std::size_t index = 0;
    std::string name;  // "": its cells must be empty
    std::string unit;
};

bool is_time(const std::string& name) {
    return name == "at" || name == "duration" || name == "end";
}

std::optional<double> plain_number(const std::string& cell) {
    static const RE2 kNumber(R"(((?:\d+\.?\d*|\.\d+)(?:[eE][-+]?\d{1,2})?))");
    double out = 0;
    return RE2::FullMatch(cell, kNumber, &out) ? std::optional(out) : std::nullopt;
}

base::Error ambiguous(const std::string& name, const std::string& cell) {
    return base::invalid_argument(
        fmt::format("{0}: the unit of {1} is ambiguous; set columns.{0}.unit", name, cell));
}

// Not an empty row, a comment or Excel's "sep=". A failed formula, such as #N/A, is no comment.
bool has_values(const std::string& line) {
    static const RE2 kSkipped(R"(^[\s",;]*$|^sep=|^[ "]*#)");
    static const RE2 kFailedFormula(R"(^[ "]*#[A-Z][A-Z/0]+[!?]?"?[,;\t])");
    return !RE2::PartialMatch(line, kSkipped) || RE2::PartialMatch(line, kFailedFormula);
}

// No value that is used contains a quote.
Cells cells_of(const std::string& line, char separator) {
    Cells out(1);
    bool is_quoted = false;
    for (const char c : line) {
        if (c == '"')
            is_quoted = !is_quoted;
        else if (c == separator && !is_quoted)
            out.emplace_back();
        else
            out.back() += c;
    }
    for (auto& cell : out)
        boost::trim(cell);
    return out;
}

base::Status read_header(const Cells& cells, const TraceColumns& mapping,
                         std::vector<Column>* out) {
    for (const auto& [name, column] : mapping) {
        if (std::ranges::count(cells, column.heading) != 1)
            return base::invalid_argument(
                fmt::format("columns.{}: expected one column \"{}\" among {}", name, column.heading,
                            fmt::join(cells, ", ")));
        const auto index = std::ranges::find(cells, column.heading) - cells.begin();
        out->push_back({static_cast<std::size_t>(index), name, column.unit});
    }
    const auto count = [&](const std::string& name) {
        return std::ranges::count(*out, name, &Column::name);
    };
    for (std::size_t i = 0; mapping.empty() && i < cells.size(); ++i) {
        std::string name = cells[i];
        for (const auto& known : kValueNames)
            if (boost::iequals(known, name)) name = known;
        out->push_back({i, name, is_time(name) ? "s" : name == "cpu" ? "cores" : ""});
        // Spreadsheets save empty columns, which have no name.
        if (name.empty()) continue;
        if (const auto known = check_trace_column(name, ""); !known)
            return base::invalid_argument(known.error().message + ", or set the step's columns");
        if (count(name) > 1) return base::invalid_argument("duplicate column " + name);
    }
    if (count("at") == 1 && count("duration") + count("end") == 1) return {};
    return base::invalid_argument("the columns at, and either duration or end, are required");
}

base::Result<base::Millis> read_time(const Column& column, const std::string& cell) {
    constexpr double kFarFuture = 1e15;
    if (const auto number = plain_number(cell)) {
        if (column.unit.empty()) return ambiguous(column.name, cell);
        return base::Millis(
            std::llround(std::min(*number * kMillisIn.at(column.unit), kFarFuture)));
    }
    if (const auto date = parse_calendar_time(cell))
        return std::chrono::floor<base::Millis>(date->time_since_epoch());
    return parse_scenario_time(column.name.c_str(), cell);
}

base::Result<std::string> read_amount(const Column& column, std::string cell, bool is_mapped) {
    // No container fits in fewer bytes, so such a number has another unit.
    constexpr double kLeastMemory = 1 << 20;
    if (const auto number = plain_number(cell); number > 0) {
        if (column.unit.empty() && (column.name == "cpu" || (column.name == "memory" &&
                                                             (is_mapped || number < kLeastMemory))))
            return ambiguous(column.name, cell);
        const bool is_suffix = column.unit != "cores" && column.unit != "bytes";
        cell = fmt::format("{:f}{}", *number, is_suffix ? column.unit : "");
    }
    auto out = api::canonical_quantity(cell);
    if (!out) return out.error().with_context(column.name);
    return out;
}

base::Status read_cell(const Column& column, const std::string& cell, bool is_mapped,
                       Arrival* out) {
    constexpr int kMaxPods = 100'000;
    if (is_time(column.name)) {
        auto& time = column.name == "at" ? out->at : out->duration;
        TRY(time, read_time(column, cell));
    } else if (cell.empty()) {
        return {};
    } else if (column.name.empty()) {
        return base::invalid_argument(fmt::format("the column of \"{}\" has no name", cell));
    } else if (column.name == "name") {
        out->name = cell;
    } else if (column.name == "priorityClass") {
        out->priority_class = cell;
    } else if (column.name == "pods") {
        static const RE2 kWhole(R"((\d+)(?:\.0{1,2})?)");
        if (!RE2::FullMatch(cell, kWhole, &out->pods) || out->pods < 1 || out->pods > kMaxPods)
            return base::invalid_argument(
                fmt::format("pods: must be an integer from 1 to {}", kMaxPods));
    } else {
        TRY(auto amount, read_amount(column, cell, is_mapped));
        out->requests.emplace_back(column.name, std::move(amount));
    }
    return {};
}

struct Layout {
    bool is_mapped = false;
    char separator = ',';
    std::size_t width = 0;
    std::vector<Column> columns;
};

base::Status read_row(const Layout& layout, const Cells& cells, Arrival* out) {
    if (cells.size() != layout.width)
        return base::invalid_argument(fmt::format("has {} for {}",
                                                  base::counted(cells.size(), "value"),
                                                  base::counted(layout.width, "column")));
    // Locales that separate with semicolons group digits with points.
    static const RE2 kGrouped(R"([1-9]\d{0,2}\.\d{3})");
    for (const Column& column : layout.columns) {
        const std::string& cell = cells[column.index];
        if (layout.separator == ';' && RE2::FullMatch(cell, kGrouped))
            return base::invalid_argument(
                cell + " is ambiguous; remove the thousands separator, or add a unit");
        TRY_VOID(read_cell(column, cell, layout.is_mapped, out));
    }
    if (std::ranges::count(layout.columns, "end", &Column::name) > 0) out->duration -= out->at;
    if (out->duration.count() >= 0 && out->duration <= kLongestTrace) return {};
    return base::invalid_argument("the job's duration must be from 0 to a year");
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
    out["metadata"].as_object()["annotations"].emplace_object()[kFromTrace] = "true";
    out["spec"] = {{"parallelism", pods},
                   {"completions", pods},

                   {"template", std::move(pod)}};
    return out;
}

base::Status check_trace_column(const std::string& name, const std::string& unit) {
    if (!kValueNames.contains(name) && name.find('/') == std::string::npos)
        return base::invalid_argument(
            fmt::format("unknown column \"{}\"; use {}, or an extended resource", name,
                        fmt::join(kValueNames, ", ")));
    const std::string units = is_time(name)      ? "ns|us|ms|s|m|h|d"
                              : name == "cpu"    ? "cores|m"
                              : name == "memory" ? "bytes|Ki|Mi|Gi|Ti|k|M|G|T"
                                                 : "";
    if (unit.empty() || RE2::FullMatch(unit, units)) return {};
    return base::invalid_argument(units.empty() ? "has no unit" : "the unit must be " + units);
}

base::Result<std::vector<Arrival>> read_trace(const std::string& file,
                                              const TraceColumns& columns) {
    TRY(std::string text, base::read_text(file));
    RE2::GlobalReplace(&text, "\r+\n|\r", "\n");
    std::istringstream in(text);
    std::vector<Arrival> out;
    Layout layout{.is_mapped = !columns.empty()};
    std::string line;
    for (int number = 1; std::getline(in, line); ++number) {
        if (!has_values(line)) continue;
        const bool is_header = layout.width == 0;
        if (const auto at = line.find_first_of(",;\t"); is_header && at != line.npos)
            layout.separator = line[at];
        const Cells cells = cells_of(line, layout.separator);
        if (is_header) layout.width = cells.size();
        const base::Status read = is_header
                                      ? read_header(cells, columns, &layout.columns)
                                      : read_row(layout, cells, &out.emplace_back(Arrival{number}));
        if (!read) return read.error().with_context(fmt::format("{}:{}", file, number));
    }
    if (out.empty()) return base::invalid_argument(file + ": has no jobs");
    std::ranges::stable_sort(out, {}, &Arrival::at);
    const base::Millis origin = layout.is_mapped ? out.front().at : base::Millis(0);
    for (Arrival& arrival : out)
        arrival.at -= origin;
    if (out.back().at <= kLongestTrace) return out;
    return base::invalid_argument(
        fmt::format("{}:{}: at: is more than a year after the start", file, out.back().line));
}

}  // namespace simulate
