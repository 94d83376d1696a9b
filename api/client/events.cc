#include "api/client/events.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/status.h"
#include "api/util.h"
#include "base/clock.h"
#include "base/log.h"
#include "api/client/batch.h"

namespace api {
namespace {

// By reason. Upstream sets an action only in the scheduler's Events.
constexpr std::pair<std::string_view, const char*> kActions[] = {
    {"Scheduled", "Binding"},
    {"FailedScheduling", "Scheduling"},
    {"BindingConditionsPending", "Scheduling"},
    {"Preempted", "Preempting"}};

// A message may quote any part of an object.
constexpr std::size_t kMaxMessageBytes = 4 << 10;

std::string cut_message(const std::string& message) {
    std::size_t end = kMaxMessageBytes;
    while (end > 0 && (message[end] & 0xC0) == 0x80)  // within a UTF-8 character
        --end;
    return message.substr(0, end) + "...";
}

}  // namespace

EventRecorder::EventRecorder(base::Loop& loop, std::shared_ptr<Client> client,
                             EventRecorderOptions options)
    : client_(std::move(client)), options_(std::move(options)), tasks_(loop) {}

EventRecorder::~EventRecorder() = default;

void EventRecorder::start() {
    tasks_.spawn("events of " + options_.component, run());
}

base::Awaitable<void> EventRecorder::stop() {
    stopped_ = true;
    queue_.clear();
    waiting_.clear();
    if (waiter_) std::exchange(waiter_, nullptr)(false);
    co_await tasks_.stop();
}

void EventRecorder::normal(const Message& about, std::string_view reason, std::string message,
                           const ResourceInfo* resource) {
    record(about, resource, "Normal", reason, std::move(message));
}

void EventRecorder::warning(const Message& about, std::string_view reason, std::string message,
                            const ResourceInfo* resource) {
    record(about, resource, "Warning", reason, std::move(message));
}

bool EventRecorder::admits(const std::string& uid) {
    constexpr double kBurst = 25;
    constexpr std::chrono::duration<double> kRefill{300};
    const auto now = base::steady_now();
    Budget* const known = budgets_.find(uid);
    if (known == nullptr) {
        budgets_.put(uid, {kBurst - 1, now}, 0);
        return true;
    }
    Budget& budget = *known;
    budget.left = std::min(kBurst, budget.left + (now - budget.at) / kRefill);
    budget.at = now;
    if (budget.left < 1) return false;
    budget.left -= 1;
    return true;
}

bool EventRecorder::combines(const std::string& subject, const std::string& message) {
    constexpr std::size_t kMaxDifferent = 9;
    constexpr std::chrono::minutes kForgetAfter{10};
    std::vector<std::size_t> hashes;
    if (auto* known = similar_.find(subject)) hashes = std::move(*known);
    const std::size_t hash = std::hash<std::string>()(message);
    if (std::ranges::find(hashes, hash) == hashes.end()) hashes.push_back(hash);
    const bool is_combined = hashes.size() > kMaxDifferent;
    if (is_combined) hashes.erase(hashes.begin());
    const std::size_t bytes = hashes.capacity() * sizeof hash;
    similar_.put(subject, std::move(hashes), bytes, kForgetAfter);
    return is_combined;
}

void EventRecorder::record(const Message& about, const ResourceInfo* resource,
                           std::string_view type, std::string_view reason, std::string message) {
    if (stopped_) return;
    const auto& m = meta_of(about);
    if (queue_.size() >= options_.max_queue || !admits(m.uid())) return;
    if (message.size() > kMaxMessageBytes) message = cut_message(message);
    const auto& info = resource != nullptr ? *resource : resource_of(about.GetDescriptor());
    const auto now = wall_now();
    std::string key = fmt::format("{}\n{}\n{}\n{}\n{}", m.uid(), info.kind, m.name(), type, reason);
    if (options_.combine_similar && combines(key, message))
        message.insert(0, "(combined from similar events): ");
    else
        (key += '\n') += message;
    const auto [place, is_new] = waiting_.try_emplace(std::move(key));
    auto& event = place->second;
    if (!is_new) {
        event->set_count(event->count() + 1);
        event->set_message(std::move(message));
        *event->mutable_lasttimestamp() = to_time(now);
        return;
    }
    event = std::make_shared<core::Event>();
    const std::string ns = m.namespace_().empty() ? "default" : m.namespace_();
    event->mutable_metadata()->set_namespace_(ns);
    event->mutable_metadata()->set_name(fmt::format(
        "{}.{:x}", m.name(),
        std::chrono::duration_cast<std::chrono::nanoseconds>(now.time_since_epoch()).count()));
    auto* object = event->mutable_involvedobject();
    object->set_kind(std::string(info.kind));
    object->set_apiversion(info.api_version());
    object->set_namespace_(m.namespace_());
    object->set_name(m.name());
    object->set_uid(m.uid());
    object->set_resourceversion(m.resourceversion());
    event->set_type(std::string(type));
    event->set_reason(std::string(reason));
    event->set_message(std::move(message));
    event->mutable_source()->set_component(options_.component);
    if (!options_.host.empty()) event->mutable_source()->set_host(options_.host);
    for (const auto& [its_reason, action] : kActions)
        if (its_reason == reason) event->set_action(action);
    event->set_reportingcomponent(options_.component);
    event->set_reportinginstance(options_.host);
    *event->mutable_firsttimestamp() = to_time(now);
    *event->mutable_lasttimestamp() = to_time(now);
    event->set_count(1);
    queue_.push_back(place);
    if (waiter_) std::exchange(waiter_, nullptr)(true);
}

base::Awaitable<void> EventRecorder::run() {
    while (!stopped_) {
        if (queue_.empty()) {
            auto wait = [this](base::UniqueFunction<void(bool)> resolve) {
                waiter_ = std::move(resolve);
            };
            co_await base::suspend<bool>(wait);
            continue;
        }
        // A backlog is written in parallel, or it would outlast its cause by minutes. Queued keys
        // are distinct, so no two writes concern the same Event.
        constexpr std::size_t kMaxParallel = 32;
        std::vector<base::Task<void>> batch;
        for (auto n = std::min(1 + queue_.size() / 8, kMaxParallel); n > 0; --n) {
            auto next = waiting_.extract(queue_.front());
            queue_.pop_front();
            batch.push_back(write(std::move(next.key()), std::move(next.mapped())));
        }
        const auto results = co_await run_all(std::move(batch));
        for (const auto& written : results)
            if (!written)
                LOG_DEBUG("events", "cannot record an event: {}", written.error().to_string());
    }
}

base::Task<void> EventRecorder::write(std::string key, std::shared_ptr<core::Event> event) {
    if (const Remembered* known = remembered_.find(key)) {
        auto next = copy(*event);
        next->mutable_metadata()->set_name(known->name);
        next->mutable_firsttimestamp()->set_seconds(known->first_seconds);
        next->set_count(known->count + event->count());
        auto counted = co_await client_->update<core::Event>(std::move(next));
        if (counted) {
            remember(key, **counted);
            co_return base::Status();
        }
        // Events expire; this one then begins again.
        if (!is_not_found(counted.error())) co_return counted.error();
    }
    CO_TRY_VOID(co_await client_->create_for_metadata(resource_of<core::Event>(), event));
    remember(key, *event);
    co_return base::Status();
}

void EventRecorder::remember(const std::string& key, const core::Event& event) {
    const std::string& name = event.metadata().name();
    remembered_.put(key, {name, event.firsttimestamp().seconds(), event.count()}, name.size());
}

}  // namespace api
