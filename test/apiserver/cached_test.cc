// What the cache reads from stored bytes, and its indexes, against decoding and scanning.

#include "apiserver/cache/cached.h"

#include <gtest/gtest.h>

#include <random>

#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/kinds/selectable.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/util.h"
#include "apiserver/operations/watch.h"
#include "base/virtual_time.h"
#include "kvstore/mvcc/record.h"

namespace apiserver {
namespace {

const api::ResourceInfo& pod_resource() {
    return api::resource_of<api::core::Pod>();
}

TEST(CachedBytes, EveryKindHasItsMetadataInFieldOne) {
    for (const auto& resource : api::all_resources()) {
        const auto* field = resource.prototype().GetDescriptor()->FindFieldByName("metadata");
        ASSERT_NE(field, nullptr) << resource.kind;
        EXPECT_EQ(field->number(), 1) << resource.kind;
    }
}

TEST(CachedBytes, AgreeWithTheDecodedObjectUnderRandomDamage) {
    api::core::Pod pod;
    ASSERT_TRUE(api::from_json(
        R"({"metadata":{"name":"p","namespace":"n","resourceVersion":"9","generation":3,
            "labels":{"a":"1","b":"","c":"3"}},
            "spec":{"nodeName":"n1","containers":[{"name":"c","ports":[{"containerPort":80}]}],
            "securityContext":{"supplementalGroups":[1,2]}},"status":{"phase":"Running"}})",
        &pod));
    const std::size_t sections_before = api::Section::count();
    CachedPtr cached;
    // SerializeAsString() would order the labels differently in each run.
    const std::string original(
        api::decode_envelope(api::encode_envelope({"v1", "Pod"}, pod)).value().raw);
    std::mt19937 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp): seeded
#if GOOGLE_PROTOBUF_VERSION < 4022000
    const google::protobuf::LogSilencer invalid_utf8;
#endif
    int damaged_in_place = 0;
    for (int round = 0; round < 3000; ++round) {
        std::string raw = original;
        for (int i = 0; i < round % 3; ++i)
            raw[random() % raw.size()] = static_cast<char>(random());
        api::core::Pod parsed;
        if (!parsed.ParseFromString(raw)) {
            EXPECT_FALSE(api::Sections::of_message(*api::core::Pod::descriptor(), raw));
            continue;
        }
        cached =
            Cached::make(pod_resource(), "key", 12, api::encode_envelope_raw({"v1", "Pod"}, raw));
        ASSERT_NE(cached, nullptr);
        EXPECT_TRUE(cached->is_protobuf() || raw != original);
        damaged_in_place += cached->is_protobuf() && raw != original ? 1 : 0;
        const auto object = api::as<api::core::Pod>(cached->object());
        EXPECT_EQ(cached->node(), object->spec().nodename());
        for (const auto& [key, value] : object->metadata().labels())
            EXPECT_EQ(cached->label(key), value);
        EXPECT_EQ(cached->label("a").has_value(), object->metadata().labels().contains("a"));
        EXPECT_EQ(cached->at(12)->message(), cached->message());
        ASSERT_TRUE(parsed.ParseFromString(cached->message()));
        EXPECT_TRUE(api::equivalent(parsed, *object)) << parsed.DebugString();
    }
    EXPECT_GT(damaged_in_place, 200);
    cached.reset();
    EXPECT_EQ(api::Section::count(), sections_before);
}

// Random changes of a few pods, seen by watches and lists with every kind of selection.
class CacheIndexes : public testing::Test {
  protected:
    struct Case {
        const char* namespace_name;
        const char* labels;
        const char* fields;
    };
    static constexpr Case kCases[] = {
        {"", "", ""},
        {"a", "", ""},
        {"a", "", "metadata.name=p1"},
        {"", "", "metadata.name=p1"},
        {"", "", "spec.nodeName=n1"},
        {"b", "color=red", "spec.nodeName=n2"},
        {"", "", "spec.nodeName="},
        {"", "color!=red", "status.phase!=Failed"},
        // The first shares its matches with the previous one, and the others must not.
        {"b", "color!=red", "status.phase!=Failed"},
        {"", "color!=red", "status.phase=Failed"},
        {"", "color=red", "status.phase!=Failed"},
        {"", "color!=red", "status.phase!=Failed,spec.nodeName=n1"},
        {"", "color!=red", "status.phase!=Failed,metadata.name=p1"},
    };

    template <std::size_t N>
    const char* pick(const char* const (&choices)[N]) {
        return choices[random_() % N];
    }

    void change() {
        api::core::Pod pod;
        pod.mutable_metadata()->set_namespace_(pick({"a", "ab", "b"}));
        pod.mutable_metadata()->set_name(pick({"p", "p1", "p11"}));
        (*pod.mutable_metadata()->mutable_labels())["color"] = pick({"red", "blue"});
        pod.mutable_spec()->set_nodename(pick({"", "n1", "n2"}));
        pod.mutable_status()->set_phase(pick({"Running", "Failed"}));
        const auto key =
            pod_resource().storage_key(pod.metadata().namespace_(), pod.metadata().name());
        const std::string value = api::encode_envelope({"v1", "Pod"}, pod);
        const kvstore::RecordView record{.key = key, .mod_revision = ++revision_, .value = value};
        cache_.apply({.is_delete = random_() % 4 == 0, .key = key, .record = record.encode()});
    }

    // By decoding every object.
    std::map<std::string, std::int64_t> scan(const Case& c) const {
        std::map<std::string, std::int64_t> out;
        for (const auto& [key, cached] : cache_.objects()) {
            const auto pod = cached->object();
            const auto field = [&](std::string_view path) {
                return kinds::selectable_field(*pod, path);
            };
            if ((*c.namespace_name == 0 || api::meta_of(*pod).namespace_() == c.namespace_name) &&
                api::LabelSelector::parse(c.labels)->matches(api::meta_of(*pod).labels()) &&
                api::FieldSelector::parse(c.fields)->matches(field))
                out[cached->key()] = cached->revision();
        }
        return out;
    }

    static Selection selection(const Case& c) {
        return Selection::parse(pod_resource(), c.namespace_name, "", c.labels, c.fields).value();
    }

    void begin_hand_over() {
        boost::asio::co_spawn(loop_.context(), watches_.hand_over(), [](const auto&) {});
    }

    base::Loop loop_{"test"};
    std::int64_t revision_ = 1;
    ObjectCache cache_{pod_resource(), &revision_};
    WatchSet watches_{loop_};
    std::mt19937 random_{2};  // NOLINT(cert-msc32-c,cert-msc51-cpp): seeded
};

TEST_F(CacheIndexes, ListsAndWatchesSelectWhatAScanDoes) {
    std::vector<std::shared_ptr<CacheWatch>> watches;
    for (const Case& c : kCases)
        watches.push_back(
            CacheWatch::open(watches_, cache_, 1, {.selection = selection(c)}).value());
    std::vector<std::map<std::string, std::int64_t>> watched(watches.size());
    for (int round = 0; round < 200; ++round) {
        change();
        for (std::size_t i = 0; i < watches.size(); ++i) {
            while (const auto item = watches[i]->take()) {
                const bool was_there = watched[i].erase(item->object->key()) > 0;
                ASSERT_EQ(was_there, item->type != WatchItem::Type::kAdded);
                if (item->type != WatchItem::Type::kDeleted)
                    watched[i][item->object->key()] = item->object->revision();
            }
            std::map<std::string, std::int64_t> listed;
            const auto objects = Scan(cache_, selection(kCases[i])).take().value();
            for (const auto& object : objects)
                listed[object->key()] = object->revision();
            ASSERT_EQ(listed, scan(kCases[i])) << "case " << i;
            ASSERT_EQ(watched[i], listed) << "case " << i;
        }
    }
}

// While it exists, every turn is over at once.
struct SpentTurn {
    struct Account : base::Account {
        void charge(std::chrono::nanoseconds) override {}
        bool may_run() override { return true; }
        void enqueue(base::UniqueFunction<void()> work) override { work(); }
    };
    SpentTurn() {
        while (!base::turn_is_over()) {
        }
    }
    base::Charging charging{std::make_shared<Account>()};
};

TEST_F(CacheIndexes, AScanShowsItsFirstMomentWhateverChangesBetweenTurns) {
    const SpentTurn spent;
    int turns = 0;
    for (std::size_t round = 0; round < 100; ++round) {
        for (const Case& c : kCases) {
            change();
            const std::size_t most = 1 + round % 10;
            const auto all = scan(c);
            std::vector<std::pair<std::string, std::int64_t>> expected(all.begin(), all.end());
            expected.resize(std::min(most, expected.size()));
            const Selection selected = selection(c);
            Scan slow(cache_, selected, "", most);
            for (; !slow.is_complete(); ++turns) {
                change();
                change();
                slow.advance();
            }
            const auto objects = slow.take().value();
            decltype(expected) found(objects.size());
            std::ranges::transform(objects, found.begin(), [](const CachedPtr& object) {
                return std::pair(object->key(), object->revision());
            });
            ASSERT_EQ(found, expected) << c.labels << " " << c.fields;
        }
    }
    EXPECT_GT(turns, 1000);
}

TEST_F(CacheIndexes, EqualScansShareTheirResultUntilTheCacheChanges) {
    for (std::size_t i = 0; i < Scan::kMinSharedObjects; ++i) {
        api::core::Pod pod;
        pod.mutable_metadata()->set_namespace_("z");
        pod.mutable_metadata()->set_name(std::to_string(i));
        cache_.load(Cached::make(pod_resource(), pod_resource().storage_key("z", std::to_string(i)),
                                 1, api::encode_envelope({"v1", "Pod"}, pod)));
    }
    const auto finish = [](Scan&& running) {
        while (!running.is_complete())
            running.advance();
        std::map<std::string, std::int64_t> out;
        for (const auto objects = running.take().value(); const auto& object : objects)
            out[object->key()] = object->revision();
        return out;
    };
    const SpentTurn spent;
    const Case shared{"", "color!=red", "status.phase!=Failed"};
    const Selection selected = selection(shared);
    for (int round = 0; round < 20; ++round) {
        change();
        const auto before = scan(shared);
        Scan overtaken(cache_, selected);
        change();
        ASSERT_EQ(finish(std::move(overtaken)), before);
        for (const Case& c : kCases)
            ASSERT_EQ(finish(Scan(cache_, selection(c))), scan(c)) << c.labels << " " << c.fields;
        ASSERT_TRUE(Scan(cache_, selected).is_complete());
        ASSERT_EQ(finish(Scan(cache_, selected)), scan(shared));
    }
    const std::string last = pod_resource().storage_key("z", "99");
    EXPECT_EQ(finish(Scan(cache_, selected, "", 2)).size(), 2U);
    EXPECT_EQ(finish(Scan(cache_, selected, last)).size(), 1U);
    EXPECT_FALSE(finish(Scan(cache_, selected, "", SIZE_MAX, {{last, nullptr}})).contains(last));
    cache_.assign(cache_.content());
    EXPECT_FALSE(Scan(cache_, selected).is_complete());
}

TEST_F(CacheIndexes, SignaturesTellAnInvalidByteFromACharacter) {
    EXPECT_NE(selection({"", "", "status.phase=\xA0x"}).signature(),
              selection({"", "", "status.phase=\xC2\xA0x"}).signature());
}

TEST(ScanResults, StayWithinTheirBudget) {
    ScanResults results;
    const std::vector<CachedPtr> half(ScanResults::kMaxBytes / sizeof(CachedPtr) / 2);
    results.add("first", half, results.generation());
    results.add("second", half, results.generation());
    results.add(std::string(ScanResults::kMaxBytes, 'q'), {}, results.generation());
    EXPECT_EQ(results.find("first"), nullptr);
    EXPECT_NE(results.find("second"), nullptr);
}

TEST_F(CacheIndexes, AWatchSeesEachChangeDuringItsInitialScanOnce) {
    for (const Case& c : kCases) {
        auto spent = std::make_unique<SpentTurn>();
        const auto watch =
            CacheWatch::open(watches_, cache_, revision_, {.selection = selection(c)}).value();
        spent.reset();
        for (int i = 0; i < 20; ++i)
            change();
        std::map<std::string, std::int64_t> watched;
        while (watch->has_items()) {
            if (const auto item = watch->take()) {
                ASSERT_EQ(watched.erase(item->object->key()) == 0,
                          item->type == WatchItem::Type::kAdded);
                if (item->type != WatchItem::Type::kDeleted)
                    watched[item->object->key()] = item->object->revision();
            } else {
                boost::asio::co_spawn(loop_.context(), watch->prepare(), [](const auto&) {});
                loop_.context().poll();
            }
        }
        EXPECT_EQ(watched, scan(c));
    }
}

TEST_F(CacheIndexes, AReloadFailsAnUnfinishedScanInsteadOfShorteningIt) {
    while (cache_.objects().size() < 3)
        change();
    const auto colored = Selection::parse(pod_resource(), "", "", "color", "").value();
    auto spent = std::make_unique<SpentTurn>();
    Scan slow(cache_, colored);
    const CacheWatch::Options options{.selection = colored, .initial_events = true};
    const auto watch = CacheWatch::open(watches_, cache_, revision_, options).value();
    spent.reset();
    cache_.clear();
    slow.advance();
    EXPECT_FALSE(slow.take());
    boost::asio::co_spawn(loop_.context(), watch->prepare(), [](const auto&) {});
    loop_.context().poll();
    EXPECT_FALSE(watch->has_items());
    EXPECT_FALSE(watch->ended());
}

TEST_F(CacheIndexes, AShutdownGivesABookmarkOnlyToWatchesThatHaveReadEverything) {
    const CacheWatch::Options options{.selection = selection(kCases[0]), .bookmarks = true};
    const auto prompt = CacheWatch::open(watches_, cache_, 1, options).value();
    const auto lagging = CacheWatch::open(watches_, cache_, 1, options).value();
    while (!prompt->take())
        change();
    begin_hand_over();
    loop_.context().poll();
    EXPECT_EQ(watches_.size(), 0U);
    EXPECT_EQ(prompt->take().value_or(WatchItem()).revision, revision_);
    EXPECT_FALSE(lagging->take());
}

TEST(WatchSet, AStagedShutdownEndsOneWatchOfEachClientWellBeforeItsOthers) {
    constexpr std::size_t kClients = 2000, kEach = 3;
    base::VirtualTime time(1);
    std::int64_t revision = 1;
    ObjectCache cache{pod_resource(), &revision};
    WatchSet set{time.loop()};
    const auto everything = Selection::parse(pod_resource(), "", "", "", "").value();
    const auto own = CacheWatch::open(set, cache, 1, {.selection = everything}).value();
    EXPECT_FALSE(set.has_remote_clients());
    std::vector<std::shared_ptr<CacheWatch>> watches;
    std::vector<std::vector<base::SteadyTime>> ended(kClients);
    for (std::size_t i = 0; i < kClients * kEach; ++i) {
        const CacheWatch::Options options{.selection = everything,
                                          .bookmark_group = 1 + i % kClients};
        watches.push_back(CacheWatch::open(set, cache, 1, options).value());
        watches.back()->on_end([&, i] { ended[i % kClients].push_back(time.steady_now()); });
    }
    boost::asio::co_spawn(time.loop().context(), set.hand_over_in_stages(), [](const auto&) {});
    time.run_for(base::Millis(6'600));
    EXPECT_FALSE(set.has_remote_clients());
    EXPECT_TRUE(own->is_idle());
    for (const auto& times : ended) {
        ASSERT_EQ(times.size(), kEach);
        EXPECT_GT(times[1] - times[0], base::Millis(1'400));
    }
    EXPECT_GT(ended.back()[0] - ended.front()[0], base::Millis(4'900));
}

TEST_F(CacheIndexes, OverlappingShutdownsEndWatchesInSlicesClientByClient) {
    std::vector<std::shared_ptr<CacheWatch>> watches;
    std::vector<std::size_t> ended;
    for (std::size_t i = 0; i < 1000; ++i) {
        const CacheWatch::Options options{
            .selection = selection(kCases[0]), .bookmarks = true, .bookmark_group = i * 7 % 1000};
        watches.push_back(CacheWatch::open(watches_, cache_, 1, options).value());
        watches.back()->on_end([&, group = options.bookmark_group] { ended.push_back(group); });
    }
    begin_hand_over();
    begin_hand_over();
    while (ended.empty())
        loop_.context().run_one();
    EXPECT_LT(ended.size(), 200U);
    while (watches_.size() > 0)
        loop_.context().run_one();
    EXPECT_TRUE(std::ranges::is_sorted(ended));
    for (const auto& watch : watches)
        EXPECT_EQ(watch->take().value_or(WatchItem()).revision, revision_);
}

TEST_F(CacheIndexes, AnExpiredWatchExtendsTheHistoryForItsNextAttempt) {
    const auto resumes_after_many_changes = [this] {
        const std::int64_t listed = revision_;
        for (std::size_t i = 0; i < kRecentEvents * 5 / 4; ++i)
            change();
        return static_cast<bool>(CacheWatch::open(watches_, cache_, revision_, {.since = listed}));
    };
    EXPECT_FALSE(resumes_after_many_changes());
    EXPECT_TRUE(resumes_after_many_changes());
}

TEST_F(CacheIndexes, AnUrgentWatchIsNotPaced) {
    std::vector<std::shared_ptr<CacheWatch>> watches;
    std::vector<int> read(WatchSet::kImmediateWatches + 2);
    for (int& count : read) {
        const CacheWatch::Options options{.selection = selection(kCases[0]),
                                          .is_urgent = &count == &read.back()};
        auto& watch = watches.emplace_back(CacheWatch::open(watches_, cache_, 1, options).value());
        watch->offer_to([&count](const WatchItem&) { return ++count > 0; });
        watch->when_ready([](int) {});
    }
    while (read.front() == 0)
        change();
    EXPECT_EQ(read[WatchSet::kImmediateWatches], 0);
    EXPECT_EQ(read.back(), 1);
}

TEST_F(CacheIndexes, AWideEventIsPacedAndTheLastBookmarkFollowsIt) {
    constexpr std::size_t kWatches = WatchSet::kImmediateWatches + 120;
    std::vector<std::shared_ptr<CacheWatch>> watches;
    std::vector<std::vector<std::int64_t>> read(kWatches);
    for (auto& revisions : read) {
        const CacheWatch::Options options{
            .selection = selection(kCases[0]), .bookmarks = true, .timeout = base::Millis(1500)};
        auto& watch = watches.emplace_back(CacheWatch::open(watches_, cache_, 1, options).value());
        watch->offer_to([&revisions](const WatchItem& item) {
            revisions.push_back(item.object ? item.object->revision() : -item.revision);
            return true;
        });
        watch->when_ready([](int) {});
    }
    while (read.front().size() < 3)
        change();
    EXPECT_EQ(read[WatchSet::kImmediateWatches - 1], read.front());
    EXPECT_TRUE(read[WatchSet::kImmediateWatches].empty());
    while (watches_.size() > 0)
        loop_.context().run_one();
    EXPECT_EQ(read.front().back(), -revision_);
    for (const auto& revisions : read)
        EXPECT_EQ(revisions, read.front());
}

}  // namespace
}  // namespace apiserver
