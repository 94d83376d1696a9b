// ServiceAccount: every pod has an account, which must be there; its token, the cluster's authority
// and the namespace are mounted into the containers where clients look for them.

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/admission/admission.h"

namespace apiserver {

namespace core = api::core;

namespace {

constexpr const char* kMirror = "kubernetes.io/config.mirror";
constexpr const char* kVolumePrefix = "kube-api-access-";
constexpr const char* kMountPath = "/var/run/secrets/kubernetes.io/serviceaccount";
constexpr int kSuffixLetters = 5;
// An hour, and seven seconds by which such tokens are known (apiserver/operations/tokens.cc).
constexpr std::int64_t kTokenSeconds = 3607;
// A controller makes the account `default` of a new namespace: who comes first waits for it.
constexpr base::Millis kPause{50};
constexpr int kPauses = 30;

base::Error refuse(const core::Pod& pod, const std::string& why) {
    return api::forbidden("pods", name_in_errors(pod), why);
}

// A node shows with it what it runs by itself. Nobody may get at secrets or accounts in that way.
base::Status check_mirror(const core::Pod& pod) {
    const auto& spec = pod.spec();
    if (!spec.serviceaccountname().empty())
        return refuse(pod, "a mirror pod may not reference service accounts");
    for (const auto& volume : spec.volumes()) {
        const auto& source = volume.volumesource();
        const auto& projected = source.projected().sources();
        if (source.has_secret() ||
            std::ranges::any_of(projected, [](const auto& from) { return from.has_secret(); }))
            return refuse(pod, "a mirror pod may not reference secrets");
        if (std::ranges::any_of(projected,
                                [](const auto& from) { return from.has_serviceaccounttoken(); }))
            return refuse(pod, "a mirror pod may not use ServiceAccountToken volume projections");
    }
    auto uses_secrets = [](const auto& containers) {
        return std::ranges::any_of(containers, [](const auto& c) {
            return std::ranges::any_of(c.envfrom(),
                                       [](const auto& from) { return from.has_secretref(); }) ||
                   std::ranges::any_of(c.env(), [](const auto& variable) {
                       return variable.valuefrom().has_secretkeyref();
                   });
        });
    };
    if (!spec.imagepullsecrets().empty() || uses_secrets(spec.containers()) ||
        uses_secrets(spec.initcontainers()))
        return refuse(pod, "a mirror pod may not reference secrets");
    return {};
}

base::Task<api::Ptr<core::ServiceAccount>> find_account(CacheSet& caches, std::string ns,
                                                        std::string name) {
    const auto& accounts = api::resource_of<core::ServiceAccount>();
    const std::string key = accounts.storage_key(ns, name);
    auto found = caches.of(accounts).find(key);
    // It may have been made on another API server a moment ago.
    if (!found) CO_TRY_VOID(co_await caches.wait_fresh());
    for (int i = 0; !found; ++i) {
        found = caches.of(accounts).find(key);
        if (found) break;
        if (name != "default" || i == kPauses) co_return api::not_found("serviceaccount", name);
        CO_TRY_VOID(co_await base::sleep_for(kPause));
    }
    co_return api::as<core::ServiceAccount>(found->object());
}

// Deprecated upstream, and still obeyed: pods of such an account use only secrets that it lists.
bool limits_secrets(const core::ServiceAccount& account) {
    const auto value = api::annotation(account, "kubernetes.io/enforce-mountable-secrets");
    return value == "1" || value == "t" || value == "T" || value == "true" || value == "TRUE" ||
           value == "True";
}

template <class References>
std::set<std::string_view> referenced_names(const References& references) {
    std::set<std::string_view> out;
    for (const auto& reference : references)
        out.insert(reference.name());
    return out;
}

// What the containers have against the account's list; "" for nothing. `kind`: "container", ….
template <class Containers>
std::string unlisted_secret(const Containers& containers, const char* kind,
                            const core::ServiceAccount& account) {
    auto told = [&](const std::string& container, const std::string& how,
                    const std::string& secret) {
        return fmt::format(
            "{} {} with {} referencing secret.secretName=\"{}\" is not allowed "
            "because service account {} does not reference that secret",
            kind, container, how, secret, account.metadata().name());
    };
    const auto listed = referenced_names(account.secrets());
    for (const auto& c : containers) {
        for (const auto& variable : c.env()) {
            const auto& from = variable.valuefrom();
            const std::string& secret = from.secretkeyref().localobjectreference().name();
            if (from.has_secretkeyref() && !listed.contains(secret))
                return told(c.name(), "envVar " + variable.name(), secret);
        }
        for (const auto& from : c.envfrom()) {
            const std::string& secret = from.secretref().localobjectreference().name();
            if (from.has_secretref() && !listed.contains(secret))
                return told(c.name(), "envFrom", secret);
        }
    }
    return {};
}

std::string unlisted_secret(const core::PodSpec& spec, const core::ServiceAccount& account) {
    const auto listed = referenced_names(account.secrets());
    for (const auto& volume : spec.volumes()) {
        const std::string& secret = volume.volumesource().secret().secretname();
        if (volume.volumesource().has_secret() && !listed.contains(secret))
            return fmt::format(
                "volume with secret.secretName=\"{}\" is not allowed because service account {} "
                "does not reference that secret",
                secret, account.metadata().name());
    }
    std::string found = unlisted_secret(spec.initcontainers(), "init container", account);
    if (found.empty()) found = unlisted_secret(spec.containers(), "container", account);
    const auto pull_secrets = referenced_names(account.imagepullsecrets());
    for (int i = 0; found.empty() && i < spec.imagepullsecrets_size(); ++i) {
        const std::string& name = spec.imagepullsecrets(i).name();
        if (!pull_secrets.contains(name))
            found = fmt::format(
                "imagePullSecrets[{}].name=\"{}\" is not allowed because service account {} does "
                "not reference that imagePullSecret",
                i, name, account.metadata().name());
    }
    return found;
}

// As a person would write it in the manifest.
void add_token_volume(core::PodSpec* spec, const std::string& name) {
    auto* volume = spec->add_volumes();
    volume->set_name(name);
    auto* projected = volume->mutable_volumesource()->mutable_projected();
    projected->set_defaultmode(0644);
    auto* token = projected->add_sources()->mutable_serviceaccounttoken();
    token->set_expirationseconds(kTokenSeconds);
    token->set_path("token");
    auto* authority = projected->add_sources()->mutable_configmap();
    authority->mutable_localobjectreference()->set_name("kube-root-ca.crt");
    auto* item = authority->add_items();
    item->set_key("ca.crt");
    item->set_path("ca.crt");
    auto* file = projected->add_sources()->mutable_downwardapi()->add_items();
    file->set_path("namespace");
    file->mutable_fieldref()->set_apiversion("v1");
    file->mutable_fieldref()->set_fieldpath("metadata.namespace");
}

void mount_token(core::PodSpec* spec) {
    const auto& volumes = spec->volumes();
    const auto given = std::ranges::find_if(
        volumes, [](const auto& volume) { return volume.name().starts_with(kVolumePrefix); });
    const bool there = given != volumes.end();
    const std::string name =
        there ? given->name() : kVolumePrefix + api::random_suffix(kSuffixLetters);
    bool used = false;
    auto mount = [&](auto* containers) {
        for (auto& container : *containers) {
            // Something that the user mounts there himself comes first.
            if (std::ranges::any_of(container.volumemounts(),
                                    [](const auto& m) { return m.mountpath() == kMountPath; }))
                continue;
            auto* added = container.add_volumemounts();
            added->set_name(name);
            added->set_readonly(true);
            added->set_mountpath(kMountPath);
            used = true;
        }
    };
    mount(spec->mutable_initcontainers());
    mount(spec->mutable_containers());
    if (used && !there) add_token_volume(spec, name);
}

// Forbidden if it does not exist.
base::Task<api::Ptr<core::ServiceAccount>> account_of(CacheSet& caches, api::Ptr<core::Pod> pod) {
    const std::string ns = pod->metadata().namespace_();
    const std::string name = pod->spec().serviceaccountname();
    if (name.empty())
        co_return refuse(*pod, fmt::format("no service account specified for pod {}/{}", ns,
                                           pod->metadata().name()));
    auto account = co_await find_account(caches, ns, name);
    if (account) co_return account;
    co_return refuse(*pod, fmt::format("error looking up service account {}/{}: {}", ns, name,
                                       api::to_status(account.error()).message()));
}

}  // namespace

base::Task<void> admit_service_account(CacheSet& caches, std::shared_ptr<api::Message> object,
                                       bool mount_tokens) {
    auto* pod = static_cast<core::Pod*>(object.get());
    if (pod->metadata().annotations().contains(kMirror)) co_return check_mirror(*pod);
    auto* spec = pod->mutable_spec();
    if (spec->serviceaccountname().empty()) spec->set_serviceaccountname("default");
    spec->set_serviceaccount(spec->serviceaccountname());
    CO_TRY(const auto account, co_await account_of(caches, std::static_pointer_cast<core::Pod>(object)));
    const auto& wanted = *account;
    // The pod's own word comes first.
    const bool automount =
        spec->has_automountserviceaccounttoken()
            ? spec->automountserviceaccounttoken()
            : !wanted.has_automountserviceaccounttoken() || wanted.automountserviceaccounttoken();
    if (mount_tokens && automount) mount_token(spec);
    if (spec->imagepullsecrets().empty())
        *spec->mutable_imagepullsecrets() = wanted.imagepullsecrets();
    co_return base::Status();
}

base::Task<void> check_service_account(CacheSet& caches, api::ObjectPtr object, bool is_update) {
    const auto pod = api::as<core::Pod>(object);
    if (!is_update && pod->metadata().annotations().contains(kMirror)) co_return check_mirror(*pod);
    CO_TRY(const auto account, co_await account_of(caches, pod));
    if (!limits_secrets(*account)) co_return base::Status();
    std::vector<core::EphemeralContainerCommon> ephemeral;
    for (const auto& c : pod->spec().ephemeralcontainers())
        ephemeral.push_back(c.ephemeralcontainercommon());
    const std::string unlisted = is_update
                                     ? unlisted_secret(ephemeral, "ephemeral container", *account)
                                     : unlisted_secret(pod->spec(), *account);
    co_return unlisted.empty() ? base::Status() : refuse(*pod, unlisted);
}

}  // namespace apiserver
