#include "tools/coxctl/bench/store_operations.h"

#include <fmt/format.h>

#include <deque>

#include "api/codec/wire.h"
#include "hosts/coordination/requests.h"
#include "hosts/system/aliases.h"
#include "tools/coxctl/bench/store_watchers.h"
#include "tools/coxctl/bench/values.h"

namespace tools::bench {
namespace {

using std::chrono::steady_clock;

// A transaction that runs if the key was last changed at `revision`. With 0, it must not exist.
pb::TxnRequest if_unchanged(const std::string& key, std::int64_t revision) {
    pb::TxnRequest out;
    pb::Compare& compare = *out.add_compare();
    compare.set_key(key);
    compare.set_target(pb::Compare::MOD);
    compare.set_mod_revision(revision);
    return out;
}

pb::TxnRequest deletion_if_unchanged(const std::string& key, std::int64_t revision) {
    pb::TxnRequest out = if_unchanged(key, revision);
    *out.add_success()->mutable_request_delete_range() = hosts::deletion_of(key);
    return out;
}

class StoreOperations final : public Session {
  public:
    StoreOperations(Thread& thread, const Target& target, const Workload& workload, Keys& keys)
        : thread_(thread),
          workload_(workload),
          keys_(keys),
          channels_(thread.loop(), target, std::max(1, thread.share_of(workload.connections))),
          watchers_(thread, channels_, keys.prefix, int(workload.counts_events)) {}

    base::Task<void> open() override {
        (void)random_value(0, random_);
        CO_TRY(const std::int64_t revision, co_await channels_.open(keys_.prefix));
        co_return co_await watchers_.open(thread_.share_of(workload_.watchers), revision);
    }

    base::Task<Outcome> perform(Turn turn) override {
        const Operation operation = workload_.mix.choose(random_);
        const auto is_hit = co_await (this->*method_of(operation))(turn);
        if (!is_hit) {
            keys_.has_gaps = true;
            if (net::maybe_processed(is_hit.error()) && is_unanswered(is_hit.error().code))
                keys_.has_unanswered_request = true;
            co_return is_hit.error();
        }
        const std::int64_t count =
            operation == Operation::kInsert ? batch_of(workload_, turn.number) : 1;
        co_return Outcome{name_of(operation), workload_.counts_events ? 0 : count, !*is_hit};
    }

    bool has_room() const override { return keys_.bytes_left > 0; }
    bool is_caught_up() const override { return watchers_.have_seen(keys_.last_put_revision); }

    base::Awaitable<void> close() override {
        channels_.close();
        return watchers_.close();
    }

  private:
    // Each returns false for a miss.
    using Method = base::Task<bool> (StoreOperations::*)(Turn);

    static Method method_of(Operation operation) {
        using Self = StoreOperations;
        constexpr std::array kMethods = {&Self::get,
                                         &Self::put,
                                         &Self::insert,
                                         &Self::create,
                                         &Self::compare_and_swap,
                                         &Self::read_modify_write,
                                         &Self::range,
                                         &Self::erase,
                                         &Self::lease,
                                         &Self::watch,
                                         &Self::queue,
                                         &Self::lock};
        return kMethods.at(std::size_t(operation));
    }

    static bool is_unanswered(base::Code code) {
        using enum base::Code;
        return code == kDeadlineExceeded || code == kUnavailable || code == kCancelled;
    }

    std::int64_t choose_number() {
        const std::int64_t rank = choose_rank(workload_.distribution, keys_.count, random_);
        return workload_.distribution == Distribution::kLatest ? latest_ - rank
                                                               : keys_.first + rank;
    }
    std::string choose_key() { return keys_.name_of(choose_number()); }
    // Of a queue or a lock.
    std::string choose_directory(std::string_view kind) {
        const std::int64_t rank = choose_rank(workload_.distribution, workload_.keys, random_);
        return fmt::format("{}/{}/", keys_.name_of(rank), kind);
    }

    pb::PutRequest put_of(std::string key, const Turn& turn, std::int64_t lease = 0) {
        std::string value(random_value(workload_.value_bytes, random_));
        if (workload_.watchers > 0) stamp(&value, turn.due);
        keys_.bytes_left -= std::ssize(value) + Keys::kOverheadBytes;
        return hosts::put_of(std::move(key), std::move(value), lease);
    }

    void note_put(std::int64_t number, const pb::ResponseHeader& header) {
        const std::int64_t revision = header.revision();
        if (const auto index = std::size_t(number - keys_.first); index < keys_.revisions.size())
            keys_.revisions[index] = revision;
        raise_to(&keys_.last_put_revision, revision);
    }

    // Whether the range has a key.
    base::Task<bool> read(pb::RangeRequest request) {
        constexpr std::array kKeys = {int(pb::RangeResponse::kKvsFieldNumber)};
        request.set_serializable(workload_.is_serializable);
        CO_TRY(const std::string response, co_await channels_.send(request));
        co_return api::wire::find(response, kKeys).has_value();
    }

    base::Task<bool> write(std::int64_t number, Turn turn, std::int64_t lease = 0) {
        CO_TRY(const auto response,
               co_await channels_.call(put_of(keys_.name_of(number), turn, lease)));
        note_put(number, response.header());
        co_return true;
    }

    base::Task<bool> get(Turn /*turn*/) {
        CO_TRY(const bool is_found, co_await read(hosts::range_of(choose_key())));
        const bool may_miss = keys_.has_gaps || workload_.distribution == Distribution::kLatest;
        if (!is_found && !may_miss) co_return base::data_loss("a key that was put is missing");
        co_return is_found;
    }

    base::Task<bool> put(Turn turn) { return write(choose_number(), turn); }

    base::Task<bool> insert(Turn turn) {
        const std::int64_t count = batch_of(workload_, turn.number);
        const std::int64_t first = keys_.next_number.fetch_add(count);
        if (workload_.batch == 1) {
            CO_TRY_VOID(co_await write(first, turn));
        } else {
            pb::TxnRequest txn;
            for (std::int64_t i = 0; i < count; ++i)
                *txn.add_success()->mutable_request_put() = put_of(keys_.name_of(first + i), turn);
            CO_TRY(const auto response, co_await channels_.call(std::move(txn)));
            for (std::int64_t i = 0; i < count; ++i)
                note_put(first + i, response.header());
        }
        for (std::int64_t i = 0; i < count; ++i)
            note_new_key({first + i, 0});
        co_return true;
    }

    base::Task<bool> create(Turn turn) {
        const std::int64_t number = keys_.next_number++;
        pb::TxnRequest txn = if_unchanged(keys_.name_of(number), 0);
        *txn.add_success()->mutable_request_put() = put_of(keys_.name_of(number), turn);
        CO_TRY(const auto response, co_await channels_.call(std::move(txn)));
        if (!response.succeeded()) co_return false;
        note_put(number, response.header());
        note_new_key({number, response.header().revision()});
        co_return true;
    }

    // Like an API server, it assumes the revision that it last saw, and learns it if that fails.
    base::Task<bool> compare_and_swap(Turn turn) {
        const std::int64_t index = choose_rank(workload_.distribution, keys_.count, random_);
        const std::string key = keys_.name_of(keys_.first + index);
        const auto deadline = steady_clock::now() + channels_.timeout();
        std::int64_t revision = keys_.revisions[index];
        for (bool is_first = true; steady_clock::now() < deadline; is_first = false) {
            pb::TxnRequest txn = if_unchanged(key, revision);
            *txn.add_success()->mutable_request_put() = put_of(key, turn);
            *txn.add_failure()->mutable_request_range() = hosts::range_of(key);
            CO_TRY(const auto response, co_await channels_.call(std::move(txn)));
            if (response.succeeded()) {
                note_put(keys_.first + index, response.header());
                co_return is_first;
            }
            revision = 0;
            for (const pb::ResponseOp& found : response.responses())
                for (const mvccpb::KeyValue& kv : found.response_range().kvs())
                    revision = kv.mod_revision();
        }
        co_return base::Error(base::Code::kAborted, "other clients kept changing the key");
    }

    base::Task<bool> read_modify_write(Turn turn) {
        const std::int64_t number = choose_number();
        CO_TRY(const bool is_found, co_await read(hosts::range_of(keys_.name_of(number))));
        CO_TRY_VOID(co_await write(number, turn));
        co_return is_found;
    }

    base::Task<bool> range(Turn /*turn*/) {
        constexpr std::uint64_t kLongestScan = 100;  // as in YCSB
        pb::RangeRequest request = hosts::range_below(keys_.prefix);
        request.set_key(choose_key());
        request.set_limit(std::int64_t(random_.between(1, kLongestScan)));
        return read(std::move(request));
    }

    base::Task<bool> erase(Turn /*turn*/) {
        keys_.has_gaps = true;
        NewKey key{choose_number(), 0};
        if (!new_keys_.empty()) {
            key = new_keys_.front();
            new_keys_.pop_front();
        }
        const std::string name = keys_.name_of(key.number);
        if (key.revision == 0) {
            CO_TRY(const auto response, co_await channels_.call(hosts::deletion_of(name)));
            co_return response.deleted() > 0;
        }
        CO_TRY(const auto response,
               co_await channels_.call(deletion_if_unchanged(name, key.revision)));
        co_return response.succeeded();
    }

    // It outlasts the operation, and expires if that fails.
    base::Task<std::int64_t> grant_lease() {
        const auto ttl = std::chrono::ceil<std::chrono::seconds>(2 * channels_.timeout());
        CO_TRY(const auto response, co_await channels_.call(hosts::lease_of(ttl.count())));
        co_return response.id();
    }

    base::Task<bool> revoke_after(std::int64_t lease, base::Task<bool> use) {
        const auto used = co_await std::move(use);
        pb::LeaseRevokeRequest request;
        request.set_id(lease);
        const auto revoked = co_await channels_.send(request);
        if (used && !revoked) co_return revoked.error();
        co_return used;
    }

    base::Task<bool> lease(Turn turn) {
        keys_.has_gaps = true;
        CO_TRY(const std::int64_t id, co_await grant_lease());
        co_return co_await revoke_after(id, write(keys_.next_number++, turn, id));
    }

    base::Task<bool> watch(Turn turn) {
        const std::int64_t number = choose_number();
        KeyWatch watch(thread_.loop());
        CO_TRY_VOID(co_await watch.open(&channels_, keys_.name_of(number), 0));
        CO_TRY_VOID(co_await write(number, turn));
        CO_TRY_VOID(co_await watch.next());
        co_return true;
    }

    // Adds an item, and takes the oldest one, for which other clients may compete.
    base::Task<bool> queue(Turn turn) {
        keys_.has_gaps = true;
        const std::string directory = choose_directory("queue");
        const std::string item = fmt::format("{}{:016x}", directory, keys_.next_number++);
        CO_TRY_VOID(co_await channels_.send(put_of(item, turn)));
        pb::RangeRequest oldest = hosts::range_below(directory);
        oldest.set_limit(1);
        const auto deadline = steady_clock::now() + channels_.timeout();
        for (bool is_first = true; steady_clock::now() < deadline; is_first = false) {
            CO_TRY(const auto found, co_await channels_.call(oldest));
            if (found.kvs().empty()) co_return false;
            CO_TRY(const auto taken, co_await channels_.call(deletion_if_unchanged(
                                         found.kvs(0).key(), found.kvs(0).mod_revision())));
            if (taken.succeeded()) co_return is_first;
        }
        co_return base::Error(base::Code::kAborted, "other clients kept taking the oldest item");
    }

    base::Task<bool> lock(Turn /*turn*/) {
        CO_TRY(const std::int64_t id, co_await grant_lease());
        co_return co_await revoke_after(id, acquire(choose_directory("lock"), id));
    }

    // As in etcd's recipe, each waiter has a key, and waits for the one that was created before it.
    base::Task<bool> acquire(std::string directory, std::int64_t lease) {
        keys_.bytes_left -= Keys::kOverheadBytes;
        CO_TRY(const auto own, co_await channels_.call(hosts::put_of(
                                   fmt::format("{}{:x}", directory, lease), "", lease)));
        pb::RangeRequest earlier = hosts::range_below(directory);
        earlier.set_max_create_revision(own.header().revision() - 1);
        earlier.set_sort_target(pb::RangeRequest::CREATE);
        earlier.set_sort_order(pb::RangeRequest::DESCEND);
        earlier.set_limit(1);
        for (bool is_first = true;; is_first = false) {
            CO_TRY(const auto found, co_await channels_.call(earlier));
            if (found.kvs().empty()) co_return is_first;
            KeyWatch watch(thread_.loop());
            CO_TRY_VOID(
                co_await watch.open(&channels_, found.kvs(0).key(), found.header().revision() + 1));
            CO_TRY_VOID(co_await watch.next());
        }
    }

    struct NewKey {
        std::int64_t number = 0;
        std::int64_t revision = 0;  // if it was created by a transaction
    };
    void note_new_key(NewKey key) {
        latest_ = std::max(latest_, key.number);
        if (workload_.mix.has(Operation::kDelete)) new_keys_.push_back(key);
    }

    Thread& thread_;
    const Workload& workload_;
    Keys& keys_;
    StoreChannels channels_;
    StoreWatchers watchers_;
    base::Random random_{base::entropy64()};
    std::int64_t latest_ = keys_.first + keys_.count - 1;
    std::deque<NewKey> new_keys_;  // of this thread, and not yet deleted
};

}  // namespace

std::string Keys::name_of(std::int64_t number) const {
    return fmt::format("{}{:08x}-{}", prefix, std::uint32_t(number) * 2654435761U, number);
}

std::unique_ptr<Session> make_store_session(Thread& thread, const Target& target,
                                            const Workload& workload, Keys& keys) {
    return std::make_unique<StoreOperations>(thread, target, workload, keys);
}

}  // namespace tools::bench
