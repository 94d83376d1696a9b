#include "hosts/keys/keeper.h"

#include <algorithm>

#include "base/file.h"
#include "base/log.h"
#include "base/metrics.h"
#include "base/process_status.h"
#include "hosts/keys/join.h"
#include "hosts/coordination/key_changes.h"
#include "hosts/keys/key_handover.h"
#include "hosts/coordination/put_at.h"
#include "hosts/keys/quorum_time.h"
#include "hosts/keys/stored_keyring.h"
#include "net/tls_changes.h"

namespace hosts {

namespace pb = etcdserverpb;

namespace {

// Puts the keyring where the last one seen is (0: none), and answers whether it was still there.
base::Task<bool> replace(kvstore::Client* store, std::string sealed, std::int64_t at_revision) {
    pb::TxnRequest txn = put_at(at_revision, kKeyringKey, std::move(sealed));
    CO_TRY(const auto done, co_await store->txn(std::move(txn)));
    co_return done.succeeded();
}

// `coxctl revoke` waits for this.
base::Status report_serial(const Keyring& keyring, const HostFiles& files) {
    TRY(const std::string key, files.node_key());
    TRY(const std::string public_key, node_public_key(key));
    base::metrics()
        .gauge("coxswain_keyring_serial", "Number of revocation steps that this node has applied.",
               {{"public_key", public_key}})
        .set(keyring.serial);
    base::published_status().lock()->keyring = {keyring.serial, public_key};
    return {};
}

// After the keyring's file, which the old key can open too: either file may be the last one written
// before a crash.
base::Status replace_cluster_key(const HostFiles& files, const std::string& key,
                                 std::int64_t serial) {
    TRY(const std::string old, base::read_file(files.path("cluster.key")));
    const std::string kept = files.path("cluster.key.before-") + std::to_string(serial);
    TRY_VOID(base::write_file_atomic(kept, old, 0600));
    LOG_WARN("keys", "cluster.key was replaced; earlier snapshots need {}", kept);
    return files.write_cluster_key(key);
}

base::Status refresh_from(const Keyring& keyring, const KeeperOptions& options) {
    base::metrics()
        .gauge("coxswain_secrets_encryption_keys",
               "Number of keys for Secrets in this node's keyring.")
        .set(std::ssize(keyring.secrets.keys));
    base::published_status().lock()->secret_keys = std::ssize(keyring.secrets.keys);
    HostIdentity host;
    host.name = options.name;
    host.addresses = options.addresses;
    host.api_url = api_url(keyring, options.own_api_url);
    const auto written = options.files.refresh(keyring, host, options.lifetimes, Clock::now());
    // A revocation is in force once its serial is reported, even if a later file has failed.
    ++net::g_tls_file_changes;
    if (!written) return written.error();
    for (const auto& file : *written)
        LOG_INFO("keys", "updated {}/{}", options.files.directory(), file);
    return {};
}

}  // namespace

base::Result<std::int64_t> refresh(const KeeperOptions& options) {
    TRY(const Keyring keyring, options.files.open_keyring());
    // The Keeper reports a wrong clock, and tries again.
    if (const auto done = refresh_from(keyring, options); !done && !is_wrong_clock(done.error()))
        return done.error();
    return keyring.serial;
}

Keeper::Keeper(base::Loop& loop, std::shared_ptr<kvstore::Client> store, KeeperOptions options,
               std::int64_t serial)
    : store_(std::move(store)),
      options_(std::move(options)),
      started_at_serial_(serial),
      meanwhile_(loop),
      tasks_(loop) {}

void Keeper::start() {
    tasks_.spawn("keeper of the host's keys", run());
}

base::Awaitable<void> Keeper::run() {
    using base::Millis;
    const Millis often = options_.lifetimes.certificate / 30;
    const Millis pause = std::clamp(often, Millis(1000), Millis(30'000));
    base::Retry retry({Millis(2000), pause}, base::ConditionType::kHostFiles);
    Clock::time_point next_warning;
    while (!tasks_.stopping()) {
        // A write of the keyring can wait for a leader for many seconds.
        meanwhile_.every(pause, [this] { (void)refresh(options_); });
        auto keyring = co_await follow();
        meanwhile_.cancel();
        if (keyring && Clock::now() >= next_warning) {
            next_warning = Clock::now() + std::chrono::hours(24);
            for (const auto& text : expiring_adopted_cas(*keyring, options_.lifetimes, Clock::now()))
                LOG_WARN("keys", "{}", text);
        }
        base::Status done =
            keyring ? refresh_from(*keyring, options_) : base::Status(keyring.error());
        // A wrong clock withholds only new certificates. The revocations and the CAs are in force.
        if (!done && is_wrong_clock(done.error())) clock_ = std::exchange(done, {});
        if (done && keyring->restart_serial > started_at_serial_) {
            LOG_WARN("keys", "restarting, to end all connections that revoked keys have opened");
            co_return options_.restart();
        }
        if (done) done = report_serial(*keyring, options_.files);
        if (const base::Status& cause = done ? clock_ : done; !cause && !tasks_.stopping())
            LOG_ERROR("keys", "cannot renew this node's certificates: {}", cause.error().message);
        base::report_attempt(base::ConditionType::kClock, "", clock_);
        if (done) retry.succeeded();
        Millis wait = done ? pause : retry.failed(done.error().message);
        if (!std::exchange(clock_, {})) wait = std::min(wait, Millis(5000));
        if (auto slept = co_await wait_for_change(wait); !slept) co_return;
    }
}

base::Task<void> Keeper::wait_for_change(base::Millis pause) {
    constexpr base::Millis kLeast{1000};
    CO_TRY_VOID(co_await base::sleep_for(kLeast));
    pb::RangeRequest request;
    request.set_key(std::string(kKeyringKey));
    request.set_serializable(true);
    request.set_keys_only(true);
    const auto found = co_await store_->range(request);
    // API servers cannot write Secrets while it is missing.
    if (!found || found->kvs().empty() || found->kvs(0).mod_revision() != seen_revision_)
        co_return base::Status();
    co_return co_await wait_for_keys(store_.get(), request, found->header().revision(),
                                     pause - kLeast);
}

base::Result<bool> Keeper::renew_by_quorum_time(Keyring* keyring) {
    Keyring trial = *keyring;
    TRY(const bool is_due, renew(&trial, options_.lifetimes, Clock::now()));
    if (is_due) clock_ = QuorumTime::measure(options_.files).check_confirmed();
    if (!is_due || !clock_) return false;
    // Again, because the clock may have been corrected since the trial.
    return renew(keyring, options_.lifetimes, Clock::now());
}

base::Task<Keyring> Keeper::follow() {
    const auto in_file = options_.files.cluster_key();
    if (!in_file && cluster_key_.empty()) co_return in_file.error();
    const std::string saved_key = cluster_key_ = in_file.value_or(cluster_key_);
    CO_TRY(std::string own, options_.files.keyring());
    std::string cluster_key = options_.files.key_for(own, saved_key);
    const auto local = open_keyring(own, cluster_key);
    pb::RangeRequest request;
    request.set_key(std::string(kKeyringKey));
    // What this member has will do, and a standby answers nothing else: a change is made only where
    // nobody made another.
    request.set_serializable(true);
    const auto stored = co_await store_->range(std::move(request));
    if (!stored) co_return open_keyring(own, cluster_key);
    if (stored->kvs_size() == 0) {
        // A host that has just joined has nothing of the store yet, and need not succeed.
        (void)co_await replace(store_.get(), own, 0);
        co_return open_keyring(own, cluster_key);
    }
    const auto& kv = stored->kvs(0);
    seen_revision_ = kv.mod_revision();
    cluster_key = options_.files.key_for(kv.value(), cluster_key);
    auto keyring = open_stored_keyring(kv.value(), cluster_key);
    if (!keyring) co_return keyring.error().with_context("the keyring in the datastore");
    if (local && local->is_newer_than(*keyring)) {
        seen_revision_ = 0;  // to try again soon
        // The write fails if this member is only catching up.
        (void)co_await replace(store_.get(), own, kv.mod_revision());
        co_return local;
    }
    // If an older keyring has replaced the current one, this file may have the last copy of a key.
    const bool lacks_keys = local && keyring->secrets.merge(local->secrets);
    if (kv.value() != own && !lacks_keys) CO_TRY_VOID(options_.files.write_keyring(kv.value()));
    if (cluster_key != saved_key && !lacks_keys)
        CO_TRY_VOID(replace_cluster_key(options_.files, cluster_key, keyring->serial));
    CO_TRY(const bool is_new, renew_by_quorum_time(&*keyring));
    if (!is_new && !lacks_keys) co_return std::move(*keyring);
    CO_TRY(std::string sealed, seal_keyring(*keyring, cluster_key));
    const auto is_ours = co_await replace(store_.get(), sealed, kv.mod_revision());
    // Another member was quicker, or there is no quorum, perhaps for want of valid certificates.
    if (!is_ours || !*is_ours) co_return open_keyring(kv.value(), cluster_key);
    if (lacks_keys) LOG_WARN("keys", "restored keys for Secrets that the datastore had lost");
    if (is_new)
        LOG_INFO("keys",
                 "updated the cluster's CAs; each earlier CA stays trusted until it expires");
    CO_TRY_VOID(options_.files.write_keyring(sealed));
    co_return std::move(*keyring);
}

}  // namespace hosts
