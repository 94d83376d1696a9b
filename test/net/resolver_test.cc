#include "net/resolver.h"

#include <gtest/gtest.h>

#include <atomic>
#include <future>

#include "test/net/support.h"

namespace net::test {
namespace {

// Only the name "fast" resolves by itself. Each other lookup waits for respond().
class ResolverTest : public testing::Test {
  protected:
    struct Dns {
        std::atomic<std::size_t> lookups = 0;
        std::atomic<std::size_t> responses = 0;
        // The result of each lookup. The last one repeats.
        std::vector<Resolver::Addresses> script{std::vector<std::string>{"192.0.2.1"}};
    };

    ResolverTest() { loop_->start(); }
    ~ResolverTest() override {
        loop_->run_and_wait([this] { resolver_.reset(); });
        loop_.reset();
        dns_->responses = SIZE_MAX;
    }

    // The first address, or the error's message.
    std::future<std::string> resolve(const std::string& host) {
        const auto out = std::make_shared<std::promise<std::string>>();
        auto future = out->get_future();
        loop_->run_and_wait([&] {
            resolver_->resolve(host, [out](const Resolver::Addresses& found) {
                out->set_value(found ? found->front() : found.error().message);
            });
        });
        return future;
    }
    void respond() { ++dns_->responses; }

    std::shared_ptr<Dns> dns_ = std::make_shared<Dns>();
    std::unique_ptr<base::Loop> loop_ = std::make_unique<base::Loop>("test");
    std::unique_ptr<Resolver> resolver_ = std::make_unique<Resolver>(
        *loop_, [dns = dns_](const std::string& host) -> Resolver::Addresses {
            if (host == "fast") return std::vector<std::string>{"192.0.2.9"};
            const std::size_t number = dns->lookups++;
            if (!eventually([&] { return dns->responses > number; }))
                return base::unavailable("timed out");
            return dns->script[std::min(number, dns->script.size() - 1)];
        });
};

TEST_F(ResolverTest, ASilentNameHasOneLookupAndDelaysNoOther) {
    auto first = resolve("silent"), second = resolve("silent");
    EXPECT_EQ(resolve("fast").get(), "192.0.2.9");
    respond();
    EXPECT_EQ(first.get(), "192.0.2.1");
    EXPECT_EQ(second.get(), "192.0.2.1");
    EXPECT_EQ(dns_->lookups, 1U);
}

TEST_F(ResolverTest, TheLastAddressIsUsedUntilALateResponseReplacesIt) {
    dns_->script.emplace_back(std::vector<std::string>{"192.0.2.2"});
    respond();
    for (int i = 0; i < 3; ++i)
        EXPECT_EQ(resolve("a").get(), "192.0.2.1");
    EXPECT_LE(dns_->lookups, 2U);
    respond();
    EXPECT_TRUE(eventually([&] { return resolve("a").get() == "192.0.2.2"; }));
}

TEST_F(ResolverTest, TheLastAddressOutlivesAFailureButNotItsName) {
    dns_->script.emplace_back(base::unavailable("server failure"));
    dns_->script.emplace_back(base::not_found("no such host"));
    dns_->script.emplace_back(base::unavailable("server failure"));
    dns_->responses = SIZE_MAX;
    EXPECT_EQ(resolve("a").get(), "192.0.2.1");
    EXPECT_EQ(resolve("a").get(), "192.0.2.1");
    EXPECT_TRUE(eventually([&] { return resolve("a").get() == "server failure"; }));
}

TEST_F(ResolverTest, ThreadsAndNamesAreBounded) {
    loop_->run_and_wait([&] {
        for (std::size_t i = 0; i < Resolver::kMaxNames; ++i)
            resolver_->resolve(std::to_string(i), [](const auto&) {});
    });
    EXPECT_EQ(resolve("fast").get(), "too many pending name lookups");
    respond();
    EXPECT_TRUE(eventually([&] { return dns_->lookups == Resolver::kMaxThreads + 1; }));
}

}  // namespace
}  // namespace net::test
