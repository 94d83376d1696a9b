#include "kvstore/core/auto_compactor.h"

#include <algorithm>

#include "base/ascii.h"
#include "base/duration.h"

namespace kvstore {

namespace {

constexpr std::int64_t kHourMs = std::int64_t{3600} * 1000;
constexpr std::int64_t kRevisionCheckMs = std::int64_t{300} * 1000;
constexpr std::int64_t kSamplesARetention = 10;

std::optional<std::int64_t> number(std::string_view text) {
    const auto out = base::parse_number<std::int64_t>(text);
    return out && *out >= 0 ? out : std::nullopt;
}

std::optional<std::int64_t> duration_ms(std::string_view text) {
    const auto nanos = base::parse_go_duration(text);
    if (!nanos || *nanos < 0) return std::nullopt;
    return std::chrono::ceil<base::Millis>(std::chrono::nanoseconds(*nanos)).count();
}

}  // namespace

base::Result<AutoCompactor::Options> AutoCompactor::parse(const std::string& mode,
                                                          const std::string& retention) {
    Options out;
    if (mode != "periodic" && mode != "revision")
        return base::invalid_argument("--auto-compaction-mode: \"" + mode +
                                      "\" must be periodic or revision");
    if (retention.empty() || retention == "0") return out;
    const auto plain = number(retention);
    const bool periodic = mode == "periodic";
    std::optional<std::int64_t> value = plain;
    if (periodic) value = plain ? duration_ms(retention + "h") : duration_ms(retention);
    if (!value)
        return base::invalid_argument(
            "--auto-compaction-retention: \"" + retention +
            (periodic ? "\" must be a number of hours or a duration such as 30m"
                      : "\" must be a number of revisions"));
    if (*value == 0) return out;
    out.mode = periodic ? Mode::kPeriodic : Mode::kRevision;
    out.retention = *value;
    return out;
}

void AutoCompactor::reset() {
    samples_.clear();
    checked_ms_.reset();
    done_ = 0;
}

std::optional<std::int64_t> AutoCompactor::tick(std::int64_t now_ms, std::int64_t revision) {
    std::optional<std::int64_t> target;
    if (options_.mode == Mode::kOff) return target;
    if (options_.mode == Mode::kPeriodic) {
        target = periodic(now_ms, revision);
    } else {
        if (!checked_ms_) checked_ms_ = now_ms;
        if (now_ms - *checked_ms_ < kRevisionCheckMs) return std::nullopt;
        checked_ms_ = now_ms;
        target = revision - options_.retention;
    }
    if (!target || *target <= std::max<std::int64_t>(done_, 1)) return std::nullopt;
    done_ = *target;
    return target;
}

std::optional<std::int64_t> AutoCompactor::periodic(std::int64_t now_ms, std::int64_t revision) {
    const std::int64_t pause = std::max<std::int64_t>(options_.retention / kSamplesARetention, 1);
    if (samples_.empty() || now_ms - samples_.back().first >= pause)
        samples_.emplace_back(now_ms, revision);
    // The newest sample that is a whole retention old stays in front.
    while (samples_.size() > 1 && now_ms - samples_[1].first >= options_.retention)
        samples_.pop_front();
    if (now_ms - samples_.front().first < options_.retention) return std::nullopt;
    if (checked_ms_ && now_ms - *checked_ms_ < std::min(options_.retention, kHourMs))
        return std::nullopt;
    checked_ms_ = now_ms;
    return samples_.front().second;
}

}  // namespace kvstore
