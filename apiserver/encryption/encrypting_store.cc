#include "apiserver/encryption/encrypting_store.h"

#include <algorithm>

#include "apiserver/encryption/stored_object.h"
#include "apiserver/encryption/transformer.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "kvstore/client/compare.h"
#include "kvstore/mvcc/record.h"

namespace apiserver::encryption {

namespace pb = etcdserverpb;

namespace {

// What readers get instead of a value that cannot be decrypted.
std::string unreadable(std::string_view value, const base::Error& error) {
    if (!is_encrypted(value)) return std::string(kRejectedPlaintext).append(value);
    return std::string(value).append(error.code == base::Code::kDataLoss ? kFailedDecryption : "");
}

base::Error internal_error(const std::string& context, const base::Error& cause) {
    return {base::Code::kInternal, context + ": " + cause.message};
}

class DecryptingWatcher final : public kvstore::Watcher {
  public:
    DecryptingWatcher(std::shared_ptr<kvstore::Watcher> inner, Transformer& transformer,
                      bool with_previous)
        : inner_(std::move(inner)), transformer_(transformer), with_previous_(with_previous) {}

    base::Task<kvstore::WatchUpdate> next() override {
        auto update = co_await inner_->next();
        if (!update) co_return update;
        for (auto& event : update->events)
            if (transformer_.providers()->covers(event->key)) event = co_await decrypt(event);
        co_return update;
    }
    void cancel() override { inner_->cancel(); }
    std::int64_t created_revision() const override { return inner_->created_revision(); }

  private:
    using EventPtr = std::shared_ptr<const kvstore::Event>;

    static kvstore::RecordView parse(std::string_view bytes) {
        const auto record = kvstore::RecordView::parse(bytes);
        CHECK(record.has_value());
        return *record;
    }

    base::Awaitable<EventPtr> decrypt(EventPtr event) {
        // Not copied as a whole: unless it was requested, the datastore may still set `previous`.
        auto out = std::make_shared<kvstore::Event>();
        out->is_delete = event->is_delete;
        out->key = event->key;
        out->replaced = event->replaced;
        if (with_previous_ && !event->previous.empty()) {
            auto record = parse(event->previous);
            std::string value(record.value);
            // If it is unreadable, it counts as compacted.
            const auto before =
                co_await transformer_.decrypt(event->key, std::move(value), Patience::kBrief);
            if (before) {
                record.value = before->plaintext;
                out->previous = record.encode();
            }
        }
        auto record = parse(event->record);
        std::string value(record.value);
        if (!event->is_delete) {
            auto decrypted = co_await transformer_.decrypt(event->key, value, Patience::kBrief);
            value =
                decrypted ? std::move(decrypted->plaintext) : unreadable(value, decrypted.error());
        }
        record.value = value;
        out->record = record.encode();
        co_return out;
    }

    std::shared_ptr<kvstore::Watcher> inner_;
    Transformer& transformer_;
    bool with_previous_;
};

}  // namespace

EncryptingStore::EncryptingStore(base::Loop& loop, std::shared_ptr<kvstore::Client> inner,
                                 Options options)
    : inner_(std::move(inner)),
      transformer_(std::make_unique<Transformer>(loop, *inner_, std::move(options))) {}

EncryptingStore::~EncryptingStore() = default;

base::Result<std::shared_ptr<EncryptingStore>> EncryptingStore::open(
    base::Loop& loop, std::shared_ptr<kvstore::Client> inner, Options options,
    const EncryptingStore* sequencer) {
    std::shared_ptr<EncryptingStore> out(
        new EncryptingStore(loop, std::move(inner), std::move(options)));
    out->is_worker_ = sequencer != nullptr;
    TRY_VOID(out->transformer_->open(out->is_worker_ ? sequencer->transformer_.get() : nullptr));
    return out;
}

EncryptingStore* EncryptingStore::of(kvstore::Client& store) {
    return dynamic_cast<EncryptingStore*>(&store);
}

void EncryptingStore::start(base::TaskGroup& tasks, const std::vector<EncryptingStore*>& workers) {
    std::vector<Transformer*> followers;
    followers.reserve(workers.size());
    for (EncryptingStore* worker : workers)
        followers.push_back(worker->transformer_.get());
    tasks.spawn("encryption configuration", transformer_->run(std::move(followers)));
    if (!is_worker_ && !transformer_->options().file.empty())
        tasks.spawn("front-proxy CA encryption", keep_front_proxy_current());
}

bool EncryptingStore::has_health_check() const {
    const Options& options = transformer_->options();
    return (!options.file.empty() && options.automatic_reload) ||
           !transformer_->providers()->plugins().empty();
}

std::string EncryptingStore::health() const {
    return transformer_->kms_errors();
}

bool EncryptingStore::needs_transformation(const pb::RangeRequest& request) const {
    if (request.count_only() || request.keys_only()) return false;
    return !request.range_end().empty() || transformer_->providers()->covers(request.key());
}

bool EncryptingStore::needs_transformation(const pb::RequestOp& operation) const {
    CHECK(!operation.has_request_txn());
    if (operation.has_request_range()) return needs_transformation(operation.request_range());
    return operation.has_request_put() &&
           transformer_->providers()->covers(operation.request_put().key());
}

base::Task<pb::RangeResponse> EncryptingStore::range(pb::RangeRequest request) {
    if (needs_transformation(request)) return decrypting_range(std::move(request));
    return inner_->range(std::move(request));
}

base::Task<pb::PutResponse> EncryptingStore::put(pb::PutRequest request) {
    if (transformer_->providers()->covers(request.key())) return encrypting_put(std::move(request));
    return inner_->put(std::move(request));
}

base::Task<pb::TxnResponse> EncryptingStore::txn(pb::TxnRequest request) {
    const auto needs = [this](const pb::RequestOp& op) { return needs_transformation(op); };
    if (std::ranges::any_of(request.success(), needs) ||
        std::ranges::any_of(request.failure(), needs))
        return encrypting_txn(std::move(request));
    return inner_->txn(std::move(request));
}

base::Task<std::shared_ptr<kvstore::Watcher>> EncryptingStore::watch(
    kvstore::WatchOptions options) {
    const bool with_previous = options.previous;
    CO_TRY(auto inner, co_await inner_->watch(std::move(options)));
    std::shared_ptr<kvstore::Watcher> out =
        std::make_shared<DecryptingWatcher>(std::move(inner), *transformer_, with_previous);
    co_return out;
}

base::Task<void> EncryptingStore::decrypt_values(pb::RangeResponse* response, bool for_cache) {
    const Patience patience = for_cache ? Patience::kBrief : Patience::kFull;
    // As Transformer::decrypt(), with two loads for all values, which were read before them.
    int key_loads = 0;
    for (auto& kv : *response->mutable_kvs()) {
        if (!transformer_->providers()->covers(kv.key())) continue;
        auto decrypted =
            co_await transformer_->decrypt_with_known_keys(kv.key(), kv.value(), patience);
        while (key_loads < 2 && transformer_->may_lack_stored_key(kv.key(), decrypted)) {
            const bool is_first = ++key_loads == 1;
            const base::Status loaded = co_await transformer_->load_stored_keys(is_first);
            if (!loaded && !for_cache)
                co_return loaded.error().with_context("cannot decrypt " + kv.key());
            decrypted =
                co_await transformer_->decrypt_with_known_keys(kv.key(), kv.value(), patience);
        }
        if (!decrypted && !for_cache && decrypted.error().code == base::Code::kUnavailable)
            co_return internal_error("cannot decrypt " + kv.key(), decrypted.error());
        kv.set_value(decrypted ? std::move(decrypted->plaintext)
                               : unreadable(kv.value(), decrypted.error()));
    }
    co_return base::Status();
}

base::Task<pb::RangeResponse> EncryptingStore::range_for_cache(pb::RangeRequest request) {
    CO_TRY(auto response, co_await inner_->range(std::move(request)));
    CO_TRY_VOID(co_await decrypt_values(&response, true));
    co_return response;
}

base::Task<std::string> EncryptingStore::decrypt_again(std::string key, std::string unreadable) {
    std::string_view stored = unreadable;
    if (stored.starts_with(kRejectedPlaintext))
        stored.remove_prefix(kRejectedPlaintext.size());
    else if (stored.ends_with(kFailedDecryption))
        stored.remove_suffix(kFailedDecryption.size());
    std::string value(stored);
    auto decrypted = co_await transformer_->decrypt(key, std::move(value));
    if (decrypted) co_return std::move(decrypted->plaintext);
    const base::Code code = decrypted.error().code;
    if (code == base::Code::kNotFound || code == base::Code::kDataLoss)
        co_return missing_key(key, unreadable);
    co_return decrypted.error().with_context("cannot decrypt " + key);
}

base::Task<pb::RangeResponse> EncryptingStore::decrypting_range(pb::RangeRequest request) {
    CO_TRY(auto response, co_await inner_->range(std::move(request)));
    CO_TRY_VOID(co_await decrypt_values(&response));
    co_return response;
}

base::Task<pb::PutResponse> EncryptingStore::encrypting_put(pb::PutRequest request) {
    pb::TxnRequest txn;
    *txn.add_success()->mutable_request_put() = std::move(request);
    CO_TRY(const auto done, co_await encrypting_txn(std::move(txn)));
    pb::PutResponse response;
    *response.mutable_header() = done.header();
    co_return response;
}

base::Task<pb::TxnResponse> EncryptingStore::encrypting_txn(pb::TxnRequest request) {
    // The failure branch also runs when the stored keys have changed.
    CHECK(std::ranges::all_of(request.failure(), &pb::RequestOp::has_request_range));
    bool uses_stored_keys = false;
    for (const auto& operation : request.success())
        if (operation.has_request_put() &&
            transformer_->uses_stored_keys(operation.request_put().key()))
            uses_stored_keys = true;
    constexpr int kMaxKeyChanges = 5;
    for (int attempt = 0; attempt < kMaxKeyChanges; ++attempt) {
        if (uses_stored_keys && (attempt > 0 || transformer_->stored_revision() == 0))
            CO_TRY_VOID(co_await transformer_->load_stored_keys(false));
        CO_TRY(auto response, co_await attempt_txn(request, uses_stored_keys));
        if (!response) continue;
        const auto& operations = response->succeeded() ? request.success() : request.failure();
        for (int i = 0; i < operations.size(); ++i)
            if (operations[i].has_request_range() && needs_transformation(operations[i]))
                CO_TRY_VOID(co_await decrypt_values(
                    response->mutable_responses(i)->mutable_response_range()));
        co_return std::move(*response);
    }
    co_return base::unavailable("the encryption keys keep changing; try again");
}

base::Task<std::optional<pb::TxnResponse>> EncryptingStore::attempt_txn(pb::TxnRequest request,
                                                                        bool uses_stored_keys) {
    // These two belong together, so nothing is awaited in between.
    const std::shared_ptr<const Providers> providers = transformer_->providers();
    const std::int64_t revision = transformer_->stored_revision();
    for (auto& operation : *request.mutable_success()) {
        if (!operation.has_request_put()) continue;
        pb::PutRequest* put = operation.mutable_request_put();
        auto value = co_await providers->encrypt(put->key(), std::move(*put->mutable_value()));
        if (!value) co_return internal_error("cannot encrypt " + put->key(), value.error());
        put->set_value(std::move(*value));
    }
    if (uses_stored_keys) {
        CHECK(revision != 0);
        kvstore::require_revision(transformer_->options().stored.key, revision, &request);
        auto* read = request.add_failure()->mutable_request_range();
        read->set_key(transformer_->options().stored.key);
        read->set_keys_only(true);
    }
    CO_TRY(std::optional<pb::TxnResponse> response, co_await inner_->txn(std::move(request)));
    if (!uses_stored_keys || response->succeeded()) co_return response;
    const auto& keys = response->responses().rbegin()->response_range().kvs();
    if (keys.empty() || keys[0].mod_revision() != revision)
        response.reset();
    else
        response->mutable_responses()->RemoveLast();
    co_return response;
}

base::Task<bool> EncryptingStore::is_stale(std::string key) {
    if (!transformer_->providers()->covers(key)) co_return false;
    if (transformer_->uses_stored_keys(key))
        CO_TRY_VOID(co_await transformer_->load_stored_keys(false));
    pb::RangeRequest request;
    request.set_key(key);
    CO_TRY(const auto found, co_await inner_->range(std::move(request)));
    if (found.kvs().empty()) co_return false;
    const auto decrypted = co_await transformer_->decrypt(key, found.kvs(0).value());
    co_return !decrypted || decrypted->stale;
}

base::Task<void> EncryptingStore::rewrite_if_stale(std::string key) {
    pb::RangeRequest request;
    request.set_key(key);
    CO_TRY(const auto found, co_await inner_->range(std::move(request)));
    if (found.kvs().empty()) co_return base::Status();
    CO_TRY(auto decrypted, co_await transformer_->decrypt(key, found.kvs(0).value()));
    if (!decrypted.stale) co_return base::Status();
    pb::TxnRequest txn;
    kvstore::require_revision(key, found.kvs(0).mod_revision(), &txn);
    auto* put = txn.add_success()->mutable_request_put();
    put->set_key(key);
    put->set_value(std::move(decrypted.plaintext));
    CO_TRY_VOID(co_await encrypting_txn(std::move(txn)));
    co_return base::Status();
}

base::Awaitable<void> EncryptingStore::keep_front_proxy_current() {
    const std::string key(kFrontProxyKey);
    std::uint64_t checked = 0;
    for (;;) {
        if (auto slept = co_await base::sleep_for(base::Millis(1000)); !slept) co_return;
        const std::uint64_t generation = transformer_->generation();
        if (generation == checked) continue;
        const auto done = co_await rewrite_if_stale(key);
        if (done) checked = generation;
    }
}

}  // namespace apiserver::encryption
