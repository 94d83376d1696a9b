#include "apiserver/encryption/transformer.h"

#include <algorithm>

#include "api/codec/yaml_file.h"
#include "apiserver/config/config_file.h"
#include "apiserver/encryption/readability.h"
#include "base/check.h"
#include "base/conditions.h"
#include "base/file.h"
#include "base/log.h"

namespace apiserver::encryption {
namespace {

constexpr base::Millis kReloadInterval{1000};

ReloadMetrics encryption_reloads() {
    return {"encryption"};
}

void warn_of_ineffective_settings(const std::string& path, const std::vector<Rule>& rules) {
    for (const Rule& rule : rules)
        for (const std::string& name : rule.resources)
            if (!can_match_resource(name))
                LOG_WARN("encryption",
                         "{}: \"{}\" encrypts nothing, because there is no such resource; use the "
                         "plural and the group, as in secrets or deployments.apps",
                         path, name);
}

}  // namespace

Transformer::Transformer(base::Loop& loop, kvstore::Client& store, Options options)
    : loop_(loop), store_(store), options_(std::move(options)) {
    // Until the stored keys are loaded, only plaintext can be read.
    if (!options_.stored.key.empty()) stored_.emplace_back();
    rebuild();
}

base::Status Transformer::open(const Transformer* sequencer) {
    if (sequencer != nullptr) sequencer_ = sequencer;
    if (options_.file.empty()) return {};
    auto text = is_worker() ? base::Result<std::string>(sequencer_->file_.text)
                            : base::read_file(options_.file);
    if (!text) return text.error().with_context("--encryption-provider-config");
    auto file = parse(std::move(*text), sequencer_->file_.deks);
    if (!file) return file.error().with_context("--encryption-provider-config " + options_.file);
    adopt(std::move(*file));
    return {};
}

base::Result<Transformer::File> Transformer::parse(std::string text, DekCaches deks) const {
    File out;
    TRY(out.rules, parse_configuration(text));
    TRY_VOID(api::read_yaml_file(text, options_.file));
    out.text = std::move(text);
    out.deks = std::move(deks);
    for (const Rule& rule : out.rules)
        for (const ProviderConfig& provider : rule.providers) {
            if (provider.type != ProviderConfig::Type::kKms) continue;
            const auto old = file_.plugins.find(provider.kms.name);
            const bool is_same =
                old != file_.plugins.end() && old->second->config() == provider.kms;
            auto& cache = out.deks[provider.kms.name];
            if (!cache) cache = is_same ? old->second->deks() : std::make_shared<DekCache>();
            out.plugins[provider.kms.name] =
                is_same ? old->second : std::make_shared<KmsPlugin>(loop_, provider.kms, cache);
        }
    return out;
}

void Transformer::adopt(File file) {
    file_ = std::move(file);
    if (!is_worker()) {
        encryption_reloads().set_current(file_.text);
        warn_of_ineffective_settings(options_.file, file_.rules);
    }
    rebuild();
    update_health();
}

void Transformer::rebuild() {
    providers_ =
        std::make_shared<const Providers>(file_.rules, stored_, file_.plugins, options_.key_prefix);
    ++generation_;
}

base::Task<bool> Transformer::reload() {
    CO_TRY(std::string text, base::read_file(options_.file));
    if (text == file_.text) co_return false;
    CO_TRY(File file, parse(std::move(text)));
    for (const auto& entry : file.plugins) {
        const std::shared_ptr<KmsPlugin> plugin = entry.second;
        const auto old = file_.plugins.find(entry.first);
        if (old != file_.plugins.end() && old->second == plugin) continue;
        co_await plugin->probe();
        if (!plugin->health()) co_return plugin->health().error();
    }
    // Without them, Secrets that they encrypt are unreadable before and after.
    if (!options_.stored.key.empty()) (void)co_await load_stored_keys(true);
    ReadabilityScan scan{
        std::make_shared<const Providers>(file.rules, stored_, file.plugins, options_.key_prefix),
        providers_, blocking_key_};
    CO_TRY(const auto lost, co_await find_unreadable(&store_, std::move(scan)));
    blocking_key_ = lost ? lost->key : "";
    if (lost) co_return lost->error;
    adopt(std::move(file));
    co_return true;
}

base::Awaitable<void> Transformer::reload_for(const std::vector<Transformer*>* workers) {
    constexpr const char* kFlag = "--encryption-provider-config";
    const auto changed = co_await reload();
    if (!changed) {
        // The error may quote the file.
        base::report_failure(base::ConditionType::kReload, kFlag, "");
        encryption_reloads().count_reload(false);
        if (std::exchange(reload_error_, changed.error().message) != changed.error().message)
            LOG_ERROR("encryption", "cannot reload {}; the previous configuration stays in use: {}",
                      options_.file, reload_error_);
        co_return;
    }
    reload_error_.clear();
    base::report_success(base::ConditionType::kReload, kFlag);
    if (!*changed) co_return;
    for (Transformer* worker : *workers)
        worker->loop_.post([worker, text = file_.text, deks = file_.deks] {
            auto file = worker->parse(text, deks);
            CHECK(file.has_value(), "the sequencer has accepted the same text");
            worker->adopt(std::move(*file));
        });
    encryption_reloads().count_reload(true);
    LOG_INFO("encryption", "reloaded {} ({})", options_.file, hash_label(file_.text));
}

base::Awaitable<void> Transformer::run(std::vector<Transformer*> workers) {
    if (options_.file.empty()) co_return;
    for (;;) {
        if (options_.automatic_reload && !is_worker()) co_await reload_for(&workers);
        const std::shared_ptr<const Providers> providers = providers_;
        for (const auto& entry : providers->plugins()) {
            if (!entry.second->is_probe_due()) continue;
            co_await entry.second->probe();
            if (entry.second->health()) ++generation_;
            update_health();
        }
        if (auto slept = co_await base::sleep_for(kReloadInterval); !slept) co_return;
    }
}

void Transformer::update_health() {
    std::string errors;
    for (const auto& [name, plugin] : file_.plugins) {
        base::report_attempt(base::ConditionType::kKmsPlugin, name, plugin->health());
        if (!plugin->health())
            errors += (errors.empty() ? "" : "; ") + plugin->health().error().message;
    }
    *kms_errors_.lock() = std::move(errors);
}

base::Task<void> Transformer::load_stored_keys(bool serializable) {
    etcdserverpb::RangeRequest request;
    request.set_key(options_.stored.key);
    request.set_serializable(serializable);
    CO_TRY(const auto found, co_await store_.range(std::move(request)));
    if (found.kvs().empty())
        co_return base::unavailable(options_.stored.key + " is not in the datastore yet");
    if (found.kvs(0).mod_revision() == stored_revision_) co_return base::Status();
    const auto text = options_.stored.to_configuration(found.kvs(0).value());
    if (!text)
        co_return base::unavailable("cannot read the encryption keys in " + options_.stored.key +
                                    ": " + text.error().message);
    CO_TRY(auto rules, parse_configuration(*text));
    stored_ = std::move(rules.front().providers);
    stored_revision_ = found.kvs(0).mod_revision();
    rebuild();
    co_return base::Status();
}

base::Task<Decrypted> Transformer::decrypt_with_known_keys(std::string key, std::string value,
                                                           Patience patience) {
    const std::shared_ptr<const Providers> providers = providers_;
    co_return co_await providers->decrypt(std::move(key), std::move(value), patience);
}

base::Task<Decrypted> Transformer::decrypt(std::string key, std::string value, Patience patience) {
    // A key is stored before its first use, so the member that returned the value has it, and no
    // quorum is needed. The last attempt is for a client that has moved to another member.
    for (int attempt = 0;; ++attempt) {
        auto out = co_await decrypt_with_known_keys(key, value, patience);
        if (!may_lack_stored_key(key, out) || attempt == 2) co_return out;
        CO_TRY_VOID(co_await load_stored_keys(attempt == 0));
    }
}

}  // namespace apiserver::encryption
