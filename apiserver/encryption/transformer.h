#pragma once
// Transformer: keeps the Providers of one API loop current. They come from the configuration file,
// which it reloads, and from the keys that the cluster keeps in its datastore. Only the sequencer's
// reads the file, and it passes each new version to those of the workers. Used on its loop.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "apiserver/encryption/options.h"
#include "apiserver/encryption/providers.h"
#include "base/guarded.h"
#include "kvstore/client.h"

namespace apiserver::encryption {

class Transformer {
  public:
    // `store` returns values as they are stored. It and `loop` outlive this.
    Transformer(base::Loop& loop, kvstore::Client& store, Options options);

    // Reads the file, or takes what `sequencer` has read; that one outlives this, and is not
    // running yet.
    base::Status open(const Transformer* sequencer);
    // Probes the KMS plugins and reloads the file until the task is cancelled. `workers` outlive
    // it.
    base::Awaitable<void> run(std::vector<Transformer*> workers);

    const Options& options() const { return options_; }
    // Never null.
    const std::shared_ptr<const Providers>& providers() const { return providers_; }
    // Grows whenever a value that could not be decrypted may have become readable.
    std::uint64_t generation() const { return generation_; }
    // The errors of the sequencer's last KMS probes, so that all workers agree; "" if none.
    std::string kms_errors() const { return *sequencer_->kms_errors_.lock(); }

    // Whether the stored keys apply to the datastore key.
    bool uses_stored_keys(std::string_view key) const {
        return !options_.stored.key.empty() && is_stored_like_secret(key);
    }
    // The mod revision of the stored keys in providers(); 0 until they are loaded. Nothing may be
    // written with them unless the same transaction confirms this revision.
    std::int64_t stored_revision() const { return stored_revision_; }
    // Reads the stored keys; if `serializable`, from this member alone. Unavailable if they are
    // missing or unreadable.
    base::Task<void> load_stored_keys(bool serializable);

    // As Providers::decrypt(), but looks for newer stored keys before it gives up.
    base::Task<Decrypted> decrypt(std::string key, std::string value,
                                  Patience patience = Patience::kFull);
    // The parts of decrypt(), for a caller that looks for newer keys once for many values.
    base::Task<Decrypted> decrypt_with_known_keys(std::string key, std::string value,
                                                  Patience patience);
    bool may_lack_stored_key(std::string_view key, const base::Result<Decrypted>& result) const {
        return !result && result.error().code == base::Code::kNotFound && uses_stored_keys(key);
    }

  private:
    using DekCaches = std::map<std::string, std::shared_ptr<DekCache>>;  // by provider name
    // A version of the file.
    struct File {
        std::string text;
        std::vector<Rule> rules;
        KmsPlugins plugins;
        DekCaches deks;  // of those plugins
    };
    // Keeps the plugins whose settings are unchanged, with their seeds. A worker passes the
    // sequencer's `deks` for the same text.
    base::Result<File> parse(std::string text, DekCaches deks = {}) const;
    void adopt(File file);
    void rebuild();
    void update_health();
    bool is_worker() const { return sequencer_ != this; }
    // False if the file is unchanged. Fails if an object would become unreadable.
    base::Task<bool> reload();
    base::Awaitable<void> reload_for(const std::vector<Transformer*>* workers);

    base::Loop& loop_;
    kvstore::Client& store_;
    Options options_;
    const Transformer* sequencer_ = this;
    mutable base::Guarded<std::string> kms_errors_;  // read by the workers
    File file_;
    std::string reload_error_;  // the last one that was logged
    std::string blocking_key_;  // the object that the last rejected file could not decrypt
    std::vector<ProviderConfig> stored_;
    std::int64_t stored_revision_ = 0;
    std::shared_ptr<const Providers> providers_;
    std::uint64_t generation_ = 0;
};

}  // namespace apiserver::encryption
