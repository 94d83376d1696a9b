#pragma once
// Providers: one configuration in force. It tells which providers apply to a datastore key, and
// transforms values with them. It never changes, and belongs to the loop of its KMS plugins. The
// caller keeps it alive until its coroutines have returned.

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "apiserver/encryption/config.h"
#include "apiserver/encryption/kms_plugin.h"

namespace apiserver::encryption {

// It holds a private key, so it is stored like a Secret.
inline constexpr std::string_view kFrontProxyKey = "/coxswain/front-proxy";

// The resource whose object is stored at `key`; nullopt for other keys. It may point into `key`.
std::optional<GroupResource> resource_of_key(std::string_view key);
bool is_stored_like_secret(std::string_view key);
// Whether a name in a rule, such as "secrets" or "*.apps", can match a resource. A group that is
// not built in can if it is a valid group of a CRD.
bool can_match_resource(std::string_view name);

// By provider name.
using KmsPlugins = std::map<std::string, std::shared_ptr<KmsPlugin>>;

class Providers {
  public:
    // `for_secrets` follow the providers that `rules` give Secrets, but precede them if only
    // `for_secrets` would encrypt. `plugins` has those of `rules`. `key_prefix`: as in Options.
    Providers(const std::vector<Rule>& rules, const std::vector<ProviderConfig>& for_secrets,
              KmsPlugins plugins, std::string key_prefix = "/registry");

    const KmsPlugins& plugins() const { return plugins_; }
    // Whether a rule applies to the key. Other keys are stored as they are.
    bool covers(std::string_view key) const { return find(key) != nullptr; }
    // InvalidArgument, naming a resource and a provider, unless this can decrypt all that `writer`
    // would store.
    base::Status check_reads(const Providers& writer) const;

    // With the first provider. Only a KMS provider can fail.
    base::Task<std::string> encrypt(std::string key, std::string plaintext) const;
    // With the first provider whose prefix matches and that succeeds. NotFound if none matches,
    // DataLoss for a wrong key or a corrupt value, Unavailable if a KMS plugin failed.
    base::Task<Decrypted> decrypt(std::string key, std::string value,
                                  Patience patience = Patience::kFull) const;

  private:
    using Chain = std::vector<ProviderConfig>;
    const Chain* find(std::string_view key) const;
    const Chain* find(const GroupResource& of) const;

    // By group, then by resource. Both may be "*".
    std::map<std::string, std::map<std::string, Chain, std::less<>>, std::less<>> chains_;
    KmsPlugins plugins_;
    std::string key_prefix_;
};

}  // namespace apiserver::encryption
