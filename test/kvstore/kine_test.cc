#include "kvstore/client/kine.h"

#include <gtest/gtest.h>

#include "base/blocking.h"
#include "base/random.h"
#include "test/apiserver/memory_store.h"

namespace kvstore {
namespace {

using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

TxnResponse run_split(test::MemoryStore& store, const TxnRequest& txn) {
    const KineCalls calls{.range = [&](const auto& request) { return store.range(request); },
                          .txn =
                              [&](const TxnRequest& swap) {
                                  EXPECT_EQ(swap.compare_size(), 1);
                                  EXPECT_EQ(swap.success_size(), 1);
                                  EXPECT_EQ(swap.failure_size(), 1);
                                  return store.txn(swap);
                              }};
    return base::run_blocking<TxnResponse>([&](base::Loop&) { return run_on_kine(calls, txn); })
        .value();
}

void compare_revision(TxnRequest* txn, const std::string& key, std::int64_t revision) {
    auto* compare = txn->add_compare();
    compare->set_key(key);
    compare->set_target(etcdserverpb::Compare::MOD);
    compare->set_mod_revision(revision);
}

std::map<std::string, std::string> values_in(const test::MemoryStore& store) {
    std::map<std::string, std::string> out;
    for (const auto& [key, kv] : store.keys())
        out[key] = kv.value();
    return out;
}

TEST(Kine, WithoutOtherWritersASplitTransactionEqualsTheWholeOne) {
    for (std::uint64_t seed = 0; seed < 300; ++seed) {
        SCOPED_TRACE(seed);
        base::Random random(seed);
        test::MemoryStore whole, split;
        TxnRequest txn;
        for (const char* key : {"a", "b", "c"}) {
            const bool exists = random.below(3) != 0;
            for (auto* store : {&whole, &split})
                if (exists) store->set(key, "old");
            if (random.below(2) == 0)
                compare_revision(&txn, key, random.below(3) != 0 ? whole.revision() : 0);
            const auto action = random.below(3);
            if (action == 0) txn.add_success()->mutable_request_put()->set_key(key);
            if (action == 1) txn.add_success()->mutable_request_delete_range()->set_key(key);
            txn.add_failure()->mutable_request_range()->set_key(key);
        }
        const auto expected =
            base::run_blocking<TxnResponse>([&](base::Loop&) { return whole.txn(txn); });
        const TxnResponse got = run_split(split, txn);
        ASSERT_EQ(got.succeeded(), expected->succeeded());
        ASSERT_EQ(got.responses_size(), expected->responses_size());
        EXPECT_EQ(values_in(split), values_in(whole));
    }
}

TEST(Kine, AConcurrentChangeOfTheFirstKeyPreventsAllWrites) {
    test::MemoryStore store;
    store.set("address", "taken");
    store.set("service", "old");
    TxnRequest txn;
    compare_revision(&txn, "service", store.revision());
    for (const char* key : {"service", "address"})
        txn.add_success()->mutable_request_delete_range()->set_key(key);
    txn.add_failure()->mutable_request_range()->set_key("service");
    store.after_next_range = [&] { store.set("service", "new"); };
    const TxnResponse got = run_split(store, txn);
    ASSERT_FALSE(got.succeeded());
    EXPECT_EQ(got.responses(0).response_range().kvs(0).value(), "new");
    EXPECT_EQ(store.keys().size(), 2);
}

}  // namespace
}  // namespace kvstore
