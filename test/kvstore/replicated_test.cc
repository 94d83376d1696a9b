// ReplicatedStore and BlockingClient, with several members in one process.

#include "kvstore/replicated.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <future>
#include <thread>

#include "base/ports.h"
#include "base/random.h"
#include "kvstore/blocking_client.h"
#include "kvstore/embedded.h"
#include "net/pki.h"

namespace kvstore {
namespace {

using namespace std::chrono_literals;

// An election may fail a call at any time on a busy machine.
template <class Call>
auto retried(const Call& call) {
    auto result = call();
    for (int i = 0; i < 200 && !result && result.error().code == base::Code::kUnavailable; ++i) {
        std::this_thread::sleep_for(50ms);
        result = call();
    }
    return result;
}

class ReplicatedTest : public testing::Test {
  protected:
    ReplicatedTest() {
        std::filesystem::create_directories(root_);
        const net::KeyPair ca = net::make_ca("ca").value();
        net::write_key_pair(ca, root_ + "/ca").value();
        const net::CertificateSpec spec{
            .common_name = "member", .ip_addresses = {"127.0.0.1"}, .server = true, .client = true};
        net::write_key_pair(net::issue_certificate(ca, spec).value(), root_ + "/member").value();
    }
    ~ReplicatedTest() override { std::filesystem::remove_all(root_); }

    std::string url(int number) const {
        return fmt::format("https://127.0.0.1:{}", ports_[number]);
    }

    ReplicatedOptions options(int number, int members) const {
        ReplicatedOptions out{
            .directory = fmt::format("{}/m{}", root_, number),
            .name = fmt::format("m{}", number),
            .tls = {root_ + "/ca.crt", root_ + "/member.crt", root_ + "/member.key"}};
        for (int i = 0; i < members; ++i)
            out.peers[fmt::format("m{}", i)] = url(i);
        return out;
    }

    static std::unique_ptr<ReplicatedStore> open(const ReplicatedOptions& options) {
        return ReplicatedStore::open(options).value();
    }

    std::string rejection(const std::function<void(ReplicatedOptions&)>& change) const {
        ReplicatedOptions changed = options(0, 2);
        change(changed);
        const auto store = ReplicatedStore::open(changed);
        EXPECT_FALSE(std::filesystem::exists(changed.directory));
        return store ? "opened" : store.error().message;
    }

    const std::string& root() const { return root_; }

  private:
    const std::string root_ =
        std::filesystem::temp_directory_path() / ("replicated-" + base::random_uuid());
    const std::vector<std::uint16_t> ports_ = base::free_loopback_ports(3).value();
};

TEST_F(ReplicatedTest, ThreadsShareAClientAndAWatchOfAnotherMemberSeesEveryWrite) {
    const auto first = open(options(0, 3));
    const auto second = open(options(1, 3));
    ASSERT_TRUE(second->wait_until_ready(60s));
    BlockingClient writer(*first);
    BlockingClient reader(*second);
    const auto watch = reader.watch_prefix("k/").value();
    EXPECT_TRUE(watch->next(1ms)->empty());
    {
        std::vector<std::jthread> threads(4);
        for (std::size_t t = 0; t < threads.size(); ++t)
            threads[t] = std::jthread([&writer, t] {
                for (int i = 0; i < 10; ++i)
                    EXPECT_TRUE(
                        retried([&] { return writer.put(fmt::format("k/{}{}", t, i), "v"); }));
            });
    }
    const auto all = retried([&] { return reader.list("k/"); }).value();
    EXPECT_EQ(all.kvs_size(), 40);
    for (std::int64_t revision = 1; revision < all.header().revision();) {
        const auto events = watch->next(60s).value();
        ASSERT_FALSE(events.empty());
        for (const mvccpb::Event& event : events)
            ASSERT_EQ(event.kv().mod_revision(), ++revision);
    }
}

TEST_F(ReplicatedTest, AMemberJoinsWithoutClientPortsAndItsCallsFailOnceItIsRemoved) {
    const auto first = open(options(0, 1));
    ASSERT_TRUE(first->wait_until_ready(60s));
    ASSERT_TRUE(BlockingClient(*first).put("key", "value"));
    ReplicatedOptions joiner = options(1, 2);
    joiner.joins = true;
    EXPECT_EQ(ReplicatedStore::open(joiner).error().code, base::Code::kFailedPrecondition);
    const std::uint64_t id = first->add_member(url(1)).value();
    std::promise<base::Code> ended;
    joiner.on_end = [&](const base::Error& why) { ended.set_value(why.code); };
    {
        const auto second = open(joiner);
        ASSERT_TRUE(second->wait_until_ready(60s));
        BlockingClient client(*second);
        const auto watch = client.watch_prefix("").value();
        etcdserverpb::RangeRequest local;
        local.set_key("key");
        local.set_serializable(true);
        EXPECT_EQ(client.range(local)->kvs(0).value(), "value");
        for (const etcdserverpb::Member& member : retried([&] {
                                                      return first->members();
                                                  }).value_or(std::vector<etcdserverpb::Member>()))
            EXPECT_EQ(member.clienturls_size(), 0);
        (void)retried([&] { return first->remove_member(id); });
        ASSERT_EQ(watch->next(60s).error().code, base::Code::kFailedPrecondition);
        EXPECT_EQ(ended.get_future().get(), base::Code::kFailedPrecondition);
        EXPECT_EQ(client.range(local).error().code, base::Code::kFailedPrecondition);
        EXPECT_EQ(second->wait_until_ready(60s).error().code, base::Code::kFailedPrecondition);
    }
    EXPECT_EQ(ReplicatedStore::open(joiner).error().code, base::Code::kFailedPrecondition);
}

TEST_F(ReplicatedTest, AFounderWhosePeersHaveAnotherClusterEndsAndJoinsItWhenItIsOpenedAgain) {
    {
        const auto founder = open(options(0, 1));
        ASSERT_TRUE(founder->wait_until_ready(60s));
        ASSERT_TRUE(BlockingClient(*founder).put("key", "value"));
        ASSERT_TRUE(founder->add_member(url(1)));
    }
    auto second = open(options(1, 2));
    EXPECT_EQ(second->wait_until_ready(1ms).error().code, base::Code::kDeadlineExceeded);
    const auto first = open(options(0, 1));
    ASSERT_EQ(second->wait_until_ready(60s).error().code, base::Code::kAborted);
    second = nullptr;
    second = open(options(1, 2));
    ASSERT_TRUE(second->wait_until_ready(60s));
    etcdserverpb::RangeRequest local;
    local.set_key("key");
    local.set_serializable(true);
    EXPECT_EQ(BlockingClient(*second).range(local)->kvs(0).value(), "value");
}

TEST_F(ReplicatedTest, InvalidOptionsAreNamedAndCreateNothing) {
    const auto expect = [&](const char* text,
                            const std::function<void(ReplicatedOptions&)>& change) {
        const std::string message = rejection(change);
        EXPECT_NE(message.find(text), std::string::npos) << message;
    };
    expect("directory is required", [](auto& o) { o.directory = ""; });
    expect("peers does not include", [](auto& o) { o.name = "other"; });
    expect("have the same URL", [](auto& o) { o.peers["m1"] = o.peers["m0"]; });
    expect("expected https://HOST:PORT", [](auto& o) { o.peers["m1"] = "127.0.0.1:1"; });
    expect("https requires tls.ca", [](auto& o) { o.tls.ca = ""; });
    expect("tls requires https", [](auto& o) { o.peers["m1"] = "http://127.0.0.1:1"; });
    expect("settings.election_ms", [](auto& o) { o.settings.election_ms = 0; });
    expect("only on loopback", [](auto& o) {
        o.tls = {};
        o.peers = {{"m0", "http://127.0.0.1:1"}};
        o.listen = "0.0.0.0:1";
    });
}

TEST_F(ReplicatedTest, ABlockingClientOfAnEmbeddedStoreEndsItsWatches) {
    const auto store = EmbeddedStore::open({.directory = root() + "/embedded"}).value();
    auto client = std::make_unique<BlockingClient>(*store);
    const std::int64_t revision = client->put("a", "1").value();
    EXPECT_EQ(client->get("a").value()->value(), "1");
    EXPECT_TRUE(client->erase("a").value());
    EXPECT_FALSE(client->erase("a").value());
    EXPECT_FALSE(client->get("a").value().has_value());

    const auto deletions =
        client->watch({.key = "a", .start_revision = revision + 1, .previous = true}).value();
    const mvccpb::Event event = deletions->next()->at(0);
    EXPECT_EQ(event.type(), mvccpb::Event::DELETE);
    EXPECT_EQ(event.prev_kv().value(), "1");
    auto waiting = std::async(std::launch::async, [&] { return deletions->next(); });
    deletions->cancel();
    EXPECT_EQ(waiting.get().error().code, base::Code::kCancelled);

    const auto survivor = client->watch_prefix("").value();
    EXPECT_TRUE(survivor->next(1ms)->empty());
    client = nullptr;
    EXPECT_EQ(survivor->next().error().code, base::Code::kCancelled);
}

}  // namespace
}  // namespace kvstore
