#include "apiserver/operations/watch.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/use_future.hpp>
#include <numeric>
#include <thread>

#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/object.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/status.h"
#include "api/v1.h"
#include "apiserver/cache/object_cache.h"
#include "apiserver/local_watch.h"
#include "base/coro.h"
#include "kvstore/mvcc/event.h"
#include "kvstore/mvcc/record.h"
#include "api/schema/custom_resource.h"

namespace apiserver {
namespace {

class WatchTest : public testing::Test {
  protected:
    const api::ResourceInfo& resource_ = *api::find_kind("v1", "ConfigMap");
    ObjectCache cache_{resource_};
    std::int64_t revision_ = 1;

    void SetUp() override { cache_.loaded(revision_); }

    static std::string key(const std::string& name) { return "/registry/configmaps/n/" + name; }

    void raw_put(const std::string& name, const std::string& value) {
        kvstore::RecordView record;
        const std::string k = key(name);
        record.key = k;
        record.mod_revision = ++revision_;
        record.value = value;
        cache_.apply({.key = k, .record = record.encode()});
    }
    void put(const std::string& name, const std::string& color, std::size_t size = 0) {
        api::core::ConfigMap object;
        object.mutable_metadata()->set_name(name);
        object.mutable_metadata()->set_namespace_("n");
        (*object.mutable_metadata()->mutable_labels())["color"] = color;
        if (size > 0) (*object.mutable_data())["d"] = std::string(size, 'x');
        raw_put(name, api::encode_envelope({"v1", "ConfigMap"}, object));
    }
    void remove(const std::string& name) {
        kvstore::RecordView record;
        const std::string k = key(name);
        record.key = k;
        record.mod_revision = ++revision_;
        cache_.apply({.is_delete = true, .key = k, .record = record.encode()});
    }

    base::Result<std::shared_ptr<CacheWatch>> open(std::int64_t since, std::string_view labels = "",
                                                   bool initial = false) {
        CacheWatch::Options options;
        options.selection = Selection::parse(resource_, "n", "", labels, "").value();
        options.since = since;
        options.initial_events = initial;
        return CacheWatch::open(watches_, cache_, revision_, std::move(options));
    }

    // The next `n` items, as "ADDED a@2"; "over: <why>" for the end.
    std::string read(CacheWatch& watch, int n) {
        std::string out;
        boost::asio::co_spawn(loop_.context(), read_into(watch, n, &out), boost::asio::detached);
        loop_.context().restart();
        loop_.context().poll();
        return out;
    }

    void run_until_over(const CacheWatch& watch) {
        loop_.context().restart();
        while (watch.has_items())
            loop_.context().run_one();
    }

    base::Loop loop_{"test"};
    WatchSet watches_{loop_, base::Millis(1)};

  private:
    static base::Awaitable<void> read_into(CacheWatch& watch, int n, std::string* out) {
        static constexpr const char* kNames[] = {"ADDED", "MODIFIED", "DELETED", "BOOKMARK"};
        for (int i = 0; i < n; ++i) {
            auto item = co_await watch.next();
            if (!out->empty()) *out += ", ";
            if (!item) {
                *out += "over: " + (watch.ended() ? "ok" : watch.ended().error().message);
                co_return;
            }
            *out += kNames[static_cast<int>(item->type)];
            if (item->object)
                *out += fmt::format(" {}@{}", api::meta_of(*item->object->object()).name(),
                                    item->object->revision());
        }
    }
};

TEST_F(WatchTest, HistoryIsNarrowedToATopic) {
    put("a", "red");
    put("b", "red");
    remove("a");
    const auto count = [&](const std::string& topic) {
        std::vector<CacheEventPtr> events;
        EXPECT_TRUE(cache_.events_since(1, &events, topic));
        return std::ssize(events);
    };
    EXPECT_EQ(count(""), 3);
    EXPECT_EQ(count(key("")), 3);
    EXPECT_EQ(count(key("a")), 2);
    EXPECT_EQ(count("/registry/configmaps/other/"), 0);
}

TEST_F(WatchTest, BeginsWithTheStateOrAfterAVersion) {
    put("a", "red");
    put("b", "red");
    const auto from_start = open(0).value();
    EXPECT_EQ(read(*from_start, 2), "ADDED a@2, ADDED b@3");
    const auto initial = open(0, "", true).value();
    EXPECT_EQ(read(*initial, 3), "ADDED a@2, ADDED b@3, BOOKMARK");
    const auto later = open(2).value();
    put("a", "blue");
    remove("b");
    EXPECT_EQ(read(*later, 3), "ADDED b@3, MODIFIED a@4, DELETED b@5");
}

TEST_F(WatchTest, AChangeIntoTheSelectionAddsAndOneOutOfItDeletes) {
    const auto watch = open(1, "color=red").value();
    put("a", "blue");
    put("a", "red");
    put("a", "red");
    put("a", "blue");
    put("a", "red");
    remove("a");
    EXPECT_EQ(read(*watch, 5), "ADDED a@3, MODIFIED a@4, DELETED a@5, ADDED a@6, DELETED a@7");
}

TEST_F(WatchTest, WatchersShareALineWhereTheySeeTheSameType) {
    put("a", "red");
    const CachedPtr object = cache_.find(key("a"));
    const Cached::Kept kept = object->keep();
    const char* const modified = "MODIFIED";
    const auto line = object->json_event(modified);
    EXPECT_EQ(*line, R"({"type":"MODIFIED","object":)" + *object->json() + "}\n");
    EXPECT_EQ(object->json_event(modified), line);
    EXPECT_TRUE(object->json_event("ADDED")->starts_with(R"({"type":"ADDED")"));
    EXPECT_EQ(*object->json_event(modified), *line);
}

TEST_F(WatchTest, AnUndecodableValueIsNotADeletion) {
    const auto watch = open(1).value();
    raw_put("a", "garbage");
    put("a", "red");
    raw_put("a", "garbage");
    put("a", "blue");
    EXPECT_EQ(read(*watch, 2), "ADDED a@3, MODIFIED a@5");
}

TEST_F(WatchTest, AValueThatCannotBeDecryptedHidesItsEarlierStateAndEndsWatches) {
    put("a", "red");
    const CachedPtr plaintext = cache_.find(key("a"));
    const auto watch = open(revision_).value();
    raw_put("a", "k8s:enc:kms:v2:plugin:data");
    const std::int64_t hidden = revision_;
    put("b", "blue");
    EXPECT_EQ(read(*watch, 1), "over: " + api::expired_reset().message);
    EXPECT_EQ(cache_.find(key("a")), nullptr);
    EXPECT_FALSE(cache_.check_decodable(key("a")));
    EXPECT_TRUE(cache_.check_decodable(key("b")));
    EXPECT_EQ(api::http_status(open(revision_).error()), 429);

    cache_.recover({{key("a"), plaintext->at(hidden)}});
    EXPECT_TRUE(cache_.check_decodable("/"));
    EXPECT_EQ(api::http_status(open(hidden - 1).error()), 410);
    EXPECT_EQ(read(*open(hidden).value(), 1), fmt::format("ADDED b@{}", revision_));
}

TEST_F(WatchTest, NoWatchResumesAcrossTheReplacementOfAValueThatCannotBeDecrypted) {
    for (const bool is_deleted : {true, false}) {
        raw_put("a", "k8s:enc:kms:v2:plugin:data");
        is_deleted ? remove("a") : put("a", "red");
        EXPECT_TRUE(cache_.check_decodable("/"));
        EXPECT_EQ(cache_.find(key("a")) == nullptr, is_deleted);
        EXPECT_EQ(api::http_status(open(revision_ - 1).error()), 410);
        EXPECT_TRUE(open(revision_).has_value());
    }
}

TEST_F(WatchTest, DeletingAValueThatWasNeverDecodedExpiresWatches) {
    cache_.load_undecodable(key("a"));
    const auto watch = open(1).value();
    remove("a");
    EXPECT_EQ(read(*watch, 1), "over: " + api::expired_reset().message);
    EXPECT_FALSE(open(1).has_value());
    EXPECT_TRUE(open(revision_).has_value());
}

TEST_F(WatchTest, AVersionThatIsNoLongerKeptIsExpired) {
    for (int i = 0; i < 20; ++i)
        put("a", "red", 1 << 20);
    const auto watch = open(2);
    ASSERT_FALSE(watch.has_value());
    EXPECT_EQ(watch.error().code, base::Code::kOutOfRange) << watch.error().message;
}

TEST_F(WatchTest, ABurstReachesAPromptReaderAndASlowOneCanResume) {
    const auto prompt = open(1).value();
    const auto slow = open(1).value();
    for (int i = 0; i < 30; ++i)
        put("a", "red", 1 << 20);
    EXPECT_TRUE(read(*prompt, 30).ends_with("MODIFIED a@31"));
    EXPECT_EQ(read(*slow, 1), "ADDED a@2");
    run_until_over(*slow);
    EXPECT_EQ(slow->backlog_bytes(), 0U);
    EXPECT_EQ(read(*slow, 1), "over: ok");
    EXPECT_TRUE(prompt->is_idle());
    EXPECT_EQ(read(*open(2).value(), 1), "MODIFIED a@3");
}

TEST_F(WatchTest, AnIncompleteInitialStateIsAnError) {
    put("a", "red");
    put("b", "red");
    const auto watch = open(0).value();
    EXPECT_EQ(read(*watch, 1), "ADDED a@2");
    watch->cut_off();
    EXPECT_EQ(read(*watch, 1), "over: the client reads the watch too slowly");
}

TEST_F(WatchTest, AnInitialStateThatIsSelectedInTurnsIsThatOfItsBeginning) {
    struct Spent final : base::Account {
        void charge(std::chrono::nanoseconds) override {}
        bool may_run() override { return true; }
        void enqueue(base::UniqueFunction<void()>) override {}
    };
    put("a", "red");
    put("b", "blue");
    put("c", "red");
    base::charge_to(std::make_shared<Spent>());
    while (!base::turn_is_over()) {
    }
    const auto watch = open(0, "color=red", true).value();
    base::charge_to(nullptr);
    EXPECT_FALSE(watch->take());
    put("b", "red");
    remove("c");
    EXPECT_EQ(read(*watch, 5), "ADDED a@2, ADDED c@4, BOOKMARK, ADDED b@5, DELETED c@6");
}

TEST_F(WatchTest, ThoseWhoReadLaterFindWhatTheFirstMadeAndTheLastLeavesNothing) {
    const auto first = open(revision_).value();
    const auto last = open(revision_).value();
    put("a", "red");
    const auto json_of = [](CacheWatch& watch) { return watch.take().value().object->json(); };
    const std::weak_ptr<const std::string> made = json_of(*first);
    EXPECT_FALSE(made.expired());
    {
        const auto again = json_of(*last);
        EXPECT_EQ(again, made.lock());
    }
    EXPECT_TRUE(made.expired());
}

TEST_F(WatchTest, TheInitialStateMayBeLargerThanTheBound) {
    for (int i = 0; i < 20; ++i)
        put("a" + std::to_string(i), "red", 1 << 20);
    const auto watch = open(0).value();
    put("b", "red", 1 << 20);
    EXPECT_TRUE(read(*watch, 21).ends_with("ADDED b@22"));
}

TEST_F(WatchTest, TheInitialStateMayHaveMoreObjectsThanTheBound) {
    for (int i = 0; i < 10'000; ++i)
        put("a" + std::to_string(i), "red");
    const auto watch = open(0).value();
    put("b", "red");
    EXPECT_TRUE(read(*watch, 10'001).ends_with("ADDED b@10002"));
    // What comes later is bounded as ever.
    for (int i = 0; i <= 10'000; ++i)
        put("a", "red");
    run_until_over(*watch);
    EXPECT_EQ(read(*watch, 1), "over: ok");
}

TEST_F(WatchTest, AWatcherMayEndAnotherWhileBothAreTold) {
    struct Ender final : ObjectCache::Subscriber {
        std::shared_ptr<CacheWatch> other;
        void on_event(const CacheEventPtr&) override { other.reset(); }
        void on_reset() override {}
    };
    Ender ender;
    const auto first = open(1).value();
    cache_.subscribe(&ender);
    ender.other = open(1).value();
    const auto last = open(1).value();
    put("a", "red");
    cache_.unsubscribe(&ender);
    put("a", "blue");
    EXPECT_EQ(read(*first, 2), "ADDED a@2, MODIFIED a@3");
    EXPECT_EQ(read(*last, 2), "ADDED a@2, MODIFIED a@3");
}

// The cache and its watch on one thread, the reader on another.
class LocalWatchTest : public WatchTest {
  protected:
    struct Read {
        std::vector<std::int64_t> versions;
        base::Status end;
    };

    void SetUp() override {
        WatchTest::SetUp();
        loop_.start();
        reader_.start();
        loop_.run_and_wait([this] {
            const auto watch = open(1).value();
            watch_ = watch;
            stream_ = make_local_watch(loop_, watch, nullptr);
        });
    }
    void TearDown() override { drop(); }

    void drop() {
        constexpr int kTurns = 1000;
        reader_.run_and_wait([this] { stream_.reset(); });
        for (int turn = 0; turn < kTurns && !watch_.expired(); ++turn)
            loop_.run_and_wait([] {});
        loop_.run_and_wait([] {});
    }
    void change(std::size_t times) {
        loop_.run_and_wait([&] {
            for (std::size_t i = 0; i < times; ++i)
                put("a", "red");
        });
    }
    // Until it has `most` events, or there are no more.
    std::future<Read> begin_to_read(std::size_t most) {
        return boost::asio::co_spawn(reader_.context(), read_up_to(most), boost::asio::use_future);
    }

    base::Loop reader_{"reader"};
    std::weak_ptr<CacheWatch> watch_;
    std::shared_ptr<api::WatchStream> stream_;

  private:
    base::Awaitable<Read> read_up_to(std::size_t most) {
        Read out;
        while (out.versions.size() < most) {
            const auto event = co_await stream_->next();
            if (!event) out.end = event.error();
            if (!event || !*event) break;
            out.versions.push_back(std::stoll(api::meta_of(*(*event)->object).resourceversion()));
        }
        co_return out;
    }
};

TEST_F(LocalWatchTest, BringsEveryChangeInOrderToAReaderWhoIsEarlyOrLate) {
    const std::size_t bursts[] = {1, kEventsAhead - 1, kEventsAhead, kEventsAhead + 1, 3000};
    std::int64_t next = 2;
    for (const bool is_early : {true, false})
        for (const std::size_t burst : bursts) {
            if (!is_early) change(burst);
            auto reading = begin_to_read(burst);
            if (is_early) change(burst);
            std::vector<std::int64_t> all(burst);
            std::iota(all.begin(), all.end(), next);
            ASSERT_EQ(reading.get().versions, all);
            next = all.back() + 1;
        }
}

TEST_F(LocalWatchTest, CutsOffWhoDoesNotRead) {
    change(2 * kEventsAhead + 10'000);
    for (std::size_t open = 1; open > 0; std::this_thread::yield())
        loop_.run_and_wait([&] { open = watches_.size(); });
    const Read read = begin_to_read(SIZE_MAX).get();
    EXPECT_LE(read.versions.size(), kEventsAhead + 1);
    EXPECT_TRUE(read.end);
}

TEST_F(LocalWatchTest, EndsInGoodOrderWhenTheServerEndsIt) {
    auto reading = begin_to_read(SIZE_MAX);
    loop_.run_and_wait([this] { watch_.lock()->cancel(); });
    EXPECT_TRUE(reading.get().end);
}

TEST_F(LocalWatchTest, ItsReaderCancelsWithoutTheOtherLoop) {
    auto reading = begin_to_read(SIZE_MAX);
    loop_.run_and_wait([&] {
        reader_.post([this] { stream_->cancel(); });
        reading.wait();
    });
    const Read read = reading.get();
    ASSERT_FALSE(read.end);
    EXPECT_EQ(read.end.error().code, base::Code::kCancelled);
}

TEST_F(LocalWatchTest, GoesWithAReaderWhoLeftItFull) {
    change(2 * kEventsAhead);
    EXPECT_FALSE(watch_.expired());
    drop();
    EXPECT_TRUE(watch_.expired());
}

api::Ptr<api::apiextensions::CustomResourceDefinition> widgets(const char* strategy) {
    auto out = std::make_shared<api::apiextensions::CustomResourceDefinition>();
    const std::string json =
        R"({"metadata":{"name":"widgets.example.com","uid":"u"},"spec":{"group":"example.com","scope":"Namespaced",
            "versions":[{"name":"v1","served":true,"storage":true},{"name":"v2","served":true}],"conversion":{"strategy":")" +
        std::string(strategy) +
        R"("}},"status":{"acceptedNames":{"plural":"widgets","kind":"Widget"},"conditions":[{"type":"Established","status":"True"}]}})";
    EXPECT_TRUE(api::from_json(json, out.get()));
    return out;
}

TEST_F(WatchTest, HasWhatIsUnreadConvertedOnceItsDefinitionAsksForThat) {
    api::CustomResources table;
    table.set(widgets("None"));
    const auto& stored = *table.find("example.com", "v1", "widgets");
    const auto& shown = *table.find("example.com", "v2", "widgets");
    ObjectCache cache(stored);
    cache.loaded(1);
    int converted = 0;
    CacheWatch::Options options;
    options.selection = Selection::parse(shown, "n", "", "", "").value();
    options.resource = &shown;
    options.since = 1;
    options.convert = [&](std::vector<CachedPtr> objects) -> base::Task<void> {
        for (const auto& object : objects) {
            Cached::keep_converted(object, shown, *object->object());
            ++converted;
        }
        co_return base::Status();
    };
    const auto watch = CacheWatch::open(watches_, cache, 1, std::move(options)).value();
    for (const char* name : {"a", "b"}) {
        const std::string key = stored.storage_key("n", name);
        kvstore::RecordView record;
        record.key = key;
        record.mod_revision = ++revision_;
        const std::string object = fmt::format(
            R"({{"apiVersion":"example.com/v1","kind":"Widget","metadata":{{"name":"{}","namespace":"n"}}}})",
            name);
        record.value = object;
        cache.apply({.key = key, .record = record.encode()});
    }
    EXPECT_EQ(read(*watch, 1), "ADDED a@2");
    EXPECT_EQ(converted, 0);
    table.set(widgets("Webhook"));
    EXPECT_EQ(read(*watch, 1), "ADDED b@3");
    EXPECT_EQ(converted, 1);
}

}  // namespace
}  // namespace apiserver
