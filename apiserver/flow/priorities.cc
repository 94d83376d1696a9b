#include "apiserver/flow/priorities.h"

#include <algorithm>
#include <cmath>

#include "apiserver/flow/defaults.h"

namespace apiserver::flow {
namespace {

base::Histogram& wait_histogram(base::Labels labels, const char* executed) {
    labels.emplace(labels.begin(), "execute", executed);
    return base::metrics().histogram(
        "apiserver_flowcontrol_request_wait_duration_seconds",
        "Time that requests waited for seats in API Priority and Fairness, in seconds.",
        {0, 0.005, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 15, 30}, std::move(labels));
}

// The stored objects, and the defaults that are in force without being stored.
template <class Object>
std::vector<api::Ptr<Object>> in_force(CacheSet& caches, bool all_defaults,
                                       const std::vector<api::Ptr<Object>>& defaults) {
    const auto& resource = api::resource_of<Object>();
    std::vector<api::Ptr<Object>> out;
    if (caches.ready())
        for (const auto& [key, cached] : caches.of(resource).objects())
            out.push_back(api::as<Object>(cached->object()));
    const auto name_of = [](const api::Ptr<Object>& object) { return object->metadata().name(); };
    for (const auto& object : defaults)
        if ((all_defaults || is_mandatory(name_of(object))) &&
            std::ranges::find(out, name_of(object), name_of) == out.end())
            out.push_back(object);
    return out;
}

double shares_of(const v1::PriorityLevelConfigurationSpec& spec) {
    return std::max(0, spec.has_limited() ? spec.limited().nominalconcurrencyshares()
                                          : spec.exempt().nominalconcurrencyshares());
}

Seats::Limits limits_of(const v1::PriorityLevelConfigurationSpec& spec, double nominal,
                        std::int64_t total_seats) {
    const auto percent = [&](std::int32_t n) {
        return std::llround(nominal * std::max(n, 0) / 100);
    };
    const auto& limited = spec.limited();
    const auto& queuing = limited.limitresponse().queuing();
    const auto length = static_cast<std::size_t>(queuing.queuelengthlimit());
    return {.exempt = !spec.has_limited(),
            .nominal = std::llround(nominal),
            .lendable = percent(limited.lendablepercent()),
            .borrowable = limited.has_borrowinglimitpercent()
                              ? percent(limited.borrowinglimitpercent())
                              : total_seats,
            .per_flow = static_cast<std::size_t>(queuing.handsize()) * length,
            .per_level = static_cast<std::size_t>(queuing.queues()) * length};
}

// `share` is the level's fraction of all shares.
double cpu_weight(const Level& level, double share) {
    constexpr double kLeastShare = 0.001;
    // After an outage all Leases are renewed at the same moment, and none may wait for long.
    constexpr double kLeaseFactor = 10;
    if (level.is_exempt) return 1;
    const bool has_leases = level.name == "node-high" || level.name == "leader-election";
    return std::max(has_leases ? kLeaseFactor * share : share, kLeastShare);
}

}  // namespace

void RetryAfter::tick() {
    constexpr int kMaxSeconds = 32;
    constexpr int kBusy = 3;
    const int rejected = std::exchange(rejected_now_, 0);
    busy_seconds_ = rejected >= kBusy ? busy_seconds_ + 1 : 0;
    if (rejected == 0) seconds_ = std::max(seconds_ - 1, 1);
    if (busy_seconds_ < seconds_) return;
    busy_seconds_ = 0;
    seconds_ = std::min(2 * seconds_, kMaxSeconds);
}

SchemaMetrics::SchemaMetrics(const base::Labels& l)
    : labels(l),
      dispatched(base::metrics().counter("apiserver_flowcontrol_dispatched_requests_total",
                                         "Requests that API Priority and Fairness admitted.", l)),
      queued(base::metrics().gauge("apiserver_flowcontrol_current_inqueue_requests",
                                   "Requests that are waiting for seats.", l)),
      executing(base::metrics().gauge(
          "apiserver_flowcontrol_current_executing_requests",
          "Requests that hold seats. A watch holds one while it sends its initial events.", l)),
      seats(base::metrics().gauge("apiserver_flowcontrol_current_executing_seats",
                                  "Seats that requests hold.", l)),
      wait_of_executed(wait_histogram(l, "true")) {}

base::Counter& SchemaMetrics::rejected(std::string_view reason) {
    if (const auto it = rejected_.find(reason); it != rejected_.end()) return *it->second;
    base::Labels all = labels;
    all.emplace_back("reason", reason);
    auto& counter = base::metrics().counter(
        "apiserver_flowcontrol_rejected_requests_total",
        "Requests that API Priority and Fairness rejected. The reasons are queue-full, "
        "concurrency-limit, time-out, cancelled and memory.",
        std::move(all));
    rejected_.emplace(reason, &counter);
    return counter;
}

base::Histogram& SchemaMetrics::wait_of_rejected() {
    if (wait_of_rejected_ == nullptr) wait_of_rejected_ = &wait_histogram(labels, "false");
    return *wait_of_rejected_;
}

SchemaMetrics& Schema::metrics() {
    if (!metrics_)
        metrics_.emplace(base::Labels{{"flow_schema", name()}, {"priority_level", level_->name}});
    return *metrics_;
}

Priorities::Priorities(CacheSet& caches, base::Guarded<Seats>& seats, FairQueue& cpu,
                       std::int64_t total_seats)
    : caches_(caches), seats_(seats), cpu_(cpu), total_seats_(total_seats) {
    caches_.of(api::resource_of<v1::FlowSchema>()).subscribe(&schema_changes_);
    caches_.of(api::resource_of<v1::PriorityLevelConfiguration>()).subscribe(&level_changes_);
}

Priorities::~Priorities() {
    caches_.of(api::resource_of<v1::FlowSchema>()).unsubscribe(&schema_changes_);
    caches_.of(api::resource_of<v1::PriorityLevelConfiguration>()).unsubscribe(&level_changes_);
}

std::shared_ptr<Schema> Priorities::classify(const User& user, const RequestInfo& request) {
    if (const std::pair state(changes(), caches_.ready());
        std::exchange(built_for_, state) != state)
        rebuild();
    for (const auto& schema : schemas_)
        if (matches(schema->object(), user, request)) return schema;
    // An impersonated user may be in none of the groups of catch-all.
    const auto last = std::ranges::find(schemas_, "catch-all", &Schema::name);
    return last != schemas_.end() ? *last : schemas_.back();
}

void Priorities::set_levels(const std::vector<api::Ptr<v1::PriorityLevelConfiguration>>& objects) {
    double all_shares = 0;
    for (const auto& object : objects)
        all_shares += shares_of(object->spec());
    all_shares = std::max(all_shares, 1.0);
    const auto seats = seats_.lock();
    // A restored datastore may be at a lower revision.
    if (std::exchange(level_changes_.was_reset, false)) seats->may_configure(0);
    const bool is_newest = seats->may_configure(caches_.ready() ? caches_.revision() : 0);
    for (const auto& [name, level] : levels_)
        level->is_quiescing = true;
    for (const auto& object : objects) {
        const std::string& name = object->metadata().name();
        auto& level = levels_[name];
        if (!level) level = std::make_shared<Level>();
        level->name = name;
        level->uid = object->metadata().uid();
        level->is_quiescing = false;
        const double shares = shares_of(object->spec());
        const double nominal = std::ceil(static_cast<double>(total_seats_) * shares / all_shares);
        level->is_exempt = !object->spec().has_limited();
        level->seats = seats->level(name);
        if (is_newest || level->seats.use_count() == 1)
            level->seats->limits = limits_of(object->spec(), nominal, total_seats_);
        level->cpu = cpu_.root().child(name);
        level->cpu->set_weight(cpu_weight(*level, shares / all_shares));
        base::metrics()
            .gauge("apiserver_flowcontrol_nominal_limit_seats",
                   "Nominal seats of a priority level.", {{"priority_level", name}})
            .set(level->seats->limits.nominal);
    }
    std::erase_if(levels_, [](const auto& entry) {
        return entry.second->is_quiescing && entry.second->seats->flows.empty();
    });
    std::vector<Seats::LevelPtr> lenders;
    for (const auto& [name, level] : levels_)
        if (!level->is_quiescing) lenders.push_back(level->seats);
    if (is_newest) seats->set_levels(std::move(lenders));
}

void Priorities::rebuild() {
    const bool unconfigured =
        !caches_.ready() || caches_.of(api::resource_of<v1::FlowSchema>()).objects().empty();
    set_levels(in_force(caches_, unconfigured, default_levels()));
    schemas_.clear();
    for (auto& object : in_force(caches_, unconfigured, default_schemas())) {
        const auto level = levels_.find(object->spec().prioritylevelconfiguration().name());
        if (level != levels_.end() && !level->second->is_quiescing)
            schemas_.push_back(std::make_shared<Schema>(std::move(object), level->second));
    }
    // Only objects that were written past validation can leave nothing.
    if (schemas_.empty())
        schemas_.push_back(
            std::make_shared<Schema>(default_schemas().back(), levels_.at("catch-all")));
    std::ranges::sort(schemas_, {}, [](const auto& schema) {
        return std::pair(schema->object().spec().matchingprecedence(),
                         std::string_view(schema->name()));
    });
}

}  // namespace apiserver::flow
