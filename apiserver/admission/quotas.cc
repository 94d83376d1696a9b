// ResourceQuota: what a namespace's objects take is added to the quotas that count it, before they
// are stored; what they leave behind is found by the controller of quotas.

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/admission/admission.h"
#include "apiserver/admission/plugin.h"
#include "apiserver/config/files.pb.h"
#include "apiserver/registry/identity.h"
#include "base/clock.h"
#include "api/kinds/core/quota_usage.h"

namespace apiserver {

namespace core = api::core;
using kinds::QuotaAmounts;
using Quota = api::Ptr<core::ResourceQuota>;

namespace {

struct Charge {
    Quota quota;
    QuotaAmounts amounts;
};

std::vector<Quota> quotas_in(CacheSet& caches, const std::string& namespace_name) {
    std::vector<Quota> out;
    const auto& kind = api::resource_of<core::ResourceQuota>();
    caches.of(kind).for_each(kind.storage_key(namespace_name, ""), [&](const CachedPtr& cached) {
        auto quota =
            std::make_shared<core::ResourceQuota>(api::as<core::ResourceQuota>(*cached->object()));
        // A change of the limits takes effect when the controller has copied it to the status.
        *quota->mutable_spec()->mutable_hard() = quota->status().hard();
        if (!quota->status().hard().empty()) out.push_back(std::move(quota));
        return true;
    });
    return out;
}

kinds::ObjectLookup lookup_in(CacheSet& caches) {
    return [&caches](const api::ResourceInfo& resource, const std::string& ns,
                     const std::string& name) {
        std::vector<api::ObjectPtr> out;
        const auto add = [&out](const CachedPtr& cached) {
            if (cached) out.push_back(cached->object());
            return true;
        };
        const std::string key = resource.storage_key(ns, name);
        if (name.empty())
            caches.of(resource).for_each(key, add);
        else
            add(caches.of(resource).find(key));
        return out;
    };
}

// What the write adds to the quota.
QuotaAmounts added(const Admitting& write, const core::ResourceQuota& quota) {
    const auto now = base::system_now();
    const auto find = lookup_in(write.caches());
    QuotaAmounts out = kinds::quota_usage(quota, write.resource, *write.write.object, now, find);
    if (write.write.old)
        for (const auto& [name, amount] :
             kinds::quota_usage(quota, write.resource, *write.write.old, now, find))
            out[name] -= amount;
    std::erase_if(out, [](const auto& entry) { return entry.second.sign() <= 0; });
    return out;
}

std::string in_words(const QuotaAmounts& amounts) {
    std::vector<std::string> out;
    for (const auto& [name, amount] : amounts)
        out.push_back(fmt::format("{}={}", name, amount.to_string()));
    return fmt::format("{}", fmt::join(out, ","));
}

// Why the quota does not have that much left; "": it has.
std::string refusal(const core::ResourceQuota& quota, const QuotaAmounts& wanted) {
    std::vector<std::string> unknown;
    QuotaAmounts requested, used, limited;
    for (const auto& [name, amount] : wanted) {
        const auto has = quota.status().used().find(name);
        const auto limit = quota.status().hard().find(name);
        if (has == quota.status().used().end() || limit == quota.status().hard().end()) {
            unknown.push_back(name);
            continue;
        }
        const auto before = api::Quantity::from(has->second);
        const auto most = api::Quantity::from(limit->second);
        if (before + amount <= most) continue;
        requested.emplace(name, amount);
        used.emplace(name, before);
        limited.emplace(name, most);
    }
    const std::string& name = quota.metadata().name();
    if (!unknown.empty())
        return fmt::format("status unknown for quota: {}, resources: {}", name,
                           fmt::join(unknown, ","));
    if (requested.empty()) return {};
    return fmt::format("exceeded quota: {}, requested: {}, used: {}, limited: {}", name,
                       in_words(requested), in_words(used), in_words(limited));
}

// Nothing for what is in no quota.
base::Result<std::vector<Charge>> charges(const Admitting& write) {
    std::vector<Charge> out;
    for (const auto& quota : quotas_in(write.caches(), write.write.namespace_name)) {
        Charge charge{quota, added(write, *quota)};
        if (charge.amounts.empty()) continue;
        const bool is_new_pod =
            !write.write.old && write.write.object->GetDescriptor() == core::Pod::descriptor();
        const std::string unsaid =
            is_new_pod ? kinds::left_unsaid(*quota, write.object_as<core::Pod>()->spec()) : "";
        if (!unsaid.empty())
            return write.refuse(
                fmt::format("failed quota: {}: must specify {}", quota->metadata().name(), unsaid));
        out.push_back(std::move(charge));
    }
    return out;
}

// Whether a quota that applies to the object has a scope of this name.
bool has_quota_for_scope(const std::vector<Quota>& quotas, const std::string& name) {
    return std::ranges::any_of(quotas, [&](const Quota& quota) {
        return std::ranges::count(quota->spec().scopes(), name) > 0 ||
               std::ranges::any_of(quota->spec().scopeselector().matchexpressions(),
                                   [&](const auto& one) { return one.scopename() == name; });
    });
}

// A resource or scope that the plugin's configuration lists may be used only under a quota.
base::Status check_limited(const Admitting& write, const files::LimitedResource& limited) {
    if (limited.apigroup() != write.resource.group || limited.resource() != write.resource.plural)
        return {};
    const auto find = lookup_in(write.caches());
    const QuotaAmounts usage =
        kinds::all_usage(write.resource, write.subject(), api::wall_now(), find);
    QuotaAmounts before;
    if (write.write.old)
        before = kinds::all_usage(write.resource, *write.write.old, api::wall_now(), find);
    if (std::ranges::all_of(usage, [&](const auto& u) { return u.second <= before[u.first]; }))
        return {};
    auto quotas = quotas_in(write.caches(), write.write.namespace_name);
    std::erase_if(quotas,
                  [&](const Quota& q) { return !kinds::is_in_scope(q->spec(), write.subject()); });
    std::vector<std::string> uncovered;
    for (const auto& entry : usage) {
        const std::string& name = entry.first;
        const auto is_part = [&](const std::string& part) { return name.find(part) != name.npos; };
        const auto covers = [&](const Quota& q) { return q->status().hard().contains(name); };
        if (entry.second.sign() > 0 && std::ranges::any_of(limited.matchcontains(), is_part) &&
            std::ranges::none_of(quotas, covers))
            uncovered.push_back(name);
    }
    if (!uncovered.empty())
        return write.refuse(
            fmt::format("insufficient quota to consume: {}", fmt::join(uncovered, ",")));
    for (const auto& scope : limited.matchscopes()) {
        core::ResourceQuotaSpec alone;
        *alone.mutable_scopeselector()->add_matchexpressions() = scope;
        if (kinds::is_in_scope(alone, write.subject()) &&
            !has_quota_for_scope(quotas, scope.scopename()))
            return write.refuse(
                fmt::format("insufficient quota to match these scopes: [{{{} {} [{}]}}]",
                            scope.scopename(), scope.operator_(), fmt::join(scope.values(), " ")));
    }
    return {};
}

// Adds to status.used, if there is room.
Registry::Transform charged(const api::ResourceInfo& resource, const std::string& name,
                            QuotaAmounts amounts) {
    return [qualified = resource.qualified(), name, amounts = std::move(amounts)](
               const api::Message& current) -> base::Result<std::unique_ptr<api::Message>> {
        const auto& quota = api::as<core::ResourceQuota>(current);
        if (const auto why = refusal(quota, amounts); !why.empty())
            return api::forbidden(qualified, name, why);
        auto out = api::clone(current);
        auto* next = static_cast<core::ResourceQuota*>(out.get());
        for (const auto& [key, amount] : amounts) {
            auto& used = (*next->mutable_status()->mutable_used())[key];
            used = (api::Quantity::from(used) + amount).to_message();
        }
        next->mutable_metadata()->clear_resourceversion();
        return out;
    };
}

// Takes a charge back. The controller may have recounted in between, so usage is kept from going
// below zero.
Registry::Transform refunded(QuotaAmounts amounts) {
    return [amounts = std::move(amounts)](
               const api::Message& current) -> base::Result<std::unique_ptr<api::Message>> {
        auto out = api::clone(current);
        auto* next = static_cast<core::ResourceQuota*>(out.get());
        for (auto& [key, used] : *next->mutable_status()->mutable_used()) {
            const auto amount = amounts.find(key);
            if (amount == amounts.end()) continue;
            auto rest = api::Quantity::from(used);
            rest -= amount->second;
            if (rest.sign() >= 0) used = rest.to_message();
        }
        next->mutable_metadata()->clear_resourceversion();
        return out;
    };
}

base::Task<void> update_usage(Admitting write, Quota quota, Registry::Transform change,
                              bool dry_run, std::string absent_key = {}) {
    const auto& quotas = api::resource_of<core::ResourceQuota>();
    const std::string& ns = write.write.namespace_name;
    const std::string& name = quota->metadata().name();
    base::Status done;
    if (dry_run) {
        WriteContext own = WriteContext::own();
        own.dry_run = true;
        const auto tried = co_await write.registry.update(quotas, ns, name, "status",
                                                          std::move(change), std::move(own));
        if (!tried) done = tried.error();
    } else {
        done = co_await write.registry.update_status_shared(quotas, ns, name, std::move(change),
                                                            std::move(absent_key));
    }
    // Nothing counts for a quota that is gone.
    if (!done && !api::is_not_found(done.error())) co_return done.error();
    co_return base::Status();
}

// The key of a create that fails if its name is taken, or "". The registry retries a generated name
// with another suffix.
std::string key_to_create(const Admitting& write) {
    if (write.write.old || write.write.has_generated_name) return {};
    return write.resource.storage_key(write.write.namespace_name, write.write.name);
}

// Charges every quota, or none. AlreadyExists if the object's name is taken.
base::Task<void> charge_all(Admitting write, std::vector<Charge> all, bool dry_run) {
    for (std::size_t i = 0; i < all.size(); ++i) {
        auto charge = charged(write.resource, write.write.name, all[i].amounts);
        const auto done = co_await update_usage(write, all[i].quota, std::move(charge), dry_run,
                                                i == 0 ? key_to_create(write) : "");
        if (done) continue;
        for (std::size_t earlier = 0; earlier < i && !dry_run; ++earlier) {
            auto refund = refunded(all[earlier].amounts);
            // If this fails, the usage stays too high until the controller's next recount.
            (void)co_await update_usage(write, all[earlier].quota, std::move(refund), false);
        }
        co_return done;
    }
    co_return base::Status();
}

// A taken name is reported before a lack of quota.
base::Task<void> check_name_is_free(Admitting write) {
    const std::string key = key_to_create(write);
    if (key.empty()) co_return base::Status();
    CO_TRY(const CachedPtr found, co_await write.registry.read_store(write.resource, key));
    if (!found) co_return base::Status();
    co_return name_is_taken(*write.write.asked, api::meta_of(write.subject()), found->object());
}

}  // namespace

base::Task<void> charge_quotas(Admitting write) {
    const std::string& part = write.write.subresource;
    if (!write.resource.namespaced || (!part.empty() && part != "resize") ||
        is_control_plane_write(write.write, write.context))
        co_return base::Status();
    if (const auto& config = write.config().quota)
        for (const auto& limited : config->limitedresources())
            CO_TRY_VOID(check_limited(write, limited));
    CO_TRY(const std::vector<Charge> all, charges(write));
    if (all.empty()) co_return base::Status();
    // Most rejections need no refund if all quotas are checked before the first is charged.
    const bool seems_full = std::ranges::any_of(all.begin() + 1, all.end(), [](const Charge& one) {
        return !refusal(*one.quota, one.amounts).empty();
    });
    base::Status done;
    if (write.context.dry_run || seems_full) done = co_await charge_all(write, all, true);
    if (done && !write.context.dry_run) done = co_await charge_all(write, all, false);
    if (done || api::http_status(done.error()) >= 500) co_return done;
    CO_TRY_VOID(co_await check_name_is_free(write));
    if (!api::is_already_exists(done.error())) co_return done;
    co_return name_is_taken(*write.write.asked, api::meta_of(write.subject()), nullptr);
}

}  // namespace apiserver
