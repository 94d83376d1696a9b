#include "base/schedule.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <string>
#include <vector>

#include "base/ascii.h"
#include "base/split.h"

namespace base {

namespace {

struct Field {
    const char* name;
    int first;
    int last;
    std::vector<std::string_view> names;  // of its values, from `first` on
};

const std::array<Field, 5>& fields() {
    static const std::array<Field, 5> kFields = {{
        {"minute", 0, 59, {}},
        {"hour", 0, 23, {}},
        {"day of the month", 1, 31, {}},
        {"month",
         1,
         12,
         {"jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"}},
        // 7 is Sunday, too.
        {"day of the week", 0, 7, {"sun", "mon", "tue", "wed", "thu", "fri", "sat"}},
    }};
    return kFields;
}

std::optional<int> number_in(std::string_view text) {
    if (text.starts_with('+')) text.remove_prefix(1);
    return parse_number<int>(text);
}

// A CronJob's parser ignores a range that follows a star.
bool is_star(std::string_view part) {
    const std::string_view low = part.substr(0, part.find_first_of("-/"));
    return low == "*" || low == "?";
}

std::optional<int> value_of(const Field& field, std::string_view text) {
    const auto name = std::find(field.names.begin(), field.names.end(), text);
    if (name != field.names.end())
        return field.first + static_cast<int>(name - field.names.begin());
    const auto value = number_in(text);
    return value && *value >= field.first && *value <= field.last ? value : std::nullopt;
}

// "*", "5", "1-5", each with "/step" or not.
std::optional<std::uint64_t> part_of(const Field& field, std::string_view text) {
    int step = 1;
    const auto slash = text.find('/');
    if (slash != text.npos) {
        // Steps beyond the range are all alike, and must not overflow.
        step = std::min(number_in(text.substr(slash + 1)).value_or(0), field.last + 1);
        if (step < 1) return std::nullopt;
        text = text.substr(0, slash);
    }
    int from = field.first, to = std::min(field.last, field.names.size() == 7 ? 6 : field.last);
    if (!is_star(text)) {
        const auto dash = text.find('-');
        const auto low = value_of(field, text.substr(0, dash));
        const auto high = dash == text.npos ? low : value_of(field, text.substr(dash + 1));
        if (!low || !high || *low > *high) return std::nullopt;
        from = *low;
        // "5/10" goes on to the end.
        if (dash != text.npos || slash == text.npos) to = *high;
    }
    std::uint64_t out = 0;
    for (int value = from; value <= to; value += step)
        out |= std::uint64_t{1} << value;
    return out;
}

Result<std::uint64_t> bits_of(const Field& field, std::string_view text, bool cron_job) {
    std::uint64_t out = 0;
    for (const std::string_view one : split(text, ',')) {
        if (cron_job && one.empty()) continue;
        const bool is_typo = !cron_job && is_star(one) && one.find('-') != one.npos;
        const auto part = is_typo ? std::nullopt : part_of(field, one);
        if (!part)
            return invalid_argument("\"" + std::string(text) + "\" is not a valid " + field.name);
        out |= *part;
    }
    return out;
}

std::string_view long_form(std::string_view text) {
    constexpr std::pair<std::string_view, std::string_view> kShort[] = {
        {"@yearly", "0 0 1 1 *"}, {"@annually", "0 0 1 1 *"}, {"@monthly", "0 0 1 * *"},
        {"@weekly", "0 0 * * 0"}, {"@daily", "0 0 * * *"},    {"@midnight", "0 0 * * *"},
        {"@hourly", "0 * * * *"}};
    for (const auto& [name, form] : kShort)
        if (text == name) return form;
    return text;
}

bool has(std::uint64_t bits, unsigned value) {
    return (bits >> value & 1) != 0;
}

}  // namespace

Result<Schedule> Schedule::parse(std::string_view text, Dialect dialect) {
    const std::string lower = to_lower(long_form(text));
    std::vector<std::string_view> words;
    const std::string_view all = lower;
    for (std::size_t at = 0; (at = all.find_first_not_of(" \t", at)) != all.npos;) {
        const auto end = std::min(all.find_first_of(" \t", at), all.size());
        words.push_back(all.substr(at, end - at));
        at = end;
    }
    if (words.size() != fields().size())
        return invalid_argument("\"" + std::string(text) +
                                "\" must have the five fields of a cron expression: minute, hour, "
                                "day of the month, month, day of the week");
    Schedule out;
    std::uint64_t* const bits[] = {&out.minutes_, &out.hours_, &out.days_, &out.months_,
                                   &out.weekdays_};
    const bool cron_job = dialect == Dialect::kCronJob;
    for (std::size_t i = 0; i < words.size(); ++i) {
        TRY(*bits[i], bits_of(fields()[i], words[i], cron_job));
    }
    if (has(out.weekdays_, 7)) {
        if (cron_job)
            return invalid_argument('"' + std::string(words[4]) +
                                    "\" is not a valid day of the week (0-6)");
        out.weekdays_ |= 1;
    }
    const auto is_any = [&](std::string_view word) {
        if (!cron_job) return word[0] == '*' || word[0] == '?';
        return std::ranges::any_of(split(word, ','), [](std::string_view part) {
            const auto slash = part.find('/');
            return is_star(part) && (slash == part.npos || number_in(part.substr(slash + 1)) == 1);
        });
    };
    out.any_day_ = is_any(words[2]);
    out.any_weekday_ = is_any(words[4]);
    return out;
}

bool Schedule::has_day(std::chrono::sys_days day) const {
    const std::chrono::year_month_day date(day);
    if (!has(months_, static_cast<unsigned>(date.month()))) return false;
    const bool of_month = has(days_, static_cast<unsigned>(date.day()));
    const bool of_week = has(weekdays_, std::chrono::weekday(day).c_encoding());
    return any_day_ || any_weekday_ ? of_month && of_week : of_month || of_week;
}

std::optional<Schedule::Time> Schedule::next(Time time) const {
    using namespace std::chrono;
    // Leap days come again after eight years at the most.
    constexpr int kDays = 366 * 9;
    const auto first = floor<minutes>(time) + minutes(1);
    const auto today = floor<days>(first);
    for (int i = 0; i < kDays; ++i) {
        const auto day = today + days(i);
        if (!has_day(day)) continue;
        const auto from = i == 0 ? first - today : minutes(0);
        for (auto at = duration_cast<minutes>(from); at < hours(24); at += minutes(1)) {
            const auto hour = static_cast<unsigned>(at / hours(1));
            if (!has(hours_, hour)) {
                at = hours(hour) + minutes(59);
                continue;
            }
            if (has(minutes_, static_cast<unsigned>(at.count() % 60))) return day + at;
        }
    }
    return std::nullopt;
}

std::optional<Schedule::Time> Schedule::next(Time time, const TimeZone& zone) const {
    constexpr std::chrono::hours kLongest{24 * 366 * 9};
    const Time end = time + kLongest;
    // From one change of the clock to the next it runs as UTC does.
    for (Time from = time; from < end;) {
        const auto span = zone.at(from);
        // What the clock shows at the very change may be a time of ours.
        const Time after = from == time ? time : from - std::chrono::seconds(1);
        const auto found = next(after + span.offset);
        if (!found) return std::nullopt;
        if (*found - span.offset < span.until) return *found - span.offset;
        from = span.until;
    }
    return std::nullopt;
}

}  // namespace base
