#include "tools/coxswain/check_config.h"

#include "apiserver/encryption/readability.h"
#include "apiserver/encryption/transformer.h"
#include "base/blocking.h"
#include "base/log.h"
#include "hosts/node/config_check.h"
#include "kvstore/admin/import.h"
#include "kvstore/client/remote_client.h"
#include "tools/coxswain/control_role.h"
#include "tools/coxswain/host_role.h"

namespace tools {
namespace {

namespace encryption = apiserver::encryption;
using ProvidersPtr = std::shared_ptr<const encryption::Providers>;

// This node's member, or etcd during a migration.
base::Result<kvstore::RemoteClientOptions> running_datastore(const Config& config) {
    const bool is_etcd = !config.store.etcd_server.empty();
    TRY(const auto endpoint,
        net::Endpoint::parse(is_etcd ? config.store.etcd_server : client_url(config)));
    kvstore::RemoteClientOptions out;
    out.endpoints = {endpoint};
    if (!config.insecure) out.tls = (is_etcd ? config.store.etcd_tls : config.tls).client();
    return out;
}

base::Task<void> check_snapshot(ProvidersPtr providers, std::string path) {
    CO_TRY(const auto source, open_snapshot_source(path, "/registry/"));
    for (;;) {
        CO_TRY(const auto page, source->next());
        if (page.empty()) co_return base::Status();
        for (const auto& kv : page)
            CO_TRY_VOID(co_await encryption::check_readable(providers, kv.key(), kv.value()));
    }
}

// During a rollout both serve, and a rollback returns to the current one.
base::Task<void> check_interchangeable(encryption::Transformer* current,
                                       encryption::Transformer* next) {
    for (auto* one : {current, next}) {
        CO_TRY_VOID(one->open(nullptr));
        CO_TRY_VOID(co_await one->load_stored_keys(true));
    }
    if (const auto done = current->providers()->check_reads(*next->providers()); !done)
        co_return base::invalid_argument(
            "--encryption-provider-config: the current configuration " + done.error().message +
            "; first roll out that provider in second place");
    if (const auto done = next->providers()->check_reads(*current->providers()); !done)
        co_return base::invalid_argument("--encryption-provider-config: the new configuration " +
                                         done.error().message +
                                         "; keep that provider in second place");
    co_return base::Status();
}

base::Task<void> check_data(base::Loop* loop, const Config* config, std::string data,
                            bool inspects) {
    CO_TRY(auto endpoint, running_datastore(*config));
    const auto store = kvstore::make_remote_client(*loop, std::move(endpoint));
    CO_TRY(auto options, encryption_options(*config));
    encryption::Transformer transformer(*loop, *store, options);
    // ApiRole::check() has logged the warnings about this file.
    base::set_log_level(base::LogLevel::kError);
    if (const std::string_view prefix = kBesideEncryption; data.starts_with(prefix)) {
        options.file = data.substr(prefix.size());
        encryption::Transformer current(*loop, *store, options);
        co_return co_await check_interchangeable(&current, &transformer);
    }
    CO_TRY_VOID(transformer.open(nullptr));
    base::set_log_level(base::LogLevel::kWarn);
    if (const std::string_view prefix = kWithRunningKeys; data.starts_with(prefix)) {
        data.erase(0, prefix.size());
        CO_TRY_VOID(co_await transformer.load_stored_keys(true));
    }
    if (data != kRunningDatastore) co_return co_await check_snapshot(transformer.providers(), data);
    // Before a migration, etcd has no keyring.
    if (!config->host_dir.empty()) (void)co_await transformer.load_stored_keys(true);
    encryption::ReadabilityScan scan{.providers = transformer.providers()};
    const auto unreadable = co_await encryption::find_unreadable(store.get(), std::move(scan));
    if (!unreadable && inspects)
        co_return unreadable.error().with_context("cannot read the stored objects");
    if (!unreadable)
        LOG_WARN("config", "cannot check whether the stored objects can be decrypted: {}",
                 unreadable.error().message);
    else if (const auto& found = *unreadable)
        co_return found->error;
    co_return base::Status();
}

base::Status check_roles(ConfigReader& reader, const std::string& data, bool inspects) {
    const Config& config = reader.config;
    TRY_VOID(metric_filter(config));
    TRY_VOID(complete(reader, subcommand::kServer));
    if (!inspects) TRY_VOID(HostRole::prepare(config));
    TRY_VOID(validate(config, subcommand::kServer));
    TRY_VOID(StoreRole::check(config));
    if (!config.serves_api()) return {};
    TRY_VOID(ApiRole::check(config));
    TRY_VOID(ControlRole::check(config));
    if (data.empty()) return {};
    return base::run_blocking<void>(
        [&](base::Loop& loop) { return check_data(&loop, &config, data, inspects); });
}

}  // namespace

base::Status check_server_config(const std::string& file, const std::string& data, bool inspects) {
    base::set_log_level(inspects ? base::LogLevel::kError : base::LogLevel::kWarn);
    ConfigReader reader(subcommand::kServer, "server");
    TRY_VOID(reader.add_config_file(file));
    TRY_VOID(reader.finish());
    const auto valid = check_roles(reader, data, inspects);
    return valid ? valid : with_origin(valid.error(), reader.given());
}

}  // namespace tools
