#include "simulate/report/report.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <cmath>

#include "api/codec/json.h"
#include "base/file.h"
#include "base/page/page.h"

namespace simulate {
namespace {

constexpr int kReportVersion = 1;
constexpr std::string_view kPage =
#include "simulate/report_page.inc"
    ;

}  // namespace

std::string json_report(json::object report) {
    json::object titles;
    json::object better;
    for (const Metric& metric : kMetrics) {
        titles[metric.name] = metric.title;
        better[metric.name] = static_cast<int>(metric.better);
    }
    report.insert({{"version", kReportVersion}, {"metrics", titles}, {"better", better}});
    return api::json_text(json::value(std::move(report))) + '\n';
}

std::string html_report(const json::object& report) {
    return base::fill_page(kPage, json_report(report));
}

base::Result<json::array> read_runs(const std::string& file) {
    TRY(const std::string text, base::read_file(file));
    const auto invalid = [&] {
        return base::invalid_argument(file + " is not a report of coxswain simulate -o json");
    };
    const auto report = api::parse_json(text);
    try {
        if (!report || report->at("version") != kReportVersion) return invalid();
        // Boost.JSON throws at the first field that is missing or has another type.
        text_report(report->as_object());
        return report->at("runs").as_array();
    } catch (const std::exception&) {
        return invalid();
    }
}

const json::array& rows_of(const json::value& part, std::string_view key) {
    static const json::array kNone;
    const auto* rows = part.as_object().if_contains(key);
    return rows == nullptr ? kNone : rows->as_array();
}

std::string duration_text(double seconds) {
    if (seconds < 10) return fmt::format("{}s", std::round(seconds * 10) / 10);
    const auto whole = std::llround(seconds);
    std::string out;
    for (const auto& [amount, unit] : {std::pair(whole / 3600, 'h'),
                                       std::pair(whole / 60 % 60, 'm'), std::pair(whole % 60, 's')})
        if (amount > 0) out += fmt::format("{}{}", amount, unit);
    return out;
}

std::string printable(std::string text) {
    static const RE2 kControl(R"(\p{Cc})");
    RE2::GlobalReplace(&text, kControl, "?");
    return text;
}

}  // namespace simulate
