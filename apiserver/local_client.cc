// The client of the same process: calls are posted to the API loop, where they run as any request
// does after authentication; objects are shared, nothing is encoded but patches.

#include "apiserver/local_client.h"

#include <atomic>

#include "api/status.h"
#include "apiserver/aggregated_client.h"
#include "apiserver/registry/converter.h"
#include "apiserver/local_watch.h"
#include "apiserver/on_api_loop.h"
#include "apiserver/operations/bind.h"
#include "apiserver/operations/evict.h"
#include "apiserver/operations/patch.h"
#include "apiserver/operations/remove_many.h"
#include "apiserver/auth/reviews.h"
#include "apiserver/operations/scale.h"
#include "apiserver/operations/tokens.h"
#include "apiserver/registry/in_schema.h"
#include "apiserver/server.h"
#include "base/calls.h"
#include "base/clock.h"
#include "base/log.h"
#include "api/client/client_metrics.h"
#include "apiserver/operations/apply.h"
#include "api/codec/bounded.h"
#include "api/codec/json.h"

namespace apiserver {

namespace {

AccessRequest access_for(const char* verb, const api::ResourceInfo& resource, std::string ns,
                         std::string name = {}, std::string subresource = {}) {
    AccessRequest out;
    out.verb = verb;
    out.api_group = resource.group;
    out.api_version = resource.version;
    out.resource = resource.plural;
    out.subresource = std::move(subresource);
    out.name = std::move(name);
    out.namespace_name = std::move(ns);
    return out;
}

class LocalClient final : public api::Client, public std::enable_shared_from_this<LocalClient> {
  public:
    LocalClient(Worker& server, User user, std::string field_manager)
        : server_(server),
          user_(std::move(user)),
          field_manager_(std::move(field_manager)),
          aggregated_(make_aggregated_client(server, user_, &calls_)) {}

    void give_up() override {
        gave_up_ = true;
        calls_.give_up();
    }

    void write_in(std::optional<api::LeaseTerm> term) override { term_ = std::move(term); }

    base::Task<api::ObjectPtr> get(const api::ResourceInfo& resource, std::string ns,
                                   std::string name) override {
        if (is_aggregated(resource))
            return aggregated_->get(resource, std::move(ns), std::move(name));
        auto request = access_for("get", resource, ns, name);
        auto call = [this, ns = std::move(ns), name = std::move(name)](
                        const auto* r, const WriteContext&) { return do_get(r, ns, name); };
        return run<api::ObjectPtr>(resource, std::move(request), std::move(call));
    }

    base::Task<api::ObjectPtr> get_scale(const api::ResourceInfo& resource, std::string ns,
                                         std::string name) override {
        auto request = access_for("get", resource, ns, name, "scale");
        auto call = [this, ns = std::move(ns), name = std::move(name)](const auto* r,
                                                                       const WriteContext&) {
            return do_get_scale({r, ns, name});
        };
        return run<api::ObjectPtr>(resource, std::move(request), std::move(call));
    }

    base::Task<api::List> list(const api::ResourceInfo& resource, std::string ns,
                               api::ListOptions options) override {
        if (is_aggregated(resource))
            return aggregated_->list(resource, std::move(ns), std::move(options));
        auto request = access_for("list", resource, ns);
        auto call = [this, ns = std::move(ns), o = std::move(options)](
                        const auto* r, const WriteContext&) { return do_list(r, ns, o); };
        return run<api::List>(resource, std::move(request), std::move(call));
    }

    base::Task<std::shared_ptr<api::WatchStream>> watch(const api::ResourceInfo& resource,
                                                        std::string ns,
                                                        api::WatchOptions options) override {
        if (is_aggregated(resource))
            return aggregated_->watch(resource, std::move(ns), std::move(options));
        auto request = access_for("watch", resource, ns);
        auto call = [this, ns = std::move(ns), o = std::move(options)](
                        const auto* r, const WriteContext&) { return do_watch(r, ns, o); };
        return run<std::shared_ptr<api::WatchStream>>(resource, std::move(request),
                                                      std::move(call));
    }

    base::Task<api::ObjectPtr> create(const api::ResourceInfo& resource,
                                      api::ObjectPtr object) override {
        auto request = access_for("create", resource,
                                  resource.namespaced ? api::meta_of(*object).namespace_() : "");
        auto call = [this, object = std::move(object)](const auto* r, const WriteContext& write) {
            if (is_review(*r)) return review(r, api::clone(*object));
            return server_.registry().create(*r, api::meta_of(*object).namespace_(),
                                             api::clone(*object), write);
        };
        return run<api::ObjectPtr>(resource, std::move(request), std::move(call));
    }

    base::Task<api::ObjectPtr> create_sub(const api::ResourceInfo& resource, std::string ns,
                                          std::string name, std::string subresource,
                                          api::ObjectPtr object) override {
        auto request = access_for("create", resource, ns, name, subresource);
        auto call = [this, ns = std::move(ns), name = std::move(name), sub = std::move(subresource),
                     object = std::move(object)](const auto* r, const WriteContext& write) {
            return do_create_sub(r, ns, name, sub, object, write);
        };
        return run<api::ObjectPtr>(resource, std::move(request), std::move(call));
    }

    base::Task<api::ObjectPtr> update(const api::ResourceInfo& resource, api::ObjectPtr object,
                                      std::string subresource) override {
        if (auto complete = api::check_complete(*object); !complete)
            return refuse<api::ObjectPtr>(complete.error());
        auto request = access_for("update", resource, api::meta_of(*object).namespace_(),
                                  api::meta_of(*object).name(), subresource);
        auto call = [this, object = std::move(object), sub = std::move(subresource)](
                        const auto* r, const WriteContext& write) {
            if (sub == "scale") return do_scale(r, api::as<api::autoscaling::Scale>(object), write);
            Registry::Transform replace =
                [object](const api::Message&) -> base::Result<std::unique_ptr<api::Message>> {
                return api::clone(*object);
            };
            const auto& m = api::meta_of(*object);
            return server_.registry().update(*r, m.namespace_(), m.name(), sub, std::move(replace),
                                             write);
        };
        return run<api::ObjectPtr>(resource, std::move(request), std::move(call));
    }

    base::Task<api::ObjectPtr> patch(const api::ResourceInfo& resource, std::string ns,
                                     std::string name, api::PatchType type, std::string body,
                                     std::string subresource) override {
        if (is_aggregated(resource))
            return aggregated_->patch(resource, std::move(ns), std::move(name), type,
                                      std::move(body), std::move(subresource));
        auto request = access_for("patch", resource, ns, name, subresource);
        auto call = [this, ns = std::move(ns), name = std::move(name), type, body = std::move(body),
                     sub = std::move(subresource)](const auto* r, WriteContext write) {
            write.ignores_spec = ignores_spec(type, body);
            auto change = patch_with(*r, type, body, nullptr);
            return server_.registry().update(*r, ns, name, sub, std::move(change), write);
        };
        return run<api::ObjectPtr>(resource, std::move(request), std::move(call));
    }

    base::Task<api::ObjectPtr> apply(const api::ResourceInfo& resource,
                                     api::ForcedApply what) override {
        if (is_aggregated(resource)) return aggregated_->apply(resource, std::move(what));
        auto request =
            access_for("patch", resource, what.namespace_name, what.name, what.subresource);
        auto call = [this, what = std::move(what)](const auto* r, WriteContext write) {
            return do_apply(r, what, std::move(write));
        };
        return run<api::ObjectPtr>(resource, std::move(request), std::move(call));
    }

    base::Task<void> remove(const api::ResourceInfo& resource, std::string ns, std::string name,
                            api::DeleteOptions options) override {
        if (is_aggregated(resource))
            return aggregated_->remove(resource, std::move(ns), std::move(name),
                                       std::move(options));
        auto request = access_for("delete", resource, ns, name);
        auto call = [this, ns = std::move(ns), name = std::move(name), o = std::move(options)](
                        const auto* r, const WriteContext& write) {
            return do_remove(r, ns, name, o, write);
        };
        return run<void>(resource, std::move(request), std::move(call));
    }

    base::Task<void> remove_all(const api::ResourceInfo& resource, std::string ns,
                                api::ListOptions which, api::DeleteOptions options) override {
        if (is_aggregated(resource))
            return aggregated_->remove_all(resource, std::move(ns), std::move(which),
                                           std::move(options));
        auto request = access_for("deletecollection", resource, ns);
        auto call = [this, ns = std::move(ns), w = std::move(which), o = std::move(options)](
                        const auto* r, const WriteContext& write) {
            return do_remove_all(r, ns, w, o, write);
        };
        return run<void>(resource, std::move(request), std::move(call));
    }

    base::Task<boost::json::value> get_json(std::string path) override {
        if (gave_up_) co_return base::cancelled("the caller cancelled the request");
        co_return co_await aggregated_->get_json(std::move(path));
    }

  private:
    // Calls `call(resource)` on the API loop and runs the task that it answers there. A custom
    // resource comes from the caller's own table: there it is this server's.
    template <class T, class Call>
    base::Task<T> run(const api::ResourceInfo& resource, AccessRequest request, Call call) {
        const Verb verb = verb_named(request.verb);
        const std::string subresource = request.subresource;
        const RequestMetrics::Call counted{&resource, verb, subresource, !request.name.empty(),
                                           !request.namespace_name.empty()};
        auto make = [self = shared_from_this(), request = std::move(request), write = context(),
                     call = std::move(call)]() mutable {
            return authorize_and_call<T>(std::move(self), std::move(request), std::move(write),
                                         std::move(call));
        };
        if (gave_up_) co_return base::cancelled("the caller cancelled the request");
        const auto began = base::steady_now();
        auto result = co_await on_api_loop<T>(&server_.loop(), std::move(make), &calls_);
        if (gave_up_) co_return result;
        const auto latency = base::steady_now() - began;
        const int status = !result                 ? api::http_status(result.error())
                           : verb == Verb::kCreate ? 201
                                                   : 200;
        client_metrics_.observe(server_metrics_.observe(counted, status, latency), status, latency);
        co_return result;
    }
    template <class T>
    static base::Task<T> refuse(base::Error error) {
        co_return error;
    }
    // It owns `self`, because after give_up() the caller may drop the client during the call.
    template <class T, class Call>
    static base::Task<T> authorize_and_call(std::shared_ptr<LocalClient> self,
                                            AccessRequest request, WriteContext write, Call call) {
        Worker& server = self->server_;
        if (!server.caches().ready()) CO_TRY_VOID(co_await server.wait_for_caches());
        auto decision = server.authorizer().decide(write.user, request);
        if (!decision) decision = co_await server.authorizer().authorize(write.user, request);
        if (self->gave_up_) co_return base::cancelled("the caller cancelled the request");
        CO_TRY_VOID(Authorizer::status_of(*decision, write.user, request));
        const auto* known =
            api::find_resource(request.api_group, request.api_version, request.resource);
        if (known != nullptr) co_return co_await call(known, write);
        for (int attempt = 1;; ++attempt) {
            known =
                server.definitions().find(request.api_group, request.api_version, request.resource);
            if (known == nullptr) co_return unknown_api_path(server.caches());
            const SchemaPin schema(*known);
            auto result = co_await call(known, write);
            if (result || !api::is_conflict(result.error()) || attempt == kMaxSchemaAttempts ||
                !schema.is_outdated(server.caches()))
                co_return result;
        }
    }

    WriteContext context() const {
        WriteContext out;
        out.user = user_;
        out.manager = field_manager_;
        out.term = term_;
        return out;
    }

    base::Task<api::ObjectPtr> review(const api::ResourceInfo* r,
                                      std::shared_ptr<api::Message> object) {
        Authenticate authenticate = [this](std::string token, std::vector<std::string> audiences) {
            return server_.authenticate_token(std::move(token), std::move(audiences),
                                              Waiter::of_user(user_.name, {}));
        };
        return answer_review(server_.authorizer(), std::move(authenticate), r, user_,
                             std::move(object));
    }

    base::Task<api::ObjectPtr> do_get(const api::ResourceInfo* r, std::string ns,
                                      std::string name) {
        CO_TRY(auto found, co_await get_object(server_.registry(), r, std::move(ns),
                                               std::move(name), std::string()));
        auto object = found->object();
        co_return object;
    }

    base::Task<api::List> do_list(const api::ResourceInfo* r, std::string ns,
                                  api::ListOptions options) {
        ListQuery query;
        query.resource = r;
        query.namespace_name = std::move(ns);
        const auto filter = options.filter;
        query.options = std::move(options);
        CO_TRY(auto page, co_await list_objects(server_.registry(), std::move(query)));
        api::List out;
        out.filtered = filter != nullptr;
        for (const auto& item : page.items)
            out.items.push_back(decode_filtered(*item, filter.get()));
        out.resource_version = std::to_string(page.revision);
        out.continue_token = std::move(page.continue_token);
        co_return out;
    }

    base::Task<std::shared_ptr<api::WatchStream>> do_watch(const api::ResourceInfo* r,
                                                           std::string ns,
                                                           api::WatchOptions options) {
        CacheWatch::Options watch;
        watch.resource = r;
        watch.convert = server_.registry().converter().for_watch(*r);
        CO_TRY(watch.selection, Selection::parse(*r, std::move(ns), "", options.label_selector,
                                                 options.field_selector));
        watch.bookmarks = true;
        watch.is_urgent = true;
        watch.survives_redefinition = true;
        if (!options.resource_version.empty())
            watch.since = std::strtoll(options.resource_version.c_str(), nullptr, 10);
        if (watch.since > 0)
            CO_TRY_VOID(co_await wait_for_version(server_.caches(), watch.since));
        else
            CO_TRY_VOID(co_await server_.caches().wait_fresh());
        CO_TRY(auto opened, CacheWatch::open(server_.watches(), server_.caches().of(*r),
                                             server_.caches().revision(), std::move(watch)));
        co_return make_local_watch(server_.loop(), std::move(opened), std::move(options.filter));
    }

    base::Task<api::ObjectPtr> do_get_scale(ScaleOf of) {
        CO_TRY(auto scale, co_await apiserver::get_scale(server_.registry(), std::move(of)));
        co_return std::make_shared<const api::autoscaling::Scale>(std::move(scale));
    }

    base::Task<api::ObjectPtr> do_scale(const api::ResourceInfo* r,
                                        api::Ptr<api::autoscaling::Scale> wanted,
                                        WriteContext write) {
        ScaleOf of{r, wanted->metadata().namespace_(), wanted->metadata().name()};
        ScaleChange replace = [wanted](const auto&) { return *wanted; };
        CO_TRY(auto scale, co_await change_scale(server_.registry(), std::move(of),
                                                 std::move(replace), std::move(write)));
        co_return std::make_shared<const api::autoscaling::Scale>(std::move(scale));
    }

    base::Task<api::ObjectPtr> do_create_sub(const api::ResourceInfo* r, std::string ns,
                                             std::string name, std::string sub,
                                             api::ObjectPtr object, WriteContext write) {
        const bool exists = r->subresource(sub) != nullptr;
        if (exists && sub == "binding")
            co_return co_await bind_pod(server_.registry(), ns, name, object, write);
        if (exists && sub == "eviction") {
            CO_TRY_VOID(co_await evict_pod(server_.registry(), ns, name, object, write));
            co_return object;
        }
        if (exists && sub == "token")
            co_return co_await request_token(server_.registry(), server_.tokens(), ns, name, object,
                                             write);
        co_return api::not_implemented("the subresource " + std::string(r->plural) + "/" + sub +
                                       " is not implemented");
    }

    base::Task<api::ObjectPtr> do_apply(const api::ResourceInfo* resource, api::ForcedApply what,
                                        WriteContext write) {
        ApplyRequest request{resource, what.subresource, what.namespace_name, what.name, {}};
        CO_TRY(request.configuration.value, api::parse_json(what.body, api::response_budget()));
        request.configuration.manager = write.manager = what.manager;
        request.configuration.force = true;
        const AccessRequest creation =
            access_for("create", *resource, what.namespace_name, what.name);
        std::function<base::Task<void>()> may_create = [this, &creation] {
            return server_.authorizer().check(user_, creation);
        };
        CO_TRY(Applied applied, co_await apply_object(server_.registry(), std::move(request),
                                                      std::move(may_create), std::move(write)));
        co_return std::move(applied.object);
    }

    base::Task<void> do_remove(const api::ResourceInfo* r, std::string ns, std::string name,
                               api::DeleteOptions options, WriteContext write) {
        RemoveOptions remove;
        remove.options = std::move(options);
        CO_TRY_VOID(co_await server_.registry().remove(*r, std::move(ns), std::move(name),
                                                       std::move(remove), write));
        co_return base::Status();
    }

    base::Task<void> do_remove_all(const api::ResourceInfo* r, std::string ns,
                                   api::ListOptions which, api::DeleteOptions options,
                                   WriteContext write) {
        ListQuery query;
        query.resource = r;
        query.namespace_name = std::move(ns);
        query.options = std::move(which);
        RemoveOptions remove;
        remove.options = std::move(options);
        co_return co_await remove_collection(server_.registry(), std::move(query),
                                             std::move(remove), write);
    }

    Worker& server_;
    User user_;
    std::string field_manager_;
    // The caller's side. It outlives its calls: they are awaited there.
    base::Calls calls_;
    std::shared_ptr<api::Client> aggregated_;
    std::optional<api::LeaseTerm> term_;
    RequestMetrics server_metrics_;
    api::ClientMetrics client_metrics_{"in-process"};
    std::atomic<bool> gave_up_ = false;
};

}  // namespace

User component_user(std::string_view component, std::string_view account) {
    const std::string authenticated(kAuthenticatedGroup);
    if (account.empty()) return {"system:" + std::string(component), "", {authenticated}};
    return {"system:serviceaccount:kube-system:" + std::string(account),
            "",
            {"system:serviceaccounts", "system:serviceaccounts:kube-system", authenticated}};
}

std::shared_ptr<api::Client> ApiServer::make_client(User user, std::string field_manager) {
    // "system:kube-scheduler" would be the agent kube-scheduler, came it by HTTP.
    if (field_manager.empty()) field_manager = user.name.substr(user.name.rfind(':') + 1);
    return std::make_shared<LocalClient>(sequencer_, std::move(user), std::move(field_manager));
}

}  // namespace apiserver
