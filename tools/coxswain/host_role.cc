#include "tools/coxswain/host_role.h"

#include <atomic>

#include "api/address_range.h"
#include "base/blocking.h"
#include "base/file.h"
#include "base/log.h"
#include "hosts/coordination/fence.h"
#include "hosts/coordination/requests.h"
#include "hosts/keys/join.h"
#include "hosts/keys/keeper.h"
#include "hosts/system/own_address.h"
#include "hosts/node/self_restart.h"
#include "hosts/worker/pod_tunnel.h"
#include "tools/coxswain/api_role.h"

namespace tools {

namespace {

std::int64_t g_prepared_serial = 0;

// Where others find this host: in its certificate.
std::vector<std::string> own_hosts(const Config& c) {
    std::vector<std::string> urls = c.store.listen_client;
    urls.insert(urls.end(), {c.store.advertise_peer, c.store.advertise_client, c.store.listen_peer,
                             c.api.listen_api});
    std::vector<std::string> out;
    for (const auto& url : urls) {
        const auto endpoint = net::Endpoint::parse(url);
        if (endpoint && !is_everywhere(endpoint->host)) out.push_back(endpoint->host);
    }
    if (!c.api.advertise_address.empty()) out.push_back(c.api.advertise_address);
    if (!c.store.vip.empty()) out.push_back(c.store.vip);
    // The service `kubernetes`.
    if (const auto range = api::parse_range(c.api.service_range))
        out.push_back(api::address_at(*range, 0));
    return out;
}

// Of this host alone: by the address that it tells of its store, and the port of its API.
std::string own_api_url(const Config& c) {
    const auto known = net::Endpoint::parse(client_url(c));
    const auto api = net::Endpoint::parse(c.api.listen_api);
    if (!known || !api) return {};
    const std::string& listened = is_everywhere(api->host) ? c.api.advertise_address : api->host;
    const std::string& host = c.store_endpoints.empty() ? known->host : listened;
    return "https://" + net::Endpoint{host, api->port}.to_string();
}

base::Result<hosts::KeeperOptions> keeper_options(const Config& c) {
    TRY_VOID(c.lifetimes.check());
    hosts::HostFiles files = host_files(c);
    files.set_stores(c.store_endpoints);
    return hosts::KeeperOptions{std::move(files), c.lifetimes,    c.name,
                                own_hosts(c),     own_api_url(c), restart_self};
}

// The Keeper's reads are serializable, so a member that is cut off would serve it an old keyring
// forever. These reads are linearizable, and move the shared client away from such a member.
base::Awaitable<void> confirm_keyring(std::shared_ptr<kvstore::Client> store,
                                      hosts::KeeperOptions options, base::TaskGroup* tasks,
                                      std::atomic<bool>* has_caught_up) {
    while (!tasks->stopping()) {
        auto request = hosts::range_of(hosts::kKeyringKey);
        request.set_keys_only(*has_caught_up);
        const auto found = co_await store->range(std::move(request));
        if (tasks->stopping()) co_return;
        if (!*has_caught_up && found && !found->kvs().empty() &&
            found->kvs(0).value() == options.files.keyring().value_or(""))
            *has_caught_up = hosts::refresh(options).has_value();
        const base::Millis pause(*has_caught_up ? 2000 : 100);
        if (auto slept = co_await base::sleep_for(pause); !slept) co_return;
    }
}

struct RunningHostRole final : HostRole {
    ~RunningHostRole() override { stop(); }

    bool has_caught_up() const override { return is_current; }

    void stop() override {
        if (!std::exchange(started, false)) return;
        base::run_on(loop, [this] {
            if (remote) remote->give_up();
            return tasks.stop();
        });
        base::run_on(loop, [this] { return keeper->stop(); });
        loop.run_and_wait([this] {
            keeper.reset();
            remote.reset();
        });
        loop.stop();
        loop.join();
    }

    base::Loop loop{"keys"};
    std::unique_ptr<hosts::Keeper> keeper;
    base::TaskGroup tasks{loop};
    std::shared_ptr<kvstore::Client> remote;  // unless the datastore is in this process
    std::atomic<bool> is_current{false};
    bool started = false;
};

}  // namespace

base::Status HostRole::prepare(const Config& config) {
    if (config.host_dir.empty()) return {};
    TRY(const auto options, keeper_options(config));
    const auto refreshed = hosts::refresh(options);
    g_prepared_serial = refreshed.value_or(0);
    return refreshed ? base::Status() : refreshed.error().with_context("--host-dir");
}

base::Result<std::unique_ptr<HostRole>> HostRole::start(const Config& config, StoreRole* store) {
    TRY(auto options, keeper_options(config));
    TRY(const auto remote, remote_store_options(config));
    auto impl = std::make_unique<RunningHostRole>();
    impl->loop.start();
    base::Status tunnel;
    impl->loop.run_and_wait([&] {
        if (!config.store.pod_network.empty())
            tunnel = start_pod_tunnel(impl->loop, impl->tasks, config.host_dir);
        if (store == nullptr) {
            impl->remote = kvstore::make_remote_client(impl->loop, remote);
            impl->tasks.spawn("keyring", confirm_keyring(impl->remote, options, &impl->tasks,
                                                         &impl->is_current));
        }
        impl->keeper = std::make_unique<hosts::Keeper>(
            impl->loop, store != nullptr ? store->client(impl->loop) : impl->remote,
            std::move(options), g_prepared_serial);
        impl->keeper->start();
        const hosts::HostFiles files = host_files(config);
        if (store != nullptr && config.serves_api() && base::read_file(files.path(hosts::kMigrationFile)))
            impl->tasks.spawn("fence", stop_serving_when_fenced(store->client(impl->loop), files,
                                                                !config.store.etcd_server.empty()));
    });
    // A full disk must not keep the member from starting.
    if (!tunnel)
        LOG_ERROR("main", "cannot reach webhooks through kubelets: {}", tunnel.error().message);
    impl->started = true;
    return impl;
}

}  // namespace tools
