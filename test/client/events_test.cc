#include "api/client/events.h"

#include "api/proto/core_v1_pod.pb.h"
#include "test/client/on_loop.h"
#include "test/support/memory_api.h"

namespace {

TEST(EventRecorderTest, CombinesSimilarEventsFromTheTenthOnAndWritesWaitingRepeatsOnce) {
    base::Loop loop("test");
    loop.start();
    const auto server = std::make_shared<test::MemoryApi>();
    test::on_loop(loop, [&]() -> base::Awaitable<void> {
        api::EventRecorderOptions options;
        options.component = "test";
        options.combine_similar = true;
        api::EventRecorder events(loop, server, options);
        api::core::Pod about;
        about.mutable_metadata()->set_namespace_("default");
        about.mutable_metadata()->set_name("p");
        const auto has = [&](int last, int count) {
            return std::ranges::any_of(server->all<api::core::Event>(), [&](const auto& event) {
                return event->count() == count &&
                       event->message() == fmt::format("(combined from similar events): {}", last);
            });
        };
        for (int i = 1; i <= 20; ++i)
            events.normal(about, "Counted", std::to_string(i));
        events.start();
        EXPECT_TRUE(co_await test::eventually([&] { return has(20, 11); }));
        events.normal(about, "Counted", "21");
        events.normal(about, "Counted", "22");
        EXPECT_TRUE(co_await test::eventually([&] { return has(22, 13); }));
        EXPECT_EQ(server->count("create", "events"), 10);
        EXPECT_EQ(server->count("update", "events"), 1);
        events.warning(about, "Long", std::string(4095, 'x') + "é" + std::string(100'000, 'x'));
        EXPECT_TRUE(co_await test::eventually([&] {
            return std::ranges::any_of(server->all<api::core::Event>(), [](const auto& event) {
                return event->message() == std::string(4095, 'x') + "...";
            });
        }));
        co_await events.stop();
    });
}

}  // namespace
