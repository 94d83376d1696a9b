#include "apiserver/encryption/providers.h"

#include <fmt/format.h>

#include "api/schema/conversion/conversion.h"
#include "api/scheme.h"
#include "apiserver/encryption/aes.h"
#include "apiserver/encryption/stored_object.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/metrics.h"
#include "base/secretbox.h"
#include "kvstore/client/prefixed_client.h"

namespace apiserver::encryption {
namespace {

using ProviderType = ProviderConfig::Type;

constexpr std::string_view kSecretsPrefix = "/registry/secrets/";

// By storage prefix, with its '/'.
const std::map<std::string, GroupResource, std::less<>>& built_in_prefixes() {
    static const auto kPrefixes = [] {
        std::map<std::string, GroupResource, std::less<>> out;
        for (const auto& r : api::all_resources())
            if (!r.storage_prefix.empty() && api::is_stored_as_served(r))
                out[std::string(r.storage_prefix) + "/"] = {r.group, r.plural};
        return out;
    }();
    return kPrefixes;
}

// Counts one transformation as kube-apiserver does: under the provider's prefix, and for a provider
// with named keys also under the key's name.
void record_transformation(std::string_view key, const char* direction, std::string_view prefix,
                           bool succeeded, base::SteadyTime began) {
    const std::chrono::duration<double> time = base::steady_now() - began;
    const GroupResource of = resource_of_key(key).value_or(GroupResource());
    const auto resource = fmt::format("{}{}{}", of.resource, of.group.empty() ? "" : ".", of.group);
    std::vector<std::string_view> labels{prefix};
    if (const auto end = prefix.find(":v1:");
        end != prefix.npos && !prefix.starts_with("k8s:enc:kms:"))
        labels = {prefix.substr(0, end + 4), prefix.substr(end + 4)};
    for (const std::string_view label : labels) {
        base::metrics()
            .counter("apiserver_storage_transformation_operations_total",
                     "Number of values that were encrypted or decrypted.",
                     {{"resource", resource},
                      {"status", succeeded ? "OK" : "unknown-non-grpc"},
                      {"transformation_type", direction},
                      {"transformer_prefix", std::string(label)}})
            .add();
        if (!succeeded) continue;
        std::vector<double> bounds(25, 5e-6);
        for (std::size_t i = 1; i < bounds.size(); ++i)
            bounds[i] = 2 * bounds[i - 1];
        base::metrics()
            .histogram(
                "apiserver_storage_transformation_duration_seconds",
                "Duration of encrypting or decrypting a value.", std::move(bounds),
                {{"transformation_type", direction}, {"transformer_prefix", std::string(label)}})
            .observe(time.count());
    }
}

std::string encrypt_locally(const ProviderConfig& provider, std::string_view key,
                            std::string plaintext) {
    if (provider.type == ProviderType::kAesCbc) return cbc_encrypt(provider.key, plaintext);
    if (provider.type == ProviderType::kAesGcm) return gcm_encrypt(provider.key, key, plaintext);
    if (provider.type == ProviderType::kSecretbox)
        return base::secretbox_encrypt(provider.key, plaintext);
    CHECK(provider.type == ProviderType::kIdentity);
    return plaintext;
}

base::Result<Decrypted> decrypt_locally(const ProviderConfig& provider, std::string_view key,
                                        std::string_view data) {
    Decrypted out;
    if (provider.type == ProviderType::kAesCbc) {
        TRY(out.plaintext, cbc_decrypt(provider.key, data));
    } else if (provider.type == ProviderType::kAesGcm) {
        TRY(out.plaintext, gcm_decrypt(provider.key, key, data));
    } else if (provider.type == ProviderType::kSecretbox) {
        TRY(out.plaintext, base::secretbox_decrypt(provider.key, data));
    } else {
        CHECK(provider.type == ProviderType::kIdentity);
        out.plaintext = data;
    }
    return out;
}

}  // namespace

bool is_stored_like_secret(std::string_view key) {
    return key.starts_with(kSecretsPrefix) || key == kFrontProxyKey;
}

bool can_match_resource(std::string_view name) {
    const GroupResource wanted = GroupResource::parse(name);
    bool is_built_in_group = false;
    for (const auto& [prefix, known] : built_in_prefixes()) {
        if (wanted.group != known.group && wanted.group != "*") continue;
        if (wanted.resource == known.resource || wanted.resource == "*") return true;
        is_built_in_group = true;
    }
    return !is_built_in_group && wanted.group.find('.') != std::string_view::npos;
}

std::optional<GroupResource> resource_of_key(std::string_view key) {
    if (key == kFrontProxyKey) key = kSecretsPrefix;
    const auto& prefixes = built_in_prefixes();
    if (auto it = prefixes.upper_bound(key);
        it != prefixes.begin() && key.starts_with((--it)->first))
        return it->second;
    // A custom resource is at /registry/GROUP/PLURAL/, and its group has a dot.
    constexpr std::string_view kRegistry = "/registry/";
    if (!key.starts_with(kRegistry)) return std::nullopt;
    key.remove_prefix(kRegistry.size());
    const auto group_end = key.find('/');
    if (group_end == key.npos || key.find('.') > group_end) return std::nullopt;
    const auto plural_end = key.find('/', group_end + 1);
    if (plural_end == key.npos) return std::nullopt;
    return GroupResource{key.substr(0, group_end),
                         key.substr(group_end + 1, plural_end - group_end - 1)};
}

Providers::Providers(const std::vector<Rule>& rules, const std::vector<ProviderConfig>& for_secrets,
                     KmsPlugins plugins, std::string key_prefix)
    : plugins_(std::move(plugins)), key_prefix_(std::move(key_prefix)) {
    for (const Rule& rule : rules)
        for (const std::string& name : rule.resources) {
            const auto [group, resource] = GroupResource::parse(name);
            Chain& chain = chains_[std::string(group)][std::string(resource)];
            chain.insert(chain.end(), rule.providers.begin(), rule.providers.end());
        }
    if (for_secrets.empty()) return;
    const Chain* configured = find(kSecretsPrefix);
    Chain chain = configured != nullptr ? *configured : Chain();
    // A file that starts with identity must not turn off the cluster's own encryption.
    const bool stored_keys_write = !chain.empty() &&
                                   chain.front().type == ProviderType::kIdentity &&
                                   for_secrets.front().type != ProviderType::kIdentity;
    chain.insert(stored_keys_write ? chain.begin() : chain.end(), for_secrets.begin(),
                 for_secrets.end());
    chains_[""]["secrets"] = std::move(chain);
}

const Providers::Chain* Providers::find(std::string_view key) const {
    const auto of = resource_of_key(key);
    return of ? find(*of) : nullptr;
}

const Providers::Chain* Providers::find(const GroupResource& of) const {
    for (const std::string_view group : {of.group, std::string_view("*")}) {
        const auto in_group = chains_.find(group);
        if (in_group == chains_.end()) continue;
        for (const std::string_view resource : {of.resource, std::string_view("*")})
            if (const auto it = in_group->second.find(resource); it != in_group->second.end())
                return &it->second;
    }
    return nullptr;
}

base::Status Providers::check_reads(const Providers& writer) const {
    const auto chain_of = [](const Providers& providers, const GroupResource& of) {
        const Chain* chain = providers.find(of);
        return chain != nullptr ? *chain : Chain(1);
    };
    for (const Providers* side : {this, &writer})
        for (const auto& [group, resources] : side->chains_)
            for (const auto& [resource, unused] : resources) {
                const ProviderConfig writes = chain_of(writer, {group, resource}).front();
                const auto reads = [&](const ProviderConfig& one) {
                    return one.prefix == writes.prefix && one.key == writes.key &&
                           one.kms.socket == writes.kms.socket;
                };
                if (std::ranges::any_of(chain_of(*this, {group, resource}), reads)) continue;
                return base::invalid_argument(fmt::format(
                    "cannot read {}{}{} stored as {:?}", resource, group.empty() ? "" : ".", group,
                    writes.prefix.empty() ? "identity" : writes.prefix));
            }
    return {};
}

base::Task<std::string> Providers::encrypt(std::string key, std::string plaintext) const {
    const Chain* chain = find(key);
    if (chain == nullptr) co_return plaintext;
    const ProviderConfig& provider = chain->front();
    const std::string path = kvstore::prefixed_key(key_prefix_, key);
    const auto began = base::steady_now();
    base::Result<std::string> data = std::string();
    if (provider.type == ProviderType::kKms)
        data = co_await plugins_.at(provider.kms.name)->encrypt(path, std::move(plaintext));
    else
        data = encrypt_locally(provider, path, std::move(plaintext));
    record_transformation(key, "to_storage", provider.prefix, data.has_value(), began);
    if (data) data->insert(0, provider.prefix);
    co_return data;
}

base::Task<Decrypted> Providers::decrypt(std::string key, std::string value,
                                         Patience patience) const {
    static const Chain kIdentityOnly(1);
    const Chain* chain = find(key);
    if (chain == nullptr) chain = &kIdentityOnly;
    const std::string path = kvstore::prefixed_key(key_prefix_, key);
    const auto began = base::steady_now();
    std::optional<base::Error> error;
    for (const ProviderConfig& provider : *chain) {
        const bool is_identity = provider.type == ProviderType::kIdentity;
        if (is_identity ? is_encrypted(value) : !value.starts_with(provider.prefix)) continue;
        const auto data = std::string_view(value).substr(provider.prefix.size());
        base::Result<Decrypted> out = Decrypted();
        if (provider.type == ProviderType::kKms) {
            std::string envelope(data);
            out = co_await plugins_.at(provider.kms.name)
                      ->decrypt(path, std::move(envelope), patience);
        } else {
            out = decrypt_locally(provider, path, data);
        }
        record_transformation(key, "from_storage",
                              is_identity ? std::string_view("identity") : provider.prefix,
                              out.has_value(), began);
        if (out) {
            out->stale = out->stale || &provider != &chain->front();
            co_return out;
        }
        error = out.error();
    }
    if (error) co_return *error;
    record_transformation(key, "from_storage", "unknown", false, began);
    co_return base::not_found("no provider matches the value's prefix");
}

}  // namespace apiserver::encryption
