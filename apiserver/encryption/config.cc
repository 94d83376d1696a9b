#include "apiserver/encryption/config.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "api/kinds/place.h"
#include "apiserver/config/config_file.h"
#include "apiserver/encryption/aes.h"
#include "apiserver/encryption/messages.pb.h"
#include "base/ascii.h"
#include "base/bytes.h"
#include "base/duration.h"
#include "base/secretbox.h"

namespace apiserver::encryption {
namespace {

using kinds::Place;
using ProviderType = ProviderConfig::Type;

bool masks(const GroupResource& wildcard, const GroupResource& other) {
    return wildcard.resource == "*" && (wildcard.group == "*" || wildcard.group == other.group);
}

// Null if the name is valid.
const char* resource_name_error(const std::string& name) {
    const auto [group, resource] = GroupResource::parse(name);
    if (base::to_lower(name) != name) return "resource name should not contain capital letters";
    if (name == "*")
        return "use '*.' to encrypt all the resources from core API group or *.* to encrypt all "
               "resources";
    if (name == "apiserveripinfo" || name == "serviceipallocations" ||
        name == "servicenodeportallocations")
        return "resources which do not have REST API/s cannot be encrypted";
    if (group == "events.k8s.io")
        return "'*.events.k8s.io' objects are stored using the 'events' API group in etcd. Use "
               "'events' instead in the config file";
    if (group == "extensions")
        return "'extensions' group has been removed and cannot be used for encryption";
    if (group == "*" && resource != "*")
        return "encrypting the same resource across groups is not supported";
    return nullptr;
}

void validate_resources(const std::vector<std::string>& names, const Place& at) {
    if (names.empty()) at.required("at least one " + at.path() + " is required");
    bool repeats = false;
    bool overlaps = false;
    for (const auto& first : names)
        for (const auto& second : names) {
            if (&first == &second) continue;
            const auto one = GroupResource::parse(first);
            const auto other = GroupResource::parse(second);
            repeats = repeats || one == other;
            overlaps = overlaps || masks(one, other);
        }
    const std::string list = fmt::format("[\"{}\"]", fmt::join(names, "\",\""));
    if (repeats) at.invalid_json(list, "the same resource cannot be specified multiple times");
    if (overlaps)
        at.invalid_json(list,
                        "using overlapping resources such as 'secrets' and '*.' in the same "
                        "resource list is not allowed as they will be masked");
    for (std::size_t i = 0; i < names.size(); ++i)
        if (const char* error = resource_name_error(names[i]))
            at[static_cast<int>(i)].invalid(names[i], error);
}

void read_keys(const messages::Keys& keys, ProviderType type, const char* provider,
               const Place& parent, Rule* out) {
    const Place list = parent / provider / "keys";
    if (keys.keys().empty()) list.required("at least one keys is required");
    for (int i = 0; i < keys.keys_size(); ++i) {
        const messages::Key& key = keys.keys(i);
        if (key.name().empty()) (list[i] / "name").required("name is a mandatory field for a key");
        const Place at = list[i] / "secret";
        // Go's decoder skips line breaks.
        std::string text = key.secret();
        std::erase_if(text, [](char c) { return c == '\n' || c == '\r'; });
        auto secret = base::base64_decode(text);
        const bool is_box = type == ProviderType::kSecretbox;
        if (key.secret().empty())
            at.required("secret is a mandatory field for a key");
        else if (!secret)
            at.invalid("REDACTED", "secrets must be base64 encoded");
        else if (is_box ? secret->size() != base::kSecretboxKeyBytes : !is_aes_key(*secret))
            at.invalid("REDACTED",
                       fmt::format("secret is not of the expected length, got {}, expected one of "
                                   "[{}]",
                                   secret->size(), is_box ? "32" : "16 24 32"));
        else
            out->providers.push_back(
                {type, fmt::format("k8s:enc:{}:v1:{}:", provider, key.name()), *secret, {}});
    }
}

// The path of "unix:///path", and "@name" for "unix:///@name".
std::string read_socket(const std::string& endpoint, const Place& at) {
    const auto colon = endpoint.find(':');
    const std::string scheme = colon == endpoint.npos ? "" : endpoint.substr(0, colon);
    std::string path = endpoint.substr(colon + 1);
    if (path.starts_with("//")) path.erase(0, path.find('/', 2));
    if (endpoint.empty())
        at.invalid("", "endpoint is a mandatory field for a kms");
    else if (scheme != "unix")
        at.invalid(endpoint, "unsupported scheme \"" + scheme +
                                 "\" for KMS provider, only unix is supported");
    else if (!path.starts_with('/'))
        at.invalid(endpoint, "expected an absolute path, as in unix:///run/kms.sock");
    return path.starts_with("/@") ? path.substr(1) : path;
}

void read_kms(const messages::Kms& kms, const Place& at, std::set<std::string>* names, Rule* out) {
    const std::string& name = kms.name();
    if (name.empty()) (at / "name").required("name is a mandatory field for a provider");
    if (name.find(':') != name.npos)
        (at / "name").invalid(name, "invalid KMS provider name " + name + ", must not contain ':'");
    if (!names->insert(name).second)
        (at / "name")
            .invalid(name, "duplicate KMS provider name " + name + ", names must be unique");
    const auto nanos = base::parse_go_duration(kms.has_timeout() ? kms.timeout() : "3s");
    if (!nanos || *nanos <= 0)
        (at / "timeout").invalid(kms.timeout(), "timeout should be a positive value");
    const auto timeout =
        std::chrono::ceil<base::Millis>(std::chrono::nanoseconds(nanos ? *nanos : 0));
    const std::string socket = read_socket(kms.endpoint(), at / "endpoint");
    const std::string version = kms.apiversion().empty() ? "v1" : kms.apiversion();
    if (version != "v1" && kms.has_cachesize())
        (at / "cachesize").invalid_number(kms.cachesize(), "cachesize is not supported in v2");
    if (version != "v2")
        (at / "apiVersion").invalid(version, "only KMS v2 is supported; set apiVersion: v2");
    out->providers.push_back(
        {ProviderType::kKms, "k8s:enc:kms:v2:" + name + ":", "", {name, socket, timeout}});
}

void read_provider(const messages::Provider& provider, const Place& at,
                   std::set<std::string>* kms_names, Rule* out) {
    const auto count = std::ranges::count(
        std::array{provider.has_aesgcm(), provider.has_aescbc(), provider.has_secretbox(),
                   provider.has_identity(), provider.has_kms()},
        true);
    if (count == 0)
        at.invalid_json("{}",
                        "provider does not contain any of the expected providers: KMS, AESGCM, "
                        "AESCBC, Secretbox, Identity");
    else if (count > 1)
        at.invalid("REDACTED",
                   "more than one provider specified in a single element, should split into "
                   "different list elements");
    else if (provider.has_aesgcm())
        read_keys(provider.aesgcm(), ProviderType::kAesGcm, "aesgcm", at, out);
    else if (provider.has_aescbc())
        read_keys(provider.aescbc(), ProviderType::kAesCbc, "aescbc", at, out);
    else if (provider.has_secretbox())
        read_keys(provider.secretbox(), ProviderType::kSecretbox, "secretbox", at, out);
    else if (provider.has_kms())
        read_kms(provider.kms(), at / "kms", kms_names, out);
    else
        out->providers.emplace_back();
}

base::Status check_masking(const std::vector<Rule>& rules) {
    std::vector<std::string_view> earlier;
    for (const Rule& rule : rules)
        for (const std::string& name : rule.resources) {
            for (const std::string_view wildcard : earlier)
                if (masks(GroupResource::parse(wildcard), GroupResource::parse(name)))
                    return base::invalid_argument(fmt::format(
                        R"(resource "{}" is masked by earlier rule "{}")", name, wildcard));
            earlier.emplace_back(name);
        }
    return {};
}

}  // namespace

GroupResource GroupResource::parse(std::string_view text) {
    const auto dot = text.find('.');
    return {dot == text.npos ? std::string_view() : text.substr(dot + 1), text.substr(0, dot)};
}

base::Result<std::vector<Rule>> parse_configuration(std::string_view yaml) {
    if (yaml.empty()) return base::invalid_argument("the file is empty");
    messages::Configuration file;
    TRY_VOID(parse_config(
        yaml,
        {{"apiserver.config.k8s.io/v1", "EncryptionConfiguration"}, {"v1", "EncryptionConfig"}},
        &file));
    kinds::FieldErrors errors;
    const Place root("resources", &errors);
    if (file.resources().empty()) root.required("at least one resources is required");
    std::vector<Rule> rules;
    std::set<std::string> kms_names;
    for (int i = 0; i < file.resources_size(); ++i) {
        const messages::Rule& given = file.resources(i);
        Rule& rule = rules.emplace_back();
        rule.resources.assign(given.resources().begin(), given.resources().end());
        validate_resources(rule.resources, root[i] / "resources");
        const Place at = root[i] / "providers";
        if (given.providers().empty()) at.required("at least one " + at.path() + " is required");
        for (int j = 0; j < given.providers_size(); ++j)
            read_provider(given.providers(j), at[j], &kms_names, &rule);
    }
    std::string message;
    for (const auto& error : errors)
        message += (message.empty() ? "" : "; ") + error.to_string();
    if (!message.empty()) return base::invalid_argument(message);
    TRY_VOID(check_masking(rules));
    return rules;
}

}  // namespace apiserver::encryption
