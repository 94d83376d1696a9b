#include "test/cluster_sim/faults.h"

#include <boost/json/parse.hpp>

#include "api/status.h"
#include "base/virtual_time.h"

namespace cluster_sim {

using api::ObjectPtr;
using api::ResourceInfo;

class Faults::Stream final : public api::WatchStream {
  public:
    Stream(const Faults& faults, std::shared_ptr<api::WatchStream> inner,
           std::shared_ptr<Process> process, std::string_view kind)
        : faults_(faults),
          inner_(std::move(inner)),
          process_(std::move(process)),
          role_(process_->role),
          kind_(kind) {}

    base::Task<std::optional<api::WatchEvent>> next() override {
        CO_TRY(auto event, co_await next_with_faults());
        if (event)
            process_->knowledge.delivered(
                kind_, std::stoll(api::meta_of(*event->object).resourceversion()));
        co_return event;
    }
    void cancel() override { inner_->cancel(); }

  private:
    base::Task<std::optional<api::WatchEvent>> next_with_faults() {
        auto event = co_await inner_->next();
        if (faults_.remaining("unlistable", role_, kind_) > 0ms) co_return api::internal("fault");
        // A lag of all kinds delays single events, so that the caches drift apart.
        if (const auto left = faults_.remaining("lag", role_, ""); left > 0ms) {
            if (chance().chance(1, 3))
                CO_TRY_VOID(
                    co_await base::sleep_for(std::min(left, 30ms * (1 << chance().below(9)))));
            co_return event;
        }
        const auto expires = faults_.remaining("expire", role_, kind_);
        if (const auto lag = std::max(expires, faults_.remaining("lag", role_, kind_)); lag > 0ms)
            CO_TRY_VOID(co_await base::sleep_for(lag));
        if (expires > 0ms) co_return api::expired_reset();
        co_return event;
    }

    const Faults& faults_;
    std::shared_ptr<api::WatchStream> inner_;
    std::shared_ptr<Process> process_;
    std::string role_;
    std::string kind_;
};

class Faults::Client final : public api::Client {
  public:
    Client(Faults& faults, std::shared_ptr<api::Client> inner, std::string actor,
           std::shared_ptr<Process> process)
        : faults_(faults),
          inner_(std::move(inner)),
          actor_(std::move(actor)),
          process_(std::move(process)) {}

    void write_in(std::optional<api::LeaseTerm> term) override { inner_->write_in(term); }

    base::Task<ObjectPtr> get(const ResourceInfo& r, std::string ns, std::string name) override {
        return send({kGet, r.kind, api::key_of(ns, name)}, inner_->get(r, ns, name));
    }
    base::Task<ObjectPtr> get_scale(const ResourceInfo& r, std::string ns,
                                    std::string name) override {
        return send({kGet, r.kind, api::key_of(ns, name)}, inner_->get_scale(r, ns, name));
    }
    base::Task<api::List> list(const ResourceInfo& r, std::string ns,
                               api::ListOptions options) override {
        if (actor_ == "kube-controller-manager") process_->knowledge.listing(r.kind);
        return send({kList, r.kind},
                    r.kind == kAggregated ? ready(api::List()) : inner_->list(r, ns, options));
    }
    base::Task<std::shared_ptr<api::WatchStream>> watch(const ResourceInfo& r, std::string ns,
                                                        api::WatchOptions options) override {
        // An informer watches from what it has just listed.
        process_->knowledge.delivered(r.kind, std::stoll(options.resource_version));
        auto call = send({kList, r.kind}, inner_->watch(r, ns, options));
        CO_TRY(auto stream, co_await std::move(call));
        stream = std::make_shared<Stream>(faults_, stream, process_, r.kind);
        co_return stream;
    }
    base::Task<ObjectPtr> create(const ResourceInfo& r, ObjectPtr object) override {
        if (r.kind == "Event") return ready(object);
        const auto* owner =
            r.kind == "PersistentVolumeClaim" ? nullptr : api::controller_of(*object);
        return send({kCreate, r.kind, api::key_of(*object), owner ? owner->uid() : actor_},
                    inner_->create(r, object));
    }
    base::Task<ObjectPtr> create_sub(const ResourceInfo& r, std::string ns, std::string name,
                                     std::string sub, ObjectPtr object) override {
        return send({kWrite, r.kind, api::key_of(ns, name)},
                    inner_->create_sub(r, ns, name, sub, object));
    }
    base::Task<ObjectPtr> update(const ResourceInfo& r, ObjectPtr object,
                                 std::string sub) override {
        if (r.kind == "Event") return ready(object);
        return send({kWrite, r.kind, api::key_of(*object)}, inner_->update(r, object, sub));
    }
    base::Task<ObjectPtr> patch(const ResourceInfo& r, std::string ns, std::string name,
                                api::PatchType type, std::string body, std::string sub) override {
        return send({kWrite, r.kind, api::key_of(ns, name)},
                    inner_->patch(r, ns, name, type, body, sub));
    }
    base::Task<ObjectPtr> apply(const ResourceInfo& r, api::ForcedApply what) override {
        return send({kWrite, r.kind, api::key_of(what.namespace_name, what.name)},
                    inner_->apply(r, what));
    }
    base::Task<void> remove(const ResourceInfo& r, std::string ns, std::string name,
                            api::DeleteOptions options) override {
        return send({kWrite, r.kind, api::key_of(ns, name)}, inner_->remove(r, ns, name, options));
    }
    base::Task<void> remove_all(const ResourceInfo& r, std::string ns, api::ListOptions which,
                                api::DeleteOptions options) override {
        return send({kWrite, r.kind, "*"}, inner_->remove_all(r, ns, which, options));
    }
    base::Task<boost::json::value> get_json(std::string path) override {
        return send({kGet, kAggregated, path}, ready(aggregated_response(path)));
    }

  private:
    static constexpr std::string_view kAggregated = "Gadget";
    enum Verb { kGet, kList, kCreate, kWrite };
    struct Request {
        Verb verb;
        std::string_view kind;
        std::string key;
        std::string owner;  // of what is created, as in rejected_

        // Renewals are rare here, so a failed election would take too long to be repeated.
        bool is_election() const { return kind == "Lease" && key.starts_with("kube-system/"); }
    };

    template <class T>
    static base::Task<T> ready(T value) {
        co_return value;
    }

    // One document that has the fields of discovery and of all three metrics APIs.
    boost::json::value aggregated_response(const std::string& path) const {
        std::string items;
        for (const auto& pod : faults_.state_.all<Pod>())
            if (pod->status().phase() == "Running" &&
                (items.empty() || path.find("/pods") != std::string::npos))
                items += fmt::format(
                    R"({0}{{"metadata":{{"name":"{1}"}},"describedObject":{{"name":"{1}"}},
                    "timestamp":"2100-01-01T00:00:00Z","window":"15s","value":"{2}m",
                    "containers":[{{"name":"main","usage":{{"cpu":"{2}m"}}}}]}})",
                    items.empty() ? "" : ",", pod->metadata().name(), faults_.load_milli_);
        return boost::json::parse(R"({"resources":[{"name":"gadgets","kind":"Gadget",
            "namespaced":true,"verbs":["list","delete"]}],"items":[)" +
                                  items + "]}");
    }

    bool suffers(std::string_view fault, const Request& request) const {
        return !request.is_election() &&
               faults_.remaining(fault, process_->role, request.kind) > 0ms;
    }

    base::Millis latency(const Request& request) const {
        if (request.verb == kCreate && request.kind == "Pod" && faults_.has_eviction_loop())
            return std::min(500ms * (faults_.taint_evictions_ - kManyEvictions), 8000ms);
        // Custom resources have the slowest lists in real clusters.
        const bool is_slow =
            suffers("slow", request) || (request.verb == kList && request.kind == "Widget");
        return base::Millis(chance().between(1, is_slow ? 700 : 4));
    }

    // Takes the request to the API server. A write holds the result until it is done: two actors
    // never write one object at the same time, so that each revision has one author.
    base::Task<std::shared_ptr<std::string>> deliver(const Request& request) {
        const bool hangs = (request.verb >= kCreate && suffers("webhook", request)) ||
                           (request.kind == kAggregated && suffers("aggregated", request));
        // Named, because GCC 12 evaluates both branches of a conditional inside co_await.
        const base::Millis delay = hangs ? 10'000ms : latency(request);
        CO_TRY_VOID(co_await base::sleep_for(delay));
        if (process_->is_dead || suffers("outage", request))
            co_return base::unavailable("connection refused");
        if (hangs || (request.verb == kList && suffers("unlistable", request)))
            co_return api::internal("failed calling webhook: context deadline exceeded");
        if (suffers("reject", request) && chance().chance(1, 2))
            co_return api::too_many_requests("try again later", 1);
        if (request.verb < kCreate) co_return std::shared_ptr<std::string>();
        auto& writer = faults_.writers_[fmt::format("{} {}", request.kind, request.key)];
        while (!writer.expired() && *writer.lock() != actor_)
            CO_TRY_VOID(co_await base::sleep_for(1ms));
        auto held = writer.expired() ? std::make_shared<std::string>(actor_) : writer.lock();
        writer = held;
        co_return held;
    }

    void note_failure(const Request& request, const base::Error& error) {
        if (is_verbose())
            trace(fmt::format("{} fails on {} {}: {}", actor_, request.kind, request.key,
                              error.message));
        const int status = api::http_status(error);
        if (status == 403 && error.message.find("\" cannot ") != std::string::npos)
            violated("rbac", error.message);
        if (request.verb == kCreate && (status == 403 || status == 422))
            faults_.rejected_.insert(request.owner);
    }

    template <class T>
    base::Task<T> send(Request request, base::Task<T> call) {
        process_->knowledge.request_began(actor_);
        auto sent = send_with_faults(std::move(request), std::move(call));
        auto result = co_await std::move(sent);
        process_->knowledge.request_ended(actor_, result ? nullptr : &result.error());
        co_return result;
    }

    template <class T>
    base::Task<T> send_with_faults(Request request, base::Task<T> call) {
        CO_TRY(auto held, co_await deliver(request));
        auto result = co_await std::move(call);
        held.reset();
        if (!result) note_failure(request, result.error());
        if (result && request.verb >= kCreate && process_->on_write) process_->on_write();
        // Lets watch events overtake the response.
        if (request.verb != kList && chance().chance(1, 2))
            CO_TRY_VOID(co_await base::sleep_for(latency(request)));
        if (suffers("lose-responses", request) && chance().chance(1, 2)) {
            trace(
                fmt::format("{} loses the response for {} {}", actor_, request.kind, request.key));
            co_return base::unavailable("connection reset by peer");
        }
        co_return result;
    }

    Faults& faults_;
    std::shared_ptr<api::Client> inner_;
    std::string actor_;
    std::shared_ptr<Process> process_;
};

base::Random& chance() {
    return base::VirtualTime::current()->random();
}

std::shared_ptr<api::Client> Faults::connect(std::shared_ptr<api::Client> inner, std::string actor,
                                             std::shared_ptr<Process> process) {
    if (actor == "kube-controller-manager") controllers_ = process;
    return std::make_shared<Client>(*this, std::move(inner), std::move(actor), std::move(process));
}

base::Millis Faults::remaining(std::string_view name, std::string_view role,
                               std::string_view kind) const {
    base::Millis out{0};
    for (const auto& fault : faults_)
        if (fault.name == name && (fault.role.empty() || fault.role == role) &&
            (fault.kind.empty() || fault.kind == kind))
            out = std::max(out, std::chrono::ceil<base::Millis>(fault.until - base::steady_now()));
    return out;
}

Time Faults::end() const {
    return faults_.empty() ? Time() : std::ranges::max(faults_, {}, &Fault::until).until;
}

bool Faults::had(std::string_view name, std::string_view kind, Time since) const {
    return std::ranges::any_of(faults_, [&](const Fault& fault) {
        return fault.name == name && (fault.kind.empty() || fault.kind == kind) &&
               fault.until + 10ms > since;
    });
}

bool Faults::is_rejected(const api::Message& owner) const {
    return rejected_.contains(api::meta_of(owner).uid()) ||
           (owner.GetDescriptor() == StatefulSet::descriptor() &&
            rejected_.contains("statefulset-controller"));
}

std::string Faults::actor_of(const Change& change) const {
    // The API server deletes the objects of a terminating CRD, whoever else is writing them.
    if (change.kind == "Widget" && change.starts_deletion())
        for (const auto& [name, crd] : state_.of("CustomResourceDefinition"))
            if (api::is_deleting(*crd)) return "";
    const auto generated = change.before ? "*" : api::key_of(kNamespace, "");
    for (const auto& what : {change.what(), change.kind + " " + generated})
        if (const auto it = writers_.find(what); it != writers_.end() && !it->second.expired())
            return *it->second.lock();
    return "";
}

}  // namespace cluster_sim
