#include "kvstore/client/kine.h"

#include <algorithm>
#include <optional>

namespace kvstore {

namespace pb = etcdserverpb;

namespace {

bool is_splittable(const pb::TxnRequest& txn) {
    const auto tests_revision = [](const pb::Compare& one) {
        return one.target() == pb::Compare::MOD && one.result() == pb::Compare::EQUAL &&
               one.range_end().empty();
    };
    const auto writes_one_key = [](const pb::RequestOp& one) {
        return one.has_request_put() ||
               (one.has_request_delete_range() && one.request_delete_range().range_end().empty());
    };
    return std::ranges::all_of(txn.compare(), tests_revision) &&
           std::ranges::all_of(txn.success(), writes_one_key) &&
           std::ranges::all_of(txn.failure(), &pb::RequestOp::has_request_range);
}

const std::string& written_key(const pb::RequestOp& write) {
    return write.has_request_put() ? write.request_put().key() : write.request_delete_range().key();
}

class SplitTxn {
  public:
    SplitTxn(KineCalls kine, pb::TxnRequest txn) : kine_(std::move(kine)), txn_(std::move(txn)) {}

    base::Task<pb::TxnResponse> run() {
        CO_TRY(const bool succeeded, co_await compare_and_write());
        response_.set_succeeded(succeeded);
        if (succeeded) co_return std::move(response_);
        for (const pb::RequestOp& read : txn_.failure()) {
            CO_TRY(auto found, co_await kine_.range(read.request_range()));
            *response_.add_responses()->mutable_response_range() = std::move(found);
        }
        co_return std::move(response_);
    }

  private:
    base::Task<bool> compare_and_write() {
        std::optional<std::int64_t> expected;
        for (const pb::Compare& compare : txn_.compare()) {
            if (!txn_.success().empty() && compare.key() == written_key(txn_.success(0))) {
                expected = compare.mod_revision();
                // kine reports success for deleting a key whose last version is compacted.
                if (txn_.success(0).has_request_put()) continue;
            }
            CO_TRY(const std::int64_t revision, co_await mod_revision(compare.key()));
            if (revision != compare.mod_revision()) co_return false;
        }
        if (expected) {
            CO_TRY(const bool swapped, co_await write_next(*expected));
            if (!swapped) co_return false;
        }
        while (response_.responses_size() < txn_.success_size()) {
            CO_TRY(const std::int64_t revision, co_await mod_revision(written_key(next_write())));
            CO_TRY_VOID(co_await write_next(revision));
        }
        co_return true;
    }

    const pb::RequestOp& next_write() const { return txn_.success(response_.responses_size()); }

    // 0 if the key does not exist.
    base::Task<std::int64_t> mod_revision(std::string key) {
        pb::RangeRequest request;
        request.set_key(std::move(key));
        CO_TRY(const auto found, co_await kine_.range(request));
        note_header(found.header());
        co_return found.kvs().empty() ? 0 : found.kvs(0).mod_revision();
    }

    // Advances only if the key still has that revision.
    base::Task<bool> write_next(std::int64_t revision) {
        if (revision == 0 && !next_write().has_request_put()) {
            response_.add_responses()->mutable_response_delete_range();
            co_return true;
        }
        pb::TxnRequest swap;
        pb::Compare* compare = swap.add_compare();
        compare->set_key(written_key(next_write()));
        compare->set_target(pb::Compare::MOD);
        compare->set_mod_revision(revision);
        *swap.add_success() = next_write();
        swap.add_failure()->mutable_request_range()->set_key(compare->key());
        CO_TRY(const auto done, co_await kine_.txn(swap));
        note_header(done.header());
        if (!done.succeeded()) co_return false;
        if (done.responses().empty())
            co_return base::internal_error("kine returned no result for a write");
        *response_.add_responses() = done.responses(0);
        co_return true;
    }

    void note_header(const pb::ResponseHeader& header) {
        if (response_.responses().empty()) *response_.mutable_header() = header;
    }

    KineCalls kine_;
    pb::TxnRequest txn_;
    pb::TxnResponse response_;
};

}  // namespace

base::Task<pb::TxnResponse> run_on_kine(KineCalls kine, pb::TxnRequest txn) {
    if (!is_splittable(txn)) co_return co_await kine.txn(txn);
    SplitTxn split(std::move(kine), std::move(txn));
    co_return co_await split.run();
}

}  // namespace kvstore
