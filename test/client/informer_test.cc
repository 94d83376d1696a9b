#include "api/client/forwarding_client.h"
#include "api/client/informer.h"

#include "api/proto/core_v1_config.pb.h"
#include "api/status.h"
#include "test/client/on_loop.h"
#include "test/support/memory_api.h"

namespace {

using api::core::ConfigMap;

std::shared_ptr<ConfigMap> config(std::string ns, std::string name, std::string value = "1") {
    auto out = std::make_shared<ConfigMap>();
    out->mutable_metadata()->set_namespace_(std::move(ns));
    out->mutable_metadata()->set_name(std::move(name));
    (*out->mutable_data())["v"] = std::move(value);
    return out;
}

struct Seen {
    std::vector<std::string> lines;
    void operator()(const api::ObjectPtr& before, const api::ObjectPtr& now) {
        const char* what = before == nullptr ? "+" : now == nullptr ? "-" : "~";
        lines.push_back(what + api::key_of(now != nullptr ? *now : *before));
    }
};

class InformerTest : public ::testing::Test {
  protected:
    InformerTest() {
        loop.start();
        api::InformerOptions options;
        options.first_backoff = base::Millis(10);
        options.field_selector = "metadata.namespace!=kube-system";
        informer =
            std::make_unique<api::Informer>(loop, client, api::resource_of<ConfigMap>(), options);
        informer->on_change([this](const auto& before, const auto& now) { seen(before, now); });
    }
    base::Awaitable<void> synced() {
        informer->start();
        EXPECT_TRUE(co_await test::eventually([this] { return informer->has_synced(); }));
    }
    base::Awaitable<void> saw(std::string line) {
        auto there = [this, &line] {
            return std::find(seen.lines.begin(), seen.lines.end(), line) != seen.lines.end();
        };
        EXPECT_TRUE(co_await test::eventually(there)) << line;
    }
    base::Loop loop{"test"};
    std::shared_ptr<test::MemoryApi> client = std::make_shared<test::MemoryApi>();
    std::unique_ptr<api::Informer> informer;
    Seen seen;
};

TEST_F(InformerTest, ListsThenFollowsTheWatch) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        client->put(config("a", "one"));
        client->put(config("b", "two"));
        co_await synced();
        EXPECT_EQ(seen.lines, (std::vector<std::string>{"+a/one", "+b/two"}));
        client->put(config("a", "three"));
        co_await saw("+a/three");
        client->put(config("a", "one", "2"));
        co_await saw("~a/one");
        EXPECT_EQ(informer->get_as<ConfigMap>("a/one")->data().at("v"), "2");
        client->erase(api::resource_of<ConfigMap>(), "b/two");
        co_await saw("-b/two");
        EXPECT_EQ(informer->get("b/two"), nullptr);
        EXPECT_EQ(informer->in_namespace("a").size(), 2U);
        EXPECT_EQ(informer->in_namespace("b").size(), 0U);
        EXPECT_EQ(informer->lists(), 1);
        co_await informer->stop();
    });
}

TEST_F(InformerTest, ResumesAClosedWatchFromTheLastVersionWithoutAList) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        co_await synced();
        client->put(config("a", "first"));
        co_await saw("+a/first");
        client->close_watches();
        client->put(config("a", "meanwhile"));
        co_await saw("+a/meanwhile");
        EXPECT_EQ(informer->lists(), 1);
        co_await informer->stop();
    });
}

TEST_F(InformerTest, ListsAgainWhenItsVersionHasExpired) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        client->put(config("a", "kept"));
        client->put(config("a", "lost"));
        co_await synced();
        client->erase(api::resource_of<ConfigMap>(), "a/lost");
        client->put(config("a", "fresh"));
        client->expire_history();
        client->close_watches();
        co_await saw("-a/lost");
        co_await saw("+a/fresh");
        EXPECT_EQ(informer->lists(), 2);
        co_await informer->stop();
    });
}

TEST_F(InformerTest, ListsAgainAfterAWatchErrorUnlessItIsALostConnectionOrThrottling) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        std::vector<base::Error> errors;
        errors.push_back(api::too_large_version(900, 7));
        errors.push_back(api::internal("broken"));
        errors.push_back(base::unavailable("connection refused"));
        errors.push_back(api::too_many_requests("slow down", 1));
        std::vector<int> lists;
        client->reactor = [&](const test::Call& call) -> std::optional<base::Error> {
            if (call.verb != "watch") return std::nullopt;
            lists.push_back(informer->lists());
            if (lists.size() > errors.size()) return std::nullopt;
            return errors[lists.size() - 1];
        };
        co_await synced();
        EXPECT_TRUE(co_await test::eventually([&] { return lists.size() == 5; }));
        EXPECT_EQ(lists, (std::vector<int>{1, 2, 3, 3, 3}));
        co_await informer->stop();
    });
}

TEST_F(InformerTest, KeepsTryingWhileTheServerFails) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        int failures = 3;
        client->reactor = [&failures](const test::Call&) -> std::optional<base::Error> {
            if (failures-- > 0) return base::unavailable("not now");
            return std::nullopt;
        };
        client->put(config("a", "one"));
        co_await synced();
        EXPECT_EQ(informer->size(), 1U);
        co_await informer->stop();
    });
}

TEST_F(InformerTest, FindsByControllerAndByOwnIndexes) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        informer->index_by_controller();
        informer->add_index("value", [](const api::Message& object) {
            return std::vector<std::string>{api::as<ConfigMap>(object).data().at("v")};
        });
        auto owned = config("a", "owned", "x");
        auto* owner = owned->mutable_metadata()->add_ownerreferences();
        owner->set_uid("u1");
        owner->set_controller(true);
        client->put(owned);
        client->put(config("a", "free", "x"));
        co_await synced();
        EXPECT_EQ(informer->by_index(api::Informer::kByController, "u1").size(), 1U);
        EXPECT_EQ(informer->by_index("value", "x").size(), 2U);
        client->put(config("a", "free", "y"));
        co_await saw("~a/free");
        EXPECT_EQ(informer->by_index("value", "x").size(), 1U);
        EXPECT_EQ(informer->by_index("value", "y").size(), 1U);
        EXPECT_EQ(informer->by_index("value", "z").size(), 0U);
        co_await informer->stop();
    });
}

// Serves lists in pages. The first request for the page at offset 4 finds its token expired.
class PagingClient final : public test::ForwardingClient {
  public:
    using ForwardingClient::ForwardingClient;

    base::Task<api::List> list(const api::ResourceInfo& resource, std::string ns,
                               api::ListOptions options) override {
        requests.push_back(fmt::format("{}+{}", options.continue_token, options.limit));
        if (options.continue_token == "4" && on_expiry) {
            std::exchange(on_expiry, nullptr)();
            co_return base::Error(base::Code::kOutOfRange, "the continue token has expired");
        }
        api::ListOptions all;
        all.field_selector = options.field_selector;
        CO_TRY(auto page, co_await ForwardingClient::list(resource, ns, all));
        const auto from = options.continue_token.empty() ? 0 : std::stol(options.continue_token);
        page.items.erase(page.items.begin(), page.items.begin() + from);
        if (std::ssize(page.items) > options.limit) {
            page.items.resize(static_cast<std::size_t>(options.limit));
            page.continue_token = std::to_string(from + options.limit);
        }
        co_return page;
    }

    std::vector<std::string> requests;
    std::function<void()> on_expiry;
};

TEST_F(InformerTest, ListsInPagesAndStartsOverWhenATokenExpires) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        for (const char* name : {"1", "2", "3", "4", "5", "6"})
            client->put(config("a", name));
        const auto paging = std::make_shared<PagingClient>(client);
        paging->on_expiry = [this] { client->erase(api::resource_of<ConfigMap>(), "a/2"); };
        api::InformerOptions options;
        options.field_selector = "metadata.namespace!=kube-system";
        options.page_size = 2;
        informer =
            std::make_unique<api::Informer>(loop, paging, api::resource_of<ConfigMap>(), options);
        informer->on_change([this](const auto& before, const auto& now) { seen(before, now); });
        co_await synced();
        EXPECT_EQ(paging->requests, (std::vector<std::string>{"+2", "2+2", "4+2", "+4", "4+4"}));
        EXPECT_EQ(seen.lines, (std::vector<std::string>{"+a/1", "+a/2", "+a/3", "+a/4", "+a/5",
                                                        "+a/6", "-a/2"}));
        co_await informer->stop();
    });
}

TEST_F(InformerTest, ARelistTakesEffectInOneStep) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        for (const char* name : {"5", "6", "7", "8", "9"})
            client->put(config("a", name));
        const auto paging = std::make_shared<PagingClient>(client);
        api::InformerOptions options;
        options.page_size = 2;
        informer =
            std::make_unique<api::Informer>(loop, paging, api::resource_of<ConfigMap>(), options);
        informer->on_change([this](const auto& before, const auto& now) { seen(before, now); });
        co_await synced();
        seen.lines.clear();
        paging->on_expiry = [this] { EXPECT_EQ(seen.lines, std::vector<std::string>()); };
        client->close_watches();
        client->erase(api::resource_of<ConfigMap>(), "a/9");
        client->put(config("a", "1"));
        client->expire_history();
        co_await saw("-a/9");
        EXPECT_EQ(seen.lines, (std::vector<std::string>{"+a/1", "-a/9"}));
        EXPECT_FALSE(paging->on_expiry);
        co_await informer->stop();
    });
}

TEST_F(InformerTest, TransformsListedWatchedAndDeletedObjects) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        client->put(config("a", "listed"));
        api::Informers informers(loop, client);
        informers.set_transform(api::resource_of<ConfigMap>(), [](const api::ObjectPtr& map) {
            auto out = api::copy(api::as<ConfigMap>(*map));
            out->clear_data();
            return out;
        });
        informers.of<ConfigMap>().on_change([this](const auto& before, const auto& now) {
            EXPECT_TRUE(api::as<ConfigMap>(now ? now : before)->data().empty());
            seen(before, now);
        });
        informers.start();
        co_await saw("+a/listed");
        client->put(config("a", "watched"));
        client->erase(api::resource_of<ConfigMap>(), "a/watched");
        co_await saw("-a/watched");
        co_await informers.stop();
    });
}

}  // namespace
