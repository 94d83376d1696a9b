#include "api/client/informer.h"

#include <algorithm>

#include "api/release.h"
#include "api/status.h"
#include "base/abandon.h"
#include "base/activity.h"
#include "base/clock.h"
#include "base/conditions.h"
#include "base/log.h"
#include "base/quarantine.h"
#include "api/client/object_cache.h"
#include "api/client/write_barrier.h"

namespace api {
namespace {

bool is_same_version(const ObjectPtr& cached, const Message& object) {
    const auto& m = meta_of(object);
    return cached != nullptr && !m.resourceversion().empty() &&
           meta_of(*cached).resourceversion() == m.resourceversion() &&
           meta_of(*cached).uid() == m.uid();
}

// An object is serialized after one to two such periods without use.
constexpr base::Millis kPackPeriod{2000};

std::string informer_key(const ResourceInfo& resource) {
    return resource.api_version() + "/" + std::string(resource.plural);
}

// Whether a watch that failed so can continue from its last resourceVersion. As in client-go's
// reflector, that holds for a lost connection and for 429; any other error needs a new list.
bool can_resume_after(const base::Error& error) {
    if (error.code == base::Code::kResourceExhausted) return true;
    const bool from_server = dynamic_cast<const StatusDetail*>(error.detail.get()) != nullptr;
    return !from_server &&
           (error.code == base::Code::kUnavailable || error.code == base::Code::kDeadlineExceeded);
}

// If that is quarantined, the object stays in the cache, so that no controller takes it for
// deleted. Without a controller, it stands for the transform and for all handlers.
base::Activity handling_of(const ResourceInfo& resource, const meta::ObjectMeta& m,
                           std::string_view controller = "") {
    return base::Activity(controller, controller.empty() ? "" : ": ", "handling a change of ",
                          resource.kind, " ", m.namespace_(), m.namespace_().empty() ? "" : "/",
                          m.name());
}

bool is_hidden_from_all(const ResourceInfo& resource, const meta::ObjectMeta& m) {
    const base::Activity activity = handling_of(resource, m);
    return base::is_quarantined();
}

}  // namespace

bool same_labels(const Message& a, const Message& b) {
    const auto& x = meta_of(a).labels();
    const auto& y = meta_of(b).labels();
    return x.size() == y.size() && std::all_of(x.begin(), x.end(), [&](const auto& entry) {
               const auto it = y.find(entry.first);
               return it != y.end() && it->second == entry.second;
           });
}

Informer::Informer(base::Loop& loop, std::shared_ptr<Client> client, const ResourceInfo& resource,
                   InformerOptions options)
    : client_(std::move(client)),
      resource_(resource),
      options_(std::move(options)),
      tasks_(loop),
      cache_(std::make_unique<ObjectCache>(options_.max_decoded)),
      barrier_(std::make_unique<WriteBarrier>(*cache_)),
      pack_timer_(loop) {}

Informer::~Informer() {
    base::abandon(std::move(cache_));
}

void Informer::add_index(std::string_view name, IndexFunction function) {
    cache_->add_index(name, std::move(function));
}

void Informer::index_by_controller() {
    add_index(kByController, [](const Message& object) {
        const auto* owner = controller_of(object);
        return owner == nullptr ? std::vector<std::string>() : std::vector{owner->uid()};
    });
}

void Informer::on_change(Handler handler) {
    const base::ActivityPause pause;
    for_each([&](const ObjectPtr& object) {
        const base::Activity activity = handling_of(resource_, meta_of(*object));
        if (!base::is_quarantined()) handler(nullptr, object);
    });
    subscriptions_.push_back({.handler = std::move(handler)});
}

void Informer::on_quarantined(Handler handler) {
    for (const std::string& key : quarantined_)
        handler(nullptr, get(key));
    subscriptions_.push_back({.handler = std::move(handler), .wants_quarantined = true});
}

void Informer::assign_handlers(const std::string& controller) {
    for (Subscription& one : subscriptions_)
        if (one.controller.empty()) one.controller = controller;
}

void Informer::start() {
    if (started_) return;
    started_ = true;
    // The emulated release has no such objects.
    if (!is_served(resource_)) {
        synced_ = true;
        return;
    }
    if (options_.max_decoded > 0) pack_timer_.every(kPackPeriod, [this] { cache_->pack_idle(); });
    tasks_.spawn("informer of " + resource_.qualified(), run());
}

base::Awaitable<void> Informer::stop() {
    pack_timer_.cancel();
    if (stream_ != nullptr) stream_->cancel();
    co_await tasks_.stop();
}

base::Awaitable<void> Informer::run() {
    const std::string name = resource_.qualified();
    base::Retry retry({options_.first_backoff, options_.max_backoff},
                      base::ConditionType::kInformer, name);
    while (!tasks_.stopping()) {
        const bool listing = version_.empty();
        auto step = listing ? list_all() : watch_on();
        const auto result = co_await std::move(step);
        if (tasks_.stopping()) break;
        // A list that succeeds does not end the back-off, because the watch may keep failing.
        if (result) base::report_success(base::ConditionType::kInformer, name);
        if (result) continue;
        if (!can_resume_after(result.error())) version_.clear();
        if (!listing && is_expired(result.error())) continue;
        if (backoff_ == base::Millis(0)) retry.start_over();  // an event has arrived
        // The message may quote a conversion webhook's response.
        backoff_ =
            listing ? retry.failed(base::code_name(result.error().code)) : retry.next_pause();
        const bool stuck = listing && backoff_ == options_.max_backoff;
        base::log(stuck ? base::LogLevel::kWarn : base::LogLevel::kDebug, "informer",
                  "{} of {} failed: {}; retrying in {} ms", listing ? "list" : "watch",
                  name, result.error().to_string(), backoff_.count());
        (void)co_await base::sleep_for(backoff_);
    }
    base::report_success(base::ConditionType::kInformer, name);
}

base::Task<void> Informer::list_all() {
    ListOptions options;
    options.label_selector = options_.label_selector;
    options.field_selector = options_.field_selector;
    options.filter = options_.filter;
    options.limit = options_.page_size;
    std::string version;
    // Readers must not see new objects beside the deleted ones that they replace.
    std::vector<ObjectPtr> changed;
    for (;;) {
        if (options.continue_token.empty()) {
            cache_->begin_replace();
            barrier_->begin_list();
            changed.clear();
        }
        auto page = co_await client_->list(resource_, options_.namespace_name, options);
        if (tasks_.stopping()) co_return base::cancelled("the informer was stopped");
        if (!page) {
            if (options.continue_token.empty() || !is_expired(page.error())) co_return page.error();
            // Larger pages make sure that a list ends, however soon its tokens expire.
            options.continue_token.clear();
            options.limit = options.limit < (1 << 30) ? options.limit * 2 : 0;
            continue;
        }
        for (auto& item : page->items) {
            auto object = transformed(std::move(item), page->filtered);
            if (synced_ && !is_same_version(cache_->get(key_of(*object)), *object))
                changed.push_back(std::move(object));
            else
                put(std::move(object));
        }
        version = std::move(page->resource_version);
        options.continue_token = std::move(page->continue_token);
        if (options.continue_token.empty()) break;
        // Otherwise a long list would fill the cache with decoded objects.
        cache_->pack_idle();
    }
    ++lists_;
    for (auto& object : changed)
        put(std::move(object));
    for (const auto& key : cache_->keys_not_put())
        erase(key, cache_->get(key));
    // An aggregated API server may have no versions; "" would repeat the list without a pause.
    version_ = version.empty() ? "0" : version;
    synced_ = true;
    barrier_->end_list(std::strtoll(version_.c_str(), nullptr, 10));
    co_return base::Status();
}

base::Task<void> Informer::watch_on() {
    WatchOptions options;
    options.label_selector = options_.label_selector;
    options.field_selector = options_.field_selector;
    options.resource_version = version_;
    options.filter = options_.filter;
    std::string ns = options_.namespace_name;
    CO_TRY(stream_, co_await client_->watch(resource_, std::move(ns), std::move(options)));
    auto stream = stream_;
    const auto began = base::steady_now();
    bool empty = true;
    while (!tasks_.stopping()) {
        auto next = co_await stream->next();
        if (!next) {
            stream_.reset();
            co_return next.error();
        }
        if (!next->has_value()) break;
        WatchEvent& event = **next;
        version_ = meta_of(*event.object).resourceversion();
        backoff_ = base::Millis(0);
        empty = false;
        switch (event.type) {
            case EventType::kAdded:
            case EventType::kModified:
                put(transformed(event.object, event.filtered));
                break;
            case EventType::kDeleted:
                event.object = transformed(std::move(event.object), event.filtered);
                erase(key_of(*event.object), event.object);
                break;
            case EventType::kBookmark:
                break;
        }
        barrier_->on_event(*event.object);
    }
    stream_.reset();
    // A server that ends each watch at once must not make this loop hot.
    if (base::steady_now() - began < std::chrono::seconds(1))
        co_return base::Error(empty ? base::Code::kAborted : base::Code::kUnavailable,
                              "the watch closed immediately");
    co_return base::Status();
}

ObjectPtr Informer::transformed(ObjectPtr object, bool filtered) const {
    if (options_.filter != nullptr && !filtered) object = options_.filter->filter_decoded(*object);
    if (!options_.transform) return object;
    const base::Activity activity = handling_of(resource_, meta_of(*object));
    return base::is_quarantined() ? object : options_.transform(std::move(object));
}

void Informer::put(ObjectPtr object) {
    ObjectPtr before = cache_->put(key_of(*object), object);
    if (is_same_version(before, *object)) {
        // Handlers may hold the first copy; do not keep a second one.
        cache_->put(key_of(*object), std::move(before));
        return;
    }
    // The same name, another object: handlers see the end of the old one.
    if (before != nullptr && meta_of(*before).uid() != meta_of(*object).uid()) {
        notify(before, nullptr);
        before = nullptr;
    }
    notify(before, object);
}

void Informer::erase(const std::string& key, const ObjectPtr& last) {
    const ObjectPtr cached = cache_->erase(key);
    if (cached == nullptr) return;
    // Handlers that select by label must see the object leave under the labels that they knew.
    notify(same_labels(*cached, *last) ? last : cached, nullptr);
}

void Informer::notify(const ObjectPtr& before, const ObjectPtr& now) {
    const auto& m = meta_of(now != nullptr ? *now : *before);
    const bool is_hidden = is_hidden_from_all(resource_, m);
    for (const Subscription& one : subscriptions_) {
        const base::Activity activity =
            handling_of(resource_, m, is_hidden ? std::string_view() : one.controller);
        const bool is_quarantined = base::is_quarantined();
        if (is_quarantined && before != nullptr) quarantined_.erase(key_of(*before));
        if (is_quarantined && now != nullptr) quarantined_.insert(key_of(*now));
        if (is_quarantined == one.wants_quarantined) one.handler(before, now);
    }
}

ObjectPtr Informer::get(const std::string& key) const {
    return cache_->get(key);
}

std::vector<ObjectPtr> Informer::list() const {
    std::vector<ObjectPtr> out;
    out.reserve(size());
    for_each([&](const ObjectPtr& object) { out.push_back(object); });
    return out;
}

std::vector<ObjectPtr> Informer::in_namespace(std::string_view namespace_name) const {
    std::vector<ObjectPtr> out;
    cache_->for_each(std::string(namespace_name) + "/",
                     [&](const ObjectPtr& object) { out.push_back(object); });
    return out;
}

std::vector<ObjectPtr> Informer::by_index(std::string_view name, const std::string& value) const {
    return cache_->by_index(name, value);
}

std::size_t Informer::count_by_index(std::string_view name, const std::string& value) const {
    return cache_->count_by_index(name, value);
}

std::size_t Informer::size() const {
    return cache_->size();
}

void Informer::for_each(const std::function<void(const ObjectPtr&)>& visit) const {
    cache_->for_each("", visit);
}

Informers::Informers(base::Loop& loop, std::shared_ptr<Client> client, OptionsOf options_of)
    : loop_(loop), client_(std::move(client)), options_of_(std::move(options_of)) {}
Informers::~Informers() = default;

void Informers::set_transform(const ResourceInfo& resource, Transform transform) {
    const std::string key = informer_key(resource);
    CHECK(!informers_.contains(key), "the informer of {} exists already", key);
    transforms_[key] = std::move(transform);
}

Informer& Informers::of(const ResourceInfo& resource) {
    return request(resource, &requested_.required);
}

Informer& Informers::optional(const ResourceInfo& resource) {
    return request(resource, &requested_.optional);
}

Informer& Informers::request(const ResourceInfo& resource,
                             std::vector<const Informer*>* requested) {
    const std::string key = informer_key(resource);
    auto& informer = informers_[key];
    if (informer == nullptr) {
        InformerOptions options = options_of_ ? options_of_(resource) : InformerOptions();
        if (const auto it = transforms_.find(key); it != transforms_.end())
            options.transform = it->second;
        informer = std::make_unique<Informer>(loop_, client_, resource, std::move(options));
        if (started_) informer->start();
    }
    if (std::ranges::find(*requested, informer.get()) == requested->end())
        requested->push_back(informer.get());
    return *informer;
}

void Informers::assign_handlers(const std::string& controller) {
    for (auto& [name, informer] : informers_)
        informer->assign_handlers(controller);
}

void Informers::start() {
    started_ = true;
    for (auto& [name, informer] : informers_)
        informer->start();
}

bool Informers::has_synced() const {
    return std::all_of(informers_.begin(), informers_.end(),
                       [](const auto& entry) { return entry.second->has_synced(); });
}

base::Task<void> Informers::wait_synced() {
    while (!has_synced()) {
        if (stopped_) co_return base::cancelled("the informers were stopped");
        CO_TRY_VOID(co_await base::sleep_for(base::Millis(5)));
    }
    co_return base::Status();
}

base::Awaitable<void> Informers::stop() {
    stopped_ = true;
    for (auto& [name, informer] : informers_)
        co_await informer->stop();
}

}  // namespace api
