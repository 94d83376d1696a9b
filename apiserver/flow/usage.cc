#include "apiserver/flow/usage.h"

#include <algorithm>
#include <utility>

namespace apiserver::flow {
namespace {

constexpr std::string_view kOtherUsers = "other";

std::size_t usage_bytes(const std::string& key) {
    constexpr std::size_t kNodeBytes = 96;
    return kNodeBytes + sizeof(Usage) + 2 * key.size();
}

}  // namespace

void Amounts::add(const Amounts& other, double factor) {
    cpu_seconds += other.cpu_seconds * factor;
    requests += other.requests * factor;
    bytes += other.bytes * factor;
    rejected += other.rejected * factor;
}

UsagePtr Ledger::find(std::string_view user, std::string_view verb, std::string_view resource) {
    if (user.starts_with("system:node:")) user = "system:node:*";
    std::string key;
    key.reserve(verb.size() + resource.size() + user.size() + 2);
    key.append(verb).append(" ").append(resource).append(" ").append(user);
    if (const auto known = usages_.find(key); known != usages_.end()) return known->second;
    if (bytes_ + usage_bytes(key) > kMaxBytes && user != kOtherUsers)
        return find(kOtherUsers, verb, resource);
    bytes_ += usage_bytes(key);
    auto usage = std::make_shared<Usage>();
    usage->user = user;
    usage->verb = verb;
    usage->resource = resource;
    usages_.emplace(std::move(key), usage);
    return usage;
}

void Ledger::rotate(double seconds) {
    previous_seconds_ = seconds;
    std::erase_if(usages_, [this](const auto& entry) {
        Usage& usage = *entry.second;
        usage.previous = std::exchange(usage.current, {});
        const bool is_idle = entry.second.use_count() == 1 && usage.previous.cpu_seconds == 0 &&
                             usage.previous.requests == 0;
        if (is_idle) bytes_ -= usage_bytes(entry.first);
        return is_idle;
    });
}

std::vector<Load> Ledger::report(double seconds,
                                 const std::unordered_map<const Usage*, Holdings>& holdings) const {
    const double factor = 1 / std::max(previous_seconds_ + seconds, 0.1);
    std::vector<Load> out;
    for (const auto& [key, usage] : usages_) {
        Load load{usage->user, usage->verb, usage->resource, usage->level, {}, {}};
        load.per_second.add(usage->previous, factor);
        load.per_second.add(usage->current, factor);
        if (const auto it = holdings.find(usage.get()); it != holdings.end())
            load.holdings = it->second;
        out.push_back(std::move(load));
    }
    return out;
}

}  // namespace apiserver::flow
