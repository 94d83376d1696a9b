#include "tools/coxctl/bench/workload.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <boost/algorithm/string/split.hpp>
#include <cmath>

#include "base/ascii.h"

namespace tools::bench {
namespace {

using enum Operation;

// In the order of Operation.
constexpr std::array<std::string_view, 12> kMixable = {"get",   "put",   "insert", "create",
                                                       "cas",   "rmw",   "range",  "delete",
                                                       "lease", "watch", "queue",  "lock"};

// Rejection-inversion (Hörmann and Derflinger, 1996), which needs no table.
std::int64_t choose_by_zipf(std::int64_t count, base::Random& random) {
    constexpr double kExponent = 0.99;
    const auto integral = [](double x) { return std::pow(x, 1 - kExponent); };
    const double low = integral(1.5) - (1 - kExponent);
    const double high = integral(double(count) + 0.5);
    for (;;) {
        const double area = low + ((high - low) * std::ldexp(double(random.next() >> 11U), -53));
        const double rank =
            std::clamp(std::round(std::pow(area, 1 / (1 - kExponent))), 1.0, double(count));
        if (area >= integral(rank + 0.5) - ((1 - kExponent) * std::pow(rank, -kExponent)))
            return std::int64_t(rank) - 1;
    }
}

Mix only(Operation operation) {
    return Mix({{operation, 1}});
}

// YCSB's core workloads, whose records have ten fields of 100 bytes.
Workload ycsb(char letter, Mix mix, Distribution distribution = Distribution::kZipf) {
    return {.name = fmt::format("ycsb-{}", letter),
            .mix = std::move(mix),
            .distribution = distribution,
            .value_bytes = 1000};
}

std::vector<Workload> presets() {
    return {
        {.name = "put", .mix = only(kInsert), .has_warmup = false},
        {.name = "get", .mix = only(kGet), .keys = 0, .has_warmup = false},
        {.name = "watch",
         .mix = only(kInsert),
         .watchers = 48,
         .counts_events = true,
         .has_warmup = false},
        ycsb('a', Mix({{kGet, 50}, {kPut, 50}})),
        ycsb('b', Mix({{kGet, 95}, {kPut, 5}})),
        ycsb('c', only(kGet)),
        ycsb('d', Mix({{kGet, 95}, {kInsert, 5}}), Distribution::kLatest),
        ycsb('e', Mix({{kRange, 95}, {kInsert, 5}})),
        ycsb('f', Mix({{kGet, 50}, {kReadModifyWrite, 50}})),
        {.name = "queue", .mix = only(kQueue), .keys = 1000},
        {.name = "locks", .mix = only(kLock), .keys = 1000},
        {.name = "kubernetes",
         .mix = Mix({{kCas, 60}, {kCreate, 10}, {kDelete, 10}, {kGet, 19}, {kRange, 1}}),
         .value_bytes = 2000,
         .watchers = 3},
        {.name = "api-get", .mix = only(kGet), .is_kubernetes = true, .keys = 1000},
        {.name = "api-list", .mix = only(kRange), .is_kubernetes = true, .keys = 1000},
        {.name = "api-create", .mix = only(kCreate), .is_kubernetes = true},
        {.name = "api-watch",
         .mix = only(kCreate),
         .is_kubernetes = true,
         .watchers = 48,
         .counts_events = true},
        {.name = "pods",
         .mix = only(kRollout),
         .is_kubernetes = true,
         .batch = 10,
         .has_warmup = false},
    };
}

}  // namespace

std::string_view name_of(Operation operation) {
    return operation == kRollout ? "rollout" : kMixable.at(std::size_t(operation));
}

std::string_view name_of(Distribution distribution) {
    return std::array{"uniform", "zipf", "latest"}.at(std::size_t(distribution));
}

Mix::Mix(std::vector<std::pair<Operation, std::uint32_t>> weights) : weights_(std::move(weights)) {
    std::erase_if(weights_, [](const auto& entry) { return entry.second == 0; });
    for (const auto& [operation, weight] : weights_)
        total_ += weight;
}

base::Result<Mix> Mix::parse(std::string_view text) {
    std::vector<std::string> parts;
    boost::split(parts, text, [](char c) { return c == ','; });
    std::vector<std::pair<Operation, std::uint32_t>> weights;
    for (const std::string_view part : parts) {
        const std::string_view name = part.substr(0, part.find('='));
        const auto* known = std::ranges::find(kMixable, name);
        if (known == kMixable.end())
            return base::invalid_argument(fmt::format("unknown operation {:?}; expected one of {}",
                                                      name, fmt::join(kMixable, ", ")));
        const auto operation = Operation(known - kMixable.begin());
        if (std::ranges::count(weights, operation, &decltype(weights)::value_type::first) > 0)
            return base::invalid_argument(fmt::format("{} is given twice", name));
        const std::string_view digits = part.substr(std::min(name.size() + 1, part.size()));
        const auto weight = base::parse_number<std::uint32_t>(digits);
        if (!weight)
            return base::invalid_argument(
                fmt::format("{:?} needs a whole number as its weight, as in {}=90", part, name));
        weights.emplace_back(operation, *weight);
    }
    Mix out(std::move(weights));
    if (out.total_ == 0) return base::invalid_argument("all weights are 0");
    return out;
}

Operation Mix::choose(base::Random& random) const {
    std::uint64_t left = random.below(total_);
    auto entry = weights_.begin();
    for (; left >= entry->second; ++entry)
        left -= entry->second;
    return entry->first;
}

bool Mix::has(Operation operation) const {
    return std::ranges::count(weights_, operation, &decltype(weights_)::value_type::first) > 0;
}

std::string Mix::to_string() const {
    std::string out;
    for (const auto& [operation, weight] : weights_)
        out += fmt::format("{}{}={}", out.empty() ? "" : ",", name_of(operation), weight);
    return out;
}

std::int64_t choose_rank(Distribution distribution, std::int64_t count, base::Random& random) {
    CHECK(count > 0);
    if (distribution == Distribution::kUniform) return std::int64_t(random.below(count));
    return choose_by_zipf(count, random);
}

std::vector<std::string> Workload::names() {
    std::vector<std::string> out;
    for (const Workload& preset : presets())
        out.push_back(preset.name);
    out.emplace_back("api");
    return out;
}

std::vector<Workload> Workload::named(std::string_view name) {
    auto out = presets();
    std::erase_if(out, [name](const Workload& preset) {
        return name == "api" ? !preset.name.starts_with("api-") : preset.name != name;
    });
    return out;
}

bool Workload::needs_keys() const {
    return std::ranges::any_of(
        std::array{kGet, kPut, kCas, kReadModifyWrite, kRange, kDelete, kWatch},
        [this](Operation operation) { return mix.has(operation); });
}

std::int64_t batch_of(const Workload& workload, std::int64_t number) {
    if (workload.operations == 0) return workload.batch;
    return std::clamp<std::int64_t>(workload.operations - (number * workload.batch), 1,
                                    workload.batch);
}

}  // namespace tools::bench
