// What every cluster has from its first start on. Written so that any number of API servers may do
// it at once: each object is created if it is not there, and found if another was faster.

#include <fmt/ranges.h>

#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_service.pb.h"
#include "api/proto/networking_v1.pb.h"
#include "api/proto/rbac_v1.pb.h"
#include "api/proto/scheduling_v1.pb.h"
#include "api/service_account.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/admission/admission.h"
#include "apiserver/auth/request_header.h"
#include "apiserver/proxy/local_api_services.h"
#include "apiserver/flow/defaults.h"
#include "apiserver/proxy/front_proxy.h"
#include "apiserver/auth/migrations.h"
#include "apiserver/auth/policy.h"
#include "apiserver/server.h"
#include "base/file.h"
#include "base/log.h"
#include "api/kinds/scheduling.h"

namespace apiserver {

namespace core = api::core;

namespace {

constexpr const char* kClientAuthority = "client-ca-file";

base::Task<void> ensure(Registry& registry, const api::ResourceInfo* resource,
                        std::string namespace_name, std::shared_ptr<api::Message> object) {
    if (registry.caches().of(*resource).find(
            resource->storage_key(namespace_name, api::meta_of(*object).name())))
        co_return base::Status();
    auto made = co_await registry.create(*resource, namespace_name, api::clone(*object),
                                         WriteContext::own());
    if (made || made.error().code == base::Code::kAlreadyExists) co_return base::Status();
    // A Service that another server has just created fails on its cluster IP instead.
    if (made.error().code == base::Code::kInvalidArgument) {
        const auto found =
            co_await registry.get(*resource, namespace_name, api::meta_of(*object).name());
        if (found) co_return base::Status();
    }
    co_return made.error();
}

CachedPtr find(Registry& registry, const api::Message& like) {
    const auto& resource = api::resource_of(like.GetDescriptor());
    const auto& m = api::meta_of(like);
    return registry.caches().of(resource).find(resource.storage_key(m.namespace_(), m.name()));
}

// This binding was split from system:discovery. If an administrator has pinned that one, for
// example to lock out anonymous users, the choice holds for both.
void inherit_from_discovery(Registry& registry, api::Message* wanted) {
    using Binding = api::rbac::ClusterRoleBinding;
    Binding source;
    source.mutable_metadata()->set_name("system:discovery");
    const auto stored = find(registry, source);
    if (!stored || wanted->GetDescriptor() != Binding::descriptor()) return;
    source.CopyFrom(*stored->object());
    if (api::annotation(source, kAutoUpdateKey) != "false") return;
    auto* binding = static_cast<Binding*>(wanted);
    *binding->mutable_subjects() = source.subjects();
    *binding->mutable_metadata()->mutable_labels() = source.metadata().labels();
    *binding->mutable_metadata()->mutable_annotations() = source.metadata().annotations();
}

// Roles and bindings as this version has them, also in a cluster that an earlier one began.
base::Task<void> ensure_policy(Registry& registry) {
    const auto policy = bootstrap_policy();
    // The first release wrote no annotations. Once the last object has one, the upgrade from it is
    // complete, and an object without one was written by a user.
    const auto last = find(registry, *policy.back());
    const auto& last_resource = api::resource_of(policy.back()->GetDescriptor());
    const auto& last_meta = api::meta_of(*policy.back());
    if (!last)
        CO_TRY_VOID(registry.caches().of(last_resource).check_decodable(
            last_resource.storage_key(last_meta.namespace_(), last_meta.name())));
    const bool is_upgrade = !last || needs_migration(*last->object());
    for (const auto& part : policy) {
        constexpr std::string_view kPart = "system:aggregate-to-";
        const std::string& name = api::meta_of(*part).name();
        if (!is_upgrade || !name.starts_with(kPart)) continue;
        api::rbac::ClusterRole collector;
        collector.mutable_metadata()->set_name(name.substr(kPart.size()));
        if (const auto stored = find(registry, collector))
            migrate_added_rules(*stored->object(), part.get());
    }
    for (const std::shared_ptr<api::Message>& wanted : policy) {
        const auto& resource = api::resource_of(wanted->GetDescriptor());
        const auto& m = api::meta_of(*wanted);
        const auto stored = find(registry, *wanted);
        if (!stored) {
            if (m.name() == "system:public-info-viewer")
                inherit_from_discovery(registry, wanted.get());
            CO_TRY_VOID(co_await ensure(registry, &resource, m.namespace_(), wanted));
            continue;
        }
        if (!update_policy(api::clone(*stored->object()).get(), *wanted, is_upgrade)) continue;
        Registry::Transform update = [wanted, is_upgrade](const api::Message& current) {
            auto out = api::clone(current);
            update_policy(out.get(), *wanted, is_upgrade);
            api::mutable_meta(out.get())->clear_resourceversion();
            return out;
        };
        auto updated = co_await registry.update(resource, m.namespace_(), m.name(), "",
                                                std::move(update), WriteContext::own());
        // Somebody may have deleted it meanwhile: it is made anew at the next look.
        if (!updated && !api::is_not_found(updated.error())) co_return updated.error();
    }
    co_return base::Status();
}

base::Task<void> ensure_priority_classes(Registry& registry) {
    for (const auto& known : kinds::system_priorities()) {
        auto made = std::make_shared<api::scheduling::PriorityClass>();
        made->mutable_metadata()->set_name(known.name);
        made->set_value(known.value);
        made->set_description(known.description);
        CO_TRY_VOID(co_await ensure(registry, &api::resource_of<api::scheduling::PriorityClass>(),
                                    "", made));
    }
    co_return base::Status();
}

base::Task<void> ensure_service_range(Registry& registry) {
    auto range = std::make_shared<api::networking::ServiceCIDR>();
    range->mutable_metadata()->set_name("kubernetes");
    for (const auto& one : registry.admission().service_ranges)
        range->mutable_spec()->add_cidrs(one.to_string());
    const auto& resource = api::resource_of<api::networking::ServiceCIDR>();
    const auto stored = find(registry, *range);
    if (!stored) co_return co_await ensure(registry, &resource, "", range);
    // The only change that a ServiceCIDR allows: from single-stack to dual-stack.
    const auto present = api::as<api::networking::ServiceCIDR>(stored->object());
    if (range->spec().cidrs_size() != 2 || present->spec().cidrs_size() != 1 ||
        present->spec().cidrs(0) != range->spec().cidrs(0)) {
        if (!std::ranges::equal(present->spec().cidrs(), range->spec().cidrs()))
            co_return base::invalid_argument(fmt::format(
                "it has {}, so --service-cluster-ip-range={} has no effect; restore the flag, or "
                "replace that ServiceCIDR",
                fmt::join(present->spec().cidrs(), ","), fmt::join(range->spec().cidrs(), ",")));
        co_return base::Status();
    }
    Registry::Transform add_family =
        [range](const api::Message& current) -> base::Result<std::unique_ptr<api::Message>> {
        auto out = api::clone(current);
        *static_cast<api::networking::ServiceCIDR*>(out.get())->mutable_spec() = range->spec();
        return out;
    };
    CO_TRY_VOID(co_await registry.update(resource, "", "kubernetes", "", std::move(add_family),
                                         WriteContext::own()));
    co_return base::Status();
}

base::Task<void> ensure_kubernetes_service(Worker& server) {
    auto service = std::make_shared<core::Service>();
    auto* m = service->mutable_metadata();
    m->set_name("kubernetes");
    m->set_namespace_("default");
    (*m->mutable_labels())["component"] = "apiserver";
    (*m->mutable_labels())["provider"] = "kubernetes";
    auto* spec = service->mutable_spec();
    spec->set_clusterip(api::address_at(server.registry().admission().service_ranges[0], 0));
    auto* port = spec->add_ports();
    port->set_name("https");
    port->set_protocol("TCP");
    port->set_port(443);
    port->mutable_targetport()->set_type(0);
    port->mutable_targetport()->set_intval(server.options().advertise_port);
    CO_TRY_VOID(
        co_await ensure(server.registry(), &api::resource_of<core::Service>(), "default", service));
    co_return base::Status();
}

// By which authority API servers beside this one (metrics-server, …) know its users.
// FrontProxy adds the requestheader keys (proxy/front_proxy.h).
base::Task<void> ensure_authentication_config(Worker& server) {
    const auto& tls = server.options().http.tls;
    std::string authorities;
    if (tls)
        for (const auto& source : tls->client_ca) {
            CO_TRY(std::string pem, source.pem.empty() ? base::read_file(source.file)
                                                       : base::Result<std::string>(source.pem));
            authorities += pem;
        }
    if (authorities.empty() && (!tls || tls->front_proxy_ca.empty())) co_return base::Status();
    auto config = std::make_shared<core::ConfigMap>();
    config->mutable_metadata()->set_name("extension-apiserver-authentication");
    config->mutable_metadata()->set_namespace_("kube-system");
    const auto stored = find(server.registry(), *config);
    if (stored) {
        const auto present = api::as<core::ConfigMap>(stored->object());
        const auto it = present->data().find(kClientAuthority);
        // A server with other CAs would add them again.
        CO_TRY(const bool is_mixed, co_await has_kube_apiserver(server.registry().store()));
        if ((is_mixed || !server.options().shares_client_cas) && it != present->data().end())
            authorities = unexpired_certificates(it->second + authorities, api::wall_now());
        if (it != present->data().end() && it->second == authorities) co_return base::Status();
        Registry::Transform renew =
            [authorities](
                const api::Message& current) -> base::Result<std::unique_ptr<api::Message>> {
            auto out = api::clone(current);
            (*static_cast<core::ConfigMap*>(out.get())->mutable_data())[kClientAuthority] =
                authorities;
            api::mutable_meta(out.get())->clear_resourceversion();
            return out;
        };
        CO_TRY_VOID(co_await server.registry().update(api::resource_of<core::ConfigMap>(),
                                                      "kube-system", config->metadata().name(), "",
                                                      std::move(renew), WriteContext::own()));
        co_return base::Status();
    }
    (*config->mutable_data())[kClientAuthority] = authorities;
    co_return co_await ensure(server.registry(), &api::resource_of<core::ConfigMap>(),
                              "kube-system", config);
}

// The day since which the use of token Secrets has been recorded. Their cleaner waits for it.
base::Task<void> ensure_token_tracking(Registry& registry) {
    auto config = std::make_shared<core::ConfigMap>();
    config->mutable_metadata()->set_name(api::kTokenTrackingConfigMap);
    (*config->mutable_data())["since"] = api::day_of(api::wall_now());
    return ensure(registry, &api::resource_of<core::ConfigMap>(), "kube-system", config);
}

// When the cluster's contents reject a write, the repair needs the API, so the server must become
// ready regardless. The next round tries again.
base::Task<void> unless_rejected(const char* object, base::Task<void> step,
                                 base::Status* postponed) {
    const base::Status done = co_await std::move(step);
    if (done) co_return done;
    if (done.error().code == base::Code::kInternal) {
        *postponed = done;
        co_return base::Status();
    }
    const int status = api::http_status(done.error());
    if (status != 400 && status != 403 && status != 422) co_return done;
    LOG_WARN("apiserver", "cannot create or update {}: {}", object, done.error().message);
    co_return base::Status();
}

}  // namespace

base::Task<void> bootstrap_cluster(Worker& server, MasterEndpoints& endpoints,
                                   base::Status* postponed) {
    for (const char* name : {"default", "kube-system", "kube-public", "kube-node-lease"}) {
        auto ns = std::make_shared<core::Namespace>();
        ns->mutable_metadata()->set_name(name);
        CO_TRY_VOID(
            co_await ensure(server.registry(), &api::resource_of<core::Namespace>(), "", ns));
    }
    CO_TRY_VOID(co_await ensure_policy(server.registry()));
    CO_TRY_VOID(co_await unless_rejected("the system PriorityClasses",
                                         ensure_priority_classes(server.registry()), postponed));
    CO_TRY_VOID(co_await unless_rejected("the ServiceCIDR kubernetes",
                                         ensure_service_range(server.registry()), postponed));
    CO_TRY_VOID(co_await unless_rejected("the Service kubernetes",
                                         ensure_kubernetes_service(server), postponed));
    CO_TRY_VOID(co_await unless_rejected("the ConfigMap extension-apiserver-authentication",
                                         ensure_authentication_config(server), postponed));
    // The server works without these, and an admission webhook may be rejecting them.
    auto ensured = co_await flow::ensure_defaults(server.registry());
    if (ensured) ensured = co_await flow::update_conditions(server.registry());
    if (!ensured)
        LOG_WARN("apiserver", "cannot update the objects of API Priority and Fairness: {}",
                 ensured.error().message);
    if (ensured = co_await ensure_token_tracking(server.registry()); !ensured)
        LOG_WARN("apiserver", "cannot create the ConfigMap {}: {}", api::kTokenTrackingConfigMap,
                 ensured.error().message);
    if (ensured = co_await sync_local_api_services(&server.registry()); !ensured)
        LOG_WARN("apiserver", "cannot update the local APIServices: {}", ensured.error().message);
    co_return co_await unless_rejected("the endpoints of the Service kubernetes",
                                       endpoints.publish(), postponed);
}

}  // namespace apiserver
