// The search for unbounded work. It grows each dimension of a store tenfold, and runs every kind
// of job on both sizes, before and after a compaction. A job fails if its work grows faster than
// what it needs, or if it makes a turn of the loop grow. COXSWAIN_SEED chooses other keys and
// orders, and COXSWAIN_SIZE another size.

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <numeric>

#include "base/log.h"
#include "kvstore/backup/snapshot_export.h"
#include "test/kvstore/metered_member.h"

namespace kvstore {
namespace {

namespace pb = etcdserverpb;

constexpr std::int64_t kLease = 7;
constexpr int kBatch = 100;

int from_environment(const char* name, int otherwise) {
    const char* text = std::getenv(name);
    return text != nullptr ? std::stoi(text) : otherwise;
}

struct Size {
    int keys = 100;
    int deleted_singly = 0;
    int deleted_at_once = 0;
    int versions = 0;
    int watches = 10;
    int lease_keys = 10;
    int operations = 1;

    int live() const { return keys + watches + lease_keys; }
    int changes() const { return live() + (2 * (deleted_singly + deleted_at_once)) + versions; }
};

template <class Request>
Request under(const std::string& prefix) {
    Request out;
    out.set_key(prefix);
    out.set_range_end(schema::prefix_end(prefix));
    return out;
}

class Search {
  public:
    struct Result {
        Work work;
        int need = 1;
    };
    using Results = std::map<std::string, Result>;

    explicit Search(Size size) : size_(size) {}

    Results run() {
        fill();
        run_requests("");
        once("compaction", size_.changes(), [this] { compact(); });
        run_requests(" after a compaction");
        once("revoking the lease", size_.lease_keys, [this] { revoke(); });
        once("recovery from a cut deletion", size_.live(), [this] { recover(); });
        return std::move(results_);
    }

  private:
    struct CountingSink final : WatchSink {
        bool ready() const override { return true; }
        void deliver(std::int64_t, const WatchBatchPtr& batch) override {
            events += std::ssize(batch->events);
        }
        void compacted(std::int64_t, std::int64_t) override { ADD_FAILURE(); }
        std::int64_t events = 0;
    };

    static std::string key(const std::string& prefix, int i) {
        return fmt::format("{}{:08}", prefix, i);
    }
    std::vector<int> shuffled(int count) {
        std::vector<int> out(count);
        std::iota(out.begin(), out.end(), 0);
        for (int i = count; i > 1; --i)
            std::swap(out[i - 1], out[random_.below(i)]);
        return out;
    }
    void txn(const pb::TxnRequest& request) {
        member_.call<pb::TxnResponse>(
            [&](auto done) { member_.node().txn(request, std::move(done), user_); });
    }
    void for_each_key(int count, const std::function<void(int, pb::RequestOp*)>& set) {
        pb::TxnRequest request;
        for (const int i : shuffled(count)) {
            set(i, request.add_success());
            if (request.success_size() == kBatch) txn(std::exchange(request, {}));
        }
        txn(request);
    }
    void put_keys(const std::string& prefix, int count, std::int64_t lease = 0) {
        for_each_key(count, [&](int i, pb::RequestOp* op) {
            op->mutable_request_put()->set_key(key(prefix, i));
            op->mutable_request_put()->set_value("value");
            op->mutable_request_put()->set_lease(lease);
        });
    }
    void range(const pb::RangeRequest& request) {
        Node& node = member_.node();
        if (is_plain(request))
            member_.call<EncodedRange>([&](auto d) { node.range_encoded(request, std::move(d)); });
        else
            member_.call<pb::RangeResponse>([&](auto d) { node.range(request, std::move(d)); });
    }
    static pb::RangeRequest first_of(const std::string& prefix) {
        auto out = under<pb::RangeRequest>(prefix);
        out.set_limit(1);
        return out;
    }

    void enable_auth() {
        const auto change = [this](auto set) {
            Command command;
            set(command);
            member_.call<pb::AuthEnableResponse>(
                [&](auto done) { member_.node().auth_change(command, std::move(done), {}); });
        };
        for (const char* name : {"root", "user"}) {
            change([&](Command& c) { c.mutable_auth_user_add()->set_name(name); });
            change([&](Command& c) { c.mutable_auth_role_add()->set_name(name); });
            change([&](Command& c) {
                c.mutable_auth_user_grant_role()->set_user(name);
                c.mutable_auth_user_grant_role()->set_role(name);
            });
        }
        change([](Command& c) {
            c.mutable_auth_role_grant_permission()->set_name("user");
            auto& permission = *c.mutable_auth_role_grant_permission()->mutable_perm();
            permission = under<authpb::Permission>("/");
            permission.set_permtype(authpb::Permission::READWRITE);
        });
        change([](Command& c) { c.mutable_auth_enable(); });
    }

    // All prefixes are neighbors, and the deleted ones come first.
    void fill() {
        enable_auth();
        pb::LeaseGrantRequest grant;
        grant.set_id(kLease);
        grant.set_ttl(1'000'000);
        member_.call<pb::LeaseGrantResponse>(
            [&](auto done) { member_.node().lease_grant(grant, std::move(done)); });
        put_keys("/k/", size_.keys);
        put_keys("/l/", size_.lease_keys, kLease);
        put_keys("/d/", size_.deleted_singly);
        for_each_key(size_.deleted_singly, [](int i, pb::RequestOp* op) {
            op->mutable_request_delete_range()->set_key(key("/d/", i));
        });
        constexpr int kParts = 4;
        pb::TxnRequest deletion;
        for (const int part : shuffled(kParts)) {
            put_keys(key("/d/part", part), size_.deleted_at_once / kParts);
            *deletion.add_success()->mutable_request_delete_range() =
                under<pb::DeleteRangeRequest>(key("/d/part", part));
        }
        txn(deletion);
        for (int i = 0; i < size_.versions; i += 10)
            put_keys("/e/", 10);
        put_keys("/w/", size_.watches);
        user_ = Caller::named("user", member_.machine().auth().revision());
        (void)member_.take_work();
    }

    void once(const std::string& name, int need, const std::function<void()>& job) {
        job();
        results_[name] = {member_.take_work(), need};
    }
    // Its first runs may prepare for later ones, but not on the loop.
    void repeated(const std::string& name, int need, const std::function<void()>& job) {
        for (int i = 0; i < 5; ++i) {
            job();
            member_.rest();
        }
        const std::uint64_t first_turns = member_.take_work().longest_turn;
        once(name, need, job);
        std::uint64_t& turn = results_[name].work.longest_turn;
        turn = std::max(turn, first_turns);
    }

    void run_requests(const std::string& when) {
        const std::int64_t revision = member_.machine().store().revision();
        const std::int64_t oldest = std::max<std::int64_t>(compacted_, 2);
        for (const char* prefix : {"/c/", "/d/", "/e/", "/k/", "/"})
            repeated(fmt::format("the first key of {}{}", prefix, when), 1,
                     [&] { range(first_of(prefix)); });
        repeated("a round of a queue" + when, 1, [&] {
            put_keys("/d/z", 1);
            range(first_of("/d/"));
            pb::TxnRequest take;
            *take.add_success()->mutable_request_delete_range() =
                under<pb::DeleteRangeRequest>("/d/");
            txn(take);
        });
        repeated("a get at an old revision" + when, 1, [&] {
            pb::RangeRequest request;
            request.set_key(key("/d/", 0));
            request.set_revision(revision);
            range(request);
        });
        repeated("a put on the lease" + when, 1, [&] { put_keys("/l/", 1, kLease); });
        repeated("a write with ranges" + when, size_.operations, [&] { write_with_ranges(); });
        once("a list at an old revision" + when, size_.changes(), [&] {
            auto request = under<pb::RangeRequest>("/");
            request.set_revision(oldest);
            range(request);
        });
        once("the last key" + when, size_.live(), [&] {
            auto request = first_of("/");
            request.set_sort_order(pb::RangeRequest::DESCEND);
            range(request);
        });
        once("the keys of the lease" + when, size_.lease_keys, [&] { list_lease(); });
        once("the hash" + when, size_.changes(), [&] {
            member_.call<pb::HashKVResponse>(
                [&](auto done) { member_.node().hash_kv(0, std::move(done)); });
        });
        once("a snapshot" + when, size_.changes(), [&] {
            EXPECT_TRUE(
                SnapshotExport(member_.machine().shared_database()).write(member_.directory()));
        });
        once("catching up" + when, size_.changes() + size_.watches, [&] { catch_up(oldest); });
    }

    void write_with_ranges() {
        pb::TxnRequest request;
        request.add_success()->mutable_request_put()->set_key("/k/put");
        for (int i = 0; i < size_.operations; ++i)
            *request.add_success()->mutable_request_range() = first_of("/k/");
        txn(request);
    }
    void list_lease() {
        pb::LeaseTimeToLiveRequest request;
        request.set_id(kLease);
        request.set_keys(true);
        const auto response = member_.call<pb::LeaseTimeToLiveResponse>(
            [&](auto done) { member_.node().lease_time_to_live(request, std::move(done), user_); });
        EXPECT_EQ(response.keys_size(), size_.lease_keys);
    }
    void catch_up(std::int64_t from) {
        put_keys("/w/", size_.watches);
        CountingSink sink;
        WatchHub& hub = member_.node().hub();
        std::vector<std::int64_t> watchers;
        watchers.reserve(size_.watches);
        for (int i = 0; i < size_.watches; ++i)
            watchers.push_back(hub.add({.start_revision = from, .key = key("/w/", i)}, &sink));
        member_.node().pump();
        member_.run_until([&] { return hub.behind() == 0; });
        EXPECT_GE(sink.events, size_.watches);
        for (const std::int64_t id : watchers)
            hub.remove(id);
    }
    void compact() {
        pb::CompactionRequest request;
        request.set_revision(compacted_ = member_.machine().store().revision());
        member_.call<pb::CompactionResponse>(
            [&](auto done) { member_.node().compact(request, std::move(done)); });
        member_.rest();
    }
    void revoke() {
        pb::LeaseRevokeRequest request;
        request.set_id(kLease);
        member_.call<pb::LeaseRevokeResponse>(
            [&](auto done) { member_.node().lease_revoke(request, std::move(done), user_); });
    }
    void recover() {
        const std::int64_t keys = member_.machine().store().keys();
        member_.reopen([](Database& db) {
            StoreView cut(db);
            cut.database->write_in_slices();
            EXPECT_TRUE(cut.store.delete_range(under<pb::DeleteRangeRequest>("/")));
        });
        auto all = under<pb::RangeRequest>("/");
        all.set_count_only(true);
        EXPECT_EQ(member_.machine().store().range(all).value().count(), keys);
    }

    const Size size_;
    base::Random random_{static_cast<std::uint64_t>(from_environment("COXSWAIN_SEED", 1))};
    MeteredMember member_;
    Caller user_;
    std::int64_t compacted_ = 0;
    Results results_;
};

// What is wrong with `large`, or "". Below the floors, fixed costs and noise dominate.
std::string fault(const Search::Result& small, const Search::Result& large) {
    constexpr double kTolerance = 3;
    constexpr std::uint64_t kFewComparisons = 20'000;
    constexpr std::uint64_t kShortTurn = 100'000;
    constexpr double kFewSeconds = 0.1;
    const double allowed = kTolerance * large.need / small.need;
    const auto exceeds = [](auto before, auto after, auto floor, double factor) {
        return after > floor && static_cast<double>(after) > factor * static_cast<double>(before);
    };
    const Work& a = small.work;
    const Work& b = large.work;
    if (exceeds(a.longest_turn, b.longest_turn, kShortTurn, kTolerance))
        return fmt::format("a turn grows from {} to {} comparisons", a.longest_turn,
                           b.longest_turn);
    if (exceeds(a.comparisons, b.comparisons, kFewComparisons, allowed))
        return fmt::format("it grows from {} to {} comparisons", a.comparisons, b.comparisons);
    if (exceeds(a.cpu_seconds, b.cpu_seconds, kFewSeconds, allowed))
        return fmt::format("its CPU time grows {:.0f} times", b.cpu_seconds / a.cpu_seconds);
    return "";
}

// CPU time is noisy, so a fault counts only if every attempt shows it.
void search(const std::function<Size(int)>& size_of) {
    const int large = from_environment("COXSWAIN_SIZE", 50'000);
    std::map<std::string, std::string> faults;
    for (int attempt = 0; attempt < 3 && (attempt == 0 || !faults.empty()); ++attempt) {
        const auto small = Search(size_of(large / 10)).run();
        std::map<std::string, std::string> again;
        for (const auto& [job, result] : Search(size_of(large)).run())
            if (auto found = fault(small.at(job), result);
                !found.empty() && (attempt == 0 || faults.contains(job)))
                again[job] = std::move(found);
        faults = std::move(again);
    }
    for (const auto& [job, found] : faults)
        ADD_FAILURE() << job << ": " << found;
}

TEST(Growth, Keys) {
    search([](int n) { return Size{.keys = n}; });
}

TEST(Growth, KeysThatWereDeletedSingly) {
    search([](int n) { return Size{.deleted_singly = n}; });
}

TEST(Growth, KeysThatWereDeletedAtOnce) {
    search([](int n) { return Size{.deleted_at_once = 2 * n}; });
}

TEST(Growth, Versions) {
    search([](int n) { return Size{.versions = n}; });
}

TEST(Growth, WatchesAndTheirHistory) {
    search([](int n) { return Size{.versions = n / 10, .watches = n / 100}; });
}

TEST(Growth, KeysOfALease) {
    search([](int n) { return Size{.lease_keys = n}; });
}

TEST(Growth, OperationsOfATransactionAndTheirKeys) {
    search([](int n) { return Size{.keys = n / 10, .operations = std::min(n / 400, 127)}; });
}

}  // namespace
}  // namespace kvstore
