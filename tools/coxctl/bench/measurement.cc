#include "tools/coxctl/bench/measurement.h"

#include <algorithm>
#include <utility>

namespace tools::bench {
namespace {

constexpr std::string_view kFailed = "failed";
// A quicker failure would improve the percentiles.
constexpr Nanos kCountedFailure = std::chrono::milliseconds(100);
constexpr int kMediansPerStall = 10;

void absorb(Series::Slot* into, const Series::Slot& other) {
    into->count += other.count;
    into->errors += other.errors;
    into->latencies.merge(other.latencies);
}

template <class Map>
typename Map::mapped_type& entry_of(Map& map, std::string_view key) {
    const auto found = map.find(key);
    return found != map.end() ? found->second : map[std::string(key)];
}

}  // namespace

void Series::double_interval() {
    std::vector<Slot> wider((slots_.size() + 1) / 2);
    for (std::size_t i = 0; i < slots_.size(); ++i)
        absorb(&wider[i / 2], slots_[i]);
    slots_ = std::move(wider);
    interval_ *= 2;
}

Series::Slot& Series::at(Nanos time) {
    CHECK(time >= Nanos(0));
    while (std::cmp_greater_equal(time / interval_, kMaxSlots))
        double_interval();
    const auto slot = std::size_t(time / interval_);
    if (slot >= slots_.size()) slots_.resize(slot + 1);
    return slots_[slot];
}

void Series::merge(Series other) {
    while (interval_ != other.interval_)
        (interval_ < other.interval_ ? *this : other).double_interval();
    slots_.resize(std::max(slots_.size(), other.slots_.size()));
    for (std::size_t i = 0; i < other.slots_.size(); ++i)
        absorb(&slots_[i], other.slots_[i]);
}

void Measurement::add(const Outcome& outcome, Nanos due, Nanos now) {
    if (due < Nanos(0)) {
        warmup_count += outcome.count;
        return;
    }
    Kind& kind = entry_of(kinds, outcome.kind);
    kind.latencies.add(now - due);
    kind.is_counted = outcome.count > 0;
    misses += int(outcome.is_miss);
    if (!kind.is_counted) return;
    count += outcome.count;
    seconds = std::max(seconds, to_seconds(now));
    series.at(now).count += outcome.count;
    series.at(due).latencies.add(now - due);
}

void Measurement::add_error(const base::Error& error, Nanos due, Nanos now) {
    if (now < Nanos(0)) return;
    Errors& alike = entry_of(errors, base::code_name(error.code));
    if (alike.count++ == 0) alike.example = error.message;
    seconds = std::max(seconds, to_seconds(now));
    ++series.at(now).errors;
    if (now - due < kCountedFailure) return;
    entry_of(kinds, kFailed).latencies.add(now - due);
    series.at(std::max(due, Nanos(0))).latencies.add(now - due);
}

void Measurement::merge(const Measurement& other) {
    count += other.count;
    warmup_count += other.warmup_count;
    misses += other.misses;
    seconds = std::max(seconds, other.seconds);
    for (const auto& [name, kind] : other.kinds) {
        kinds[name].latencies.merge(kind.latencies);
        kinds[name].is_counted = kind.is_counted;
    }
    for (const auto& [code, alike] : other.errors)
        errors[code] = {errors[code].count + alike.count, alike.example};
    series.merge(other.series);
    lateness.merge(other.lateness);
    client_cpu_share = std::max(client_cpu_share, other.client_cpu_share);
    is_cut_short = is_cut_short || other.is_cut_short;
    if (ending) ending = other.ending;
}

void Measurement::add_held_back() {
    const auto stall_of = [](const auto& entry) {
        const Nanos median = entry.second.latencies.percentile(50);
        return entry.first == kFailed ? Nanos(0) : kMediansPerStall * median;
    };
    // Without stalls, a client sends a request in each mean latency.
    double usual_seconds = 0;
    double usual_count = 0;
    for (const auto& entry : kinds) {
        const Nanos stall = stall_of(entry);
        for (const auto& [latency, alike] : entry.second.latencies.buckets()) {
            if (!entry.second.is_counted || latency > stall) break;
            usual_seconds += to_seconds(latency) * double(alike);
            usual_count += double(alike);
        }
    }
    if (usual_seconds <= 0) return;
    const auto interval =
        std::chrono::ceil<Nanos>(std::chrono::duration<double>(usual_seconds / usual_count));
    for (auto& entry : kinds)
        if (entry.second.is_counted)
            held_back += entry.second.latencies.add_held_back(stall_of(entry), interval);
}

Latencies Measurement::latencies() const {
    Latencies out;
    for (const auto& [name, kind] : kinds)
        if (kind.is_counted) out.merge(kind.latencies);
    return out;
}

std::int64_t Measurement::error_count() const {
    std::int64_t out = 0;
    for (const auto& [code, alike] : errors)
        out += alike.count;
    return out;
}

std::optional<double> Measurement::server_cpu_us() const {
    if (!server_cpu_seconds || count == 0) return std::nullopt;
    return *server_cpu_seconds * 1e6 / double(count + warmup_count);
}

}  // namespace tools::bench
