#pragma once
// KmsPlugin: envelope encryption with one KMS v2 plugin on a Unix socket. The plugin encrypts a
// random seed once per key ID, and each value gets a key that is derived from that seed. So the
// plugin is called only for health checks, and for the first use of a seed. Belongs to one loop,
// and never blocks it. The caller keeps it alive until its coroutines have returned.

#include <map>
#include <memory>
#include <string>

#include "apiserver/encryption/config.h"
#include "apiserver/encryption/dek_cache.h"
#include "base/coro.h"
#include "net/client.h"

namespace apiserver::encryption {

struct Decrypted {
    std::string plaintext;
    // A write would store it with another provider or key.
    bool stale = false;
};

// How long a decryption may wait for a KMS plugin.
enum class Patience {
    kFull,  // the provider's timeout
    // For the watch cache, where all resources wait: at most a second, and not at all while calls
    // fail slowly.
    kBrief,
};

class KmsPlugin {
  public:
    KmsPlugin(base::Loop& loop, KmsConfig config, std::shared_ptr<DekCache> deks);

    const KmsConfig& config() const { return config_; }
    const std::shared_ptr<DekCache>& deks() const { return deks_; }

    // Checks the plugin's status, and replaces the seed if its key ID has changed. Sets health().
    base::Awaitable<void> probe();
    bool is_probe_due() const;
    const base::Status& health() const { return health_; }

    // `context` is authenticated with the value. Unavailable before the first successful probe,
    // and from three minutes after the last one.
    base::Task<std::string> encrypt(std::string context, std::string plaintext);
    // DataLoss if the value is corrupt. Unavailable if the plugin does not decrypt its seed. After
    // a call that did not reach the plugin, that is returned at once until a probe does. After any
    // other failure, it is returned at once for that seed for up to a second.
    base::Task<Decrypted> decrypt(std::string context, std::string value, Patience patience);

  private:
    base::Task<void> check_status();
    base::Task<void> replace_seed(std::string key_id);
    // Repeats a call that fails quickly, unless the previous one failed every attempt.
    base::Task<std::string> decrypt_key(std::string request, base::Millis timeout);
    template <class Response>
    base::Task<Response> call(const char* method, std::string request, base::Millis timeout);
    base::Error failure(std::string_view why) const;

    KmsConfig config_;
    net::GrpcChannel channel_;
    base::Status health_;
    bool reachable_ = true;
    bool is_decrypt_failing_ = false;
    bool fails_slowly_ = false;
    // By the ID of the seed. Many values share one, and must not cost a call each.
    std::map<std::string, base::Error> recent_failures_;
    base::SteadyTime failures_expire_{};
    base::SteadyTime next_probe_{};
    std::string version_;  // of the plugin's API; it must not change

    base::SteadyTime seed_expires_{};  // zero until a probe has succeeded

    std::shared_ptr<DekCache> deks_;
};

}  // namespace apiserver::encryption
