#include "controllers/garbage_collector.h"

#include <algorithm>
#include <map>
#include <set>

#include "api/status.h"
#include "api/util.h"
#include "base/log.h"
#include "client/batch.h"
#include "controllers/custom_resources.h"
#include "controllers/selector_index.h"

namespace controllers {
namespace {

constexpr int kWorkers = 20;
constexpr std::string_view kByOwner = "any owner";
constexpr std::string_view kByUid = "uid";  // made when the first owner is missed
constexpr const char* kForeground = "foregroundDeletion";
constexpr const char* kOrphan = "orphan";
// Owners known to be gone: bounded, forgotten all at once.
constexpr std::size_t kMaxGone = 10000;

bool deletes_dependents(const api::Message& object) {
    return api::is_deleting(object) && api::has_finalizer(object, kForeground);
}
bool blocks_owners(const api::Message& object) {
    const auto& owners = api::meta_of(object).ownerreferences();
    return std::any_of(owners.begin(), owners.end(),
                       [](const auto& owner) { return owner.blockownerdeletion(); });
}
// Most changes are of the status: they are nothing to owners and dependents.
bool is_nothing_new(const api::Message& before, const api::Message& now) {
    const auto& a = api::meta_of(before).ownerreferences();
    const auto& b = api::meta_of(now).ownerreferences();
    return !api::is_deleting(now) &&
           std::equal(a.begin(), a.end(), b.begin(), b.end(), [](const auto& x, const auto& y) {
               return x.uid() == y.uid() && x.blockownerdeletion() == y.blockownerdeletion();
           });
}
bool orphans_dependents(const api::Message& object) {
    return api::is_deleting(object) && api::has_finalizer(object, kOrphan);
}

class GarbageCollector final : public api::Controller {
  public:
    GarbageCollector(base::Loop& loop, std::shared_ptr<api::Client> client,
                     api::Informers& informers, api::EventRecorder& events)
        : Controller("garbage-collector", loop, kWorkers),
          client_(std::move(client)),
          events_(events) {
        for (const auto* resource : built_in_kinds())
            monitor(informers.of(*resource));
        auto& definitions = informers.of<api::apiextensions::CustomResourceDefinition>();
        follow(definitions, &custom_);
        definitions.on_change([this](const auto&, const auto&) { follow_custom(); });
    }

    base::Awaitable<void> stop() override {
        co_await Controller::stop();
        for (auto& [resource, informer] : own_)
            co_await informer->stop();
        for (auto& informer : ended_)
            co_await informer->stop();
    }

  private:
    struct Item {
        std::size_t kind;
        std::string key;
    };
    enum class Owner { kSolid, kGone, kWaiting };

    void monitor(api::Informer& informer) {
        const std::size_t kind = monitors_.size();
        monitors_.push_back(&informer);
        kinds_[std::string(informer.resource().group) + "/" +
               std::string(informer.resource().kind)] = kind;
        informer.add_index(kByOwner, [](const api::Message& object) {
            std::vector<std::string> out;
            for (const auto& owner : api::meta_of(object).ownerreferences())
                out.push_back(owner.uid());
            return out;
        });
        informer.on_change(
            [this, kind](const auto& before, const auto& now) { on_change(kind, before, now); });
    }

    // Custom resources come and go: each that is there has an informer.
    void follow_custom() {
        const auto now = custom_.preferred();
        for (auto it = own_.begin(); it != own_.end();) {
            if (std::find(now.begin(), now.end(), it->first) != now.end()) {
                ++it;
                continue;
            }
            // Kept, for a worker may be looking at one of its objects.
            ended_.push_back(std::move(it->second));
            tasks_.spawn("end of an informer", ended_.back()->stop());
            it = own_.erase(it);
        }
        for (const auto* resource : now) {
            auto& informer = own_[resource];
            if (informer != nullptr) continue;
            informer = std::make_unique<api::Informer>(loop_, client_, *resource);
            monitor(*informer);
            informer->start();
        }
    }

    void note_gone(const std::string& uid) {
        if (gone_.size() >= kMaxGone) gone_.clear();
        gone_.insert(uid);
    }
    void enqueue(std::size_t kind, const api::Message& object) {
        queue().add(queue_key(kind, object));
    }
    static std::string queue_key(std::size_t kind, const api::Message& object) {
        return std::to_string(kind) + "|" + api::key_of(object);
    }
    static Item parse(const std::string& key) {
        const auto bar = key.find('|');
        return {static_cast<std::size_t>(std::stoul(key.substr(0, bar))), key.substr(bar + 1)};
    }

    // npos when it is no kind that is watched.
    std::size_t kind_of(const api::meta::OwnerReference& owner) const {
        const auto slash = owner.apiversion().find('/');
        const auto group = slash == std::string::npos ? "" : owner.apiversion().substr(0, slash);
        const auto it = kinds_.find(group + "/" + owner.kind());
        return it == kinds_.end() ? std::string::npos : it->second;
    }
    api::ObjectPtr cached(const api::meta::OwnerReference& owner, const std::string& ns) const {
        const auto kind = kind_of(owner);
        if (kind == std::string::npos) return nullptr;
        const auto& info = monitors_[kind]->resource();
        auto found = monitors_[kind]->get(api::key_of(info.namespaced ? ns : "", owner.name()));
        return found != nullptr && api::meta_of(*found).uid() == owner.uid() ? found : nullptr;
    }

    template <class Visit>
    void for_dependents(const std::string& uid, Visit visit) const {
        for (std::size_t kind = 0; kind < monitors_.size(); ++kind)
            for (const auto& object : monitors_[kind]->by_index(kByOwner, uid))
                visit(kind, object);
    }

    void on_change(std::size_t kind, const api::ObjectPtr& before, const api::ObjectPtr& now) {
        const auto& object = now != nullptr ? *now : *before;
        if (now == nullptr) {
            note_gone(api::meta_of(object).uid());
            for_dependents(api::meta_of(object).uid(),
                           [this](std::size_t k, const auto& d) { enqueue(k, *d); });
            wake_owners(kind, object);
            return;
        }
        if (before != nullptr && is_nothing_new(*before, object)) return;
        if (deletes_dependents(object) || orphans_dependents(object)) {
            enqueue(kind, object);
            for_dependents(api::meta_of(object).uid(),
                           [this](std::size_t k, const auto& d) { enqueue(k, *d); });
        }
        if (before != nullptr) wake_owners(kind, *before);
        for (const auto& owner : api::meta_of(object).ownerreferences()) {
            const auto there = cached(owner, api::meta_of(object).namespace_());
            if (there == nullptr || api::is_deleting(*there)) {
                enqueue(kind, object);
                break;
            }
        }
    }

    // Owners that wait for this one to go.
    void wake_owners(std::size_t kind, const api::Message& object) {
        for (const auto& ref : api::meta_of(object).ownerreferences()) {
            const auto owner = cached(ref, api::meta_of(object).namespace_());
            if (owner == nullptr || !deletes_dependents(*owner)) continue;
            // Each look at it is one at all of its dependents.
            const auto left = monitors_[kind]->count_by_index(kByOwner, ref.uid());
            queue().add_after(queue_key(kind_of(ref), *owner), time_to_collect(left, 20));
        }
    }

    base::Task<void> reconcile(std::string key) override {
        const Item item = parse(key);
        const auto object = monitors_[item.kind]->get(item.key);
        if (object == nullptr) co_return base::Status();
        if (orphans_dependents(*object)) co_return co_await orphan(item.kind, object);
        if (deletes_dependents(*object)) co_return co_await finish_foreground(item.kind, object);
        if (api::is_deleting(*object) || api::meta_of(*object).ownerreferences().empty())
            co_return base::Status();
        co_return co_await judge(item.kind, object);
    }

    base::Task<void> judge(std::size_t kind, api::ObjectPtr object) {
        std::set<std::string> unneeded;
        bool solid = false;
        bool waiting = false;
        for (const auto& owner : api::meta_of(*object).ownerreferences()) {
            CO_TRY(const auto state, co_await look(owner, kind, object));
            solid = solid || state == Owner::kSolid;
            waiting = waiting || state == Owner::kWaiting;
            if (state != Owner::kSolid) unneeded.insert(owner.uid());
        }
        if (solid) {
            if (unneeded.empty()) co_return base::Status();
            co_return co_await drop_references(kind, object, std::move(unneeded));
        }
        bool has_dependents = false;
        bool circle = false;
        for_dependents(api::meta_of(*object).uid(), [&](std::size_t, const auto& dependent) {
            has_dependents = true;
            circle = circle || deletes_dependents(*dependent);
        });
        // Its dependent waits for it already, perhaps in a circle: somebody has to give way. The
        // change brings it here again.
        if (waiting && circle && blocks_owners(*object))
            co_return co_await stop_blocking(kind, object);
        api::DeleteOptions options;
        options.uid = api::meta_of(*object).uid();
        options.resource_version = api::meta_of(*object).resourceversion();
        options.propagation_policy = waiting && has_dependents              ? "Foreground"
                                     : api::has_finalizer(*object, kOrphan) ? "Orphan"
                                                                            : "Background";
        const auto& m = api::meta_of(*object);
        auto removed = co_await client_->remove(monitors_[kind]->resource(), m.namespace_(),
                                                m.name(), std::move(options));
        if (!removed && !api::is_not_found(removed.error())) co_return removed.error();
        co_return base::Status();
    }

    // An owner is looked for in the dependent's namespace only: who names one elsewhere is told.
    void tell_misplaced(const api::meta::OwnerReference& owner, const api::ResourceInfo& resource,
                        const api::Message& dependent) {
        events_.warning(
            dependent, "OwnerRefInvalidNamespace",
            fmt::format("ownerRef [{}/{}, namespace: {}, name: {}, uid: {}] does not "
                        "exist in namespace \"{}\"",
                        owner.apiversion(), owner.kind(), api::meta_of(dependent).namespace_(),
                        owner.name(), owner.uid(), api::meta_of(dependent).namespace_()),
            &resource);
    }
    bool is_elsewhere(std::size_t kind, const std::string& uid) {
        monitors_[kind]->add_index(kByUid, [](const api::Message& object) {
            return std::vector<std::string>{api::meta_of(object).uid()};
        });
        return monitors_[kind]->count_by_index(kByUid, uid) > 0;
    }

    base::Task<Owner> look(api::meta::OwnerReference owner, std::size_t dependent_kind,
                           api::ObjectPtr dependent) {
        const std::string ns = api::meta_of(*dependent).namespace_();
        const auto& dependent_resource = monitors_[dependent_kind]->resource();
        const auto kind = kind_of(owner);
        // What is not known here may well exist.
        if (kind == std::string::npos) co_return Owner::kSolid;
        // An owner in a namespace for an object in none: nobody can say which is meant.
        if (monitors_[kind]->resource().namespaced && ns.empty()) {
            tell_misplaced(owner, dependent_resource, *dependent);
            co_return Owner::kSolid;
        }
        auto found = cached(owner, ns);
        if (found == nullptr) {
            if (gone_.count(owner.uid()) != 0) co_return Owner::kGone;
            const auto& info = monitors_[kind]->resource();
            std::string where = info.namespaced ? ns : "";
            auto live = co_await client_->get(info, std::move(where), owner.name());
            if (!live && !api::is_not_found(live.error())) co_return live.error();
            if (!live || api::meta_of(**live).uid() != owner.uid()) {
                if (is_elsewhere(kind, owner.uid())) {
                    tell_misplaced(owner, dependent_resource, *dependent);
                    co_return Owner::kGone;
                }
                note_gone(owner.uid());
                co_return Owner::kGone;
            }
            found = *live;
        }
        co_return deletes_dependents(*found) ? Owner::kWaiting : Owner::kSolid;
    }

    base::Task<void> drop_references(std::size_t kind, api::ObjectPtr object,
                                     std::set<std::string> uids) {
        auto next = api::clone(*object);
        auto* owners = api::mutable_meta(next.get())->mutable_ownerreferences();
        for (int i = owners->size() - 1; i >= 0; --i)
            if (uids.count(owners->Get(i).uid()) != 0) owners->DeleteSubrange(i, 1);
        co_return co_await write(kind, std::move(next));
    }

    base::Task<void> stop_blocking(std::size_t kind, api::ObjectPtr object) {
        auto next = api::clone(*object);
        for (auto& owner : *api::mutable_meta(next.get())->mutable_ownerreferences())
            owner.set_blockownerdeletion(false);
        co_return co_await write(kind, std::move(next));
    }

    base::Task<void> drop_finalizer(std::size_t kind, api::ObjectPtr object, std::string name) {
        auto next = api::clone(*object);
        api::remove_finalizer(next.get(), name);
        co_return co_await write(kind, std::move(next));
    }

    base::Task<void> write(std::size_t kind, std::unique_ptr<api::Message> object) {
        api::ObjectPtr plain = std::move(object);
        const auto written =
            co_await client_->update(monitors_[kind]->resource(), std::move(plain), std::string());
        if (!written && !api::is_not_found(written.error())) co_return written.error();
        co_return base::Status();
    }

    base::Task<void> orphan(std::size_t kind, api::ObjectPtr owner) {
        const std::string uid = api::meta_of(*owner).uid();
        std::vector<std::pair<std::size_t, api::ObjectPtr>> dependents;
        for_dependents(uid, [&](std::size_t k, const auto& d) { dependents.emplace_back(k, d); });
        for (std::size_t i = 0; i < dependents.size();) {
            std::vector<base::Task<void>> some;
            for (; i < dependents.size() && some.size() < api::kWritesAtOnce; ++i)
                some.push_back(drop_references(dependents[i].first, dependents[i].second,
                                               std::set<std::string>(&uid, &uid + 1)));
            const auto results = co_await api::run_all(std::move(some));
            for (const auto& result : results)
                if (!result) co_return result.error();
        }
        co_return co_await drop_finalizer(kind, owner, kOrphan);
    }

    base::Task<void> finish_foreground(std::size_t kind, api::ObjectPtr owner) {
        const std::string uid = api::meta_of(*owner).uid();
        bool blocked = false;
        for_dependents(uid, [&](std::size_t k, const auto& dependent) {
            for (const auto& ref : api::meta_of(*dependent).ownerreferences())
                if (ref.uid() == uid && ref.blockownerdeletion()) blocked = true;
            if (!api::is_deleting(*dependent)) enqueue(k, *dependent);
        });
        if (blocked) co_return base::Status();
        co_return co_await drop_finalizer(kind, owner, kForeground);
    }

    std::shared_ptr<api::Client> client_;
    api::EventRecorder& events_;
    std::vector<api::Informer*> monitors_;
    api::CustomResources custom_;
    std::map<const api::ResourceInfo*, std::unique_ptr<api::Informer>> own_;  // of custom ones
    std::vector<std::unique_ptr<api::Informer>> ended_;
    std::map<std::string, std::size_t> kinds_;  // "group/Kind" → place in monitors_
    std::set<std::string> gone_;
};

}  // namespace

std::unique_ptr<api::Controller> make_garbage_collector(base::Loop& loop,
                                                        std::shared_ptr<api::Client> client,
                                                        api::Informers& informers,
                                                        api::EventRecorder& events) {
    return std::make_unique<GarbageCollector>(loop, std::move(client), informers, events);
}

}  // namespace controllers
