// What hollow kubelets say: logs as they are cut, usage as it is counted, SPDY as it is framed.

#include <gtest/gtest.h>
#include <zlib.h>

#include "api/codec/yaml.h"
#include "base/bytes.h"
#include "simulate/hollow/hollow_logs.h"
#include "simulate/hollow/hollow_usage.h"
#include "net/spdy.h"

namespace tools {
namespace {

using Time = std::chrono::system_clock::time_point;
const Time kNow(std::chrono::seconds(1'700'000'000));

TEST(HollowLogs, AreCutAsAKubeletCutsThem) {
    const char* const cases[][2] = {
        {"", "one\ntwo\nthree\n"},
        {"tailLines=0", ""},
        {"tailLines=1", "three\n"},
        {"tailLines=2", "two\nthree\n"},
        {"tailLines=9", "one\ntwo\nthree\n"},
        {"limitBytes=5", "one\nt"},
        {"tailLines=1&limitBytes=2", "th"},
        {"tailLines=1&timestamps=true", "2023-11-14T22:13:20Z three\n"},
        {"sinceSeconds=60", "one\ntwo\nthree\n"},
        {"sinceTime=2023-11-14T22%3A13%3A21Z", ""},
    };
    for (const auto& [query, expected] : cases) {
        auto options = LogOptions::from(net::parse_query(query), kNow);
        EXPECT_EQ(cut_log("one\ntwo\nthree\n", kNow, &options), expected) << query;
    }
    auto last = LogOptions::from(net::parse_query("tailLines=1"), kNow);
    EXPECT_EQ(cut_log("one\ntwo", kNow, &last), "two");
}

api::Ptr<api::core::Pod> pod(const std::string& name, const std::string& more) {
    auto out = std::make_shared<api::core::Pod>();
    const auto value = api::parse_yaml(
        "{metadata: {name: " + name + ", namespace: one, annotations: {" + more +
        "}}, spec: {containers: [{name: c, resources: {requests: {cpu: 500m, memory: 64Mi}}}]}, "
        "status: {containerStatuses: [{name: c, containerID: 'hollow://" +
        name + "', state: {running: {startedAt: '2023-11-14T22:13:20Z'}}}]}}");
    EXPECT_TRUE(api::from_value(value.value(), out.get()));
    return out;
}

TEST(HollowUsage, CountsSecondsThatStay) {
    UsageMeter meter;
    const auto first = meter.read({pod("a", ""), pod("b", "hollow/cpu: '2', hollow/memory: 1Gi")},
                                  kNow + std::chrono::seconds(10));
    ASSERT_EQ(first.containers.size(), 2U);
    EXPECT_DOUBLE_EQ(first.containers[0].cpu_seconds, 2.5);
    EXPECT_DOUBLE_EQ(first.containers[0].memory_bytes, 32 << 20);
    EXPECT_DOUBLE_EQ(first.containers[1].cpu_seconds, 20);
    EXPECT_DOUBLE_EQ(first.containers[1].memory_bytes, 1 << 30);
    // It uses less from now on, and the other one is gone.
    const auto second = meter.read({pod("b", "hollow/cpu: 100m")}, kNow + std::chrono::seconds(20));
    EXPECT_DOUBLE_EQ(second.containers[0].cpu_seconds, 21);
    EXPECT_GT(second.whole.cpu_seconds, first.whole.cpu_seconds);
    const std::string metrics = resource_metrics(second, kNow + std::chrono::seconds(20));
    EXPECT_NE(
        metrics.find("container_cpu_usage_seconds_total{container=\"c\",namespace=\"one\",pod="
                     "\"b\"} 21 1700000020000\n"),
        metrics.npos)
        << metrics;
    const std::string stats = stats_summary("node", second, kNow + std::chrono::seconds(20));
    EXPECT_NE(stats.find(R"("podRef":{"name":"b","namespace":"one"})"), stats.npos) << stats;
}

// As a client opens one, its headers with the draft's dictionary behind them.
std::string open_stream(z_stream* out, std::uint32_t id, const std::string& name,
                        const std::string& value) {
    std::string text;
    base::append_be(&text, std::uint32_t{1});
    for (const auto& word : {name, value}) {
        base::append_be(&text, static_cast<std::uint32_t>(word.size()));
        text += word;
    }
    std::string packed(1000, '\0');
    out->next_in = reinterpret_cast<Bytef*>(text.data());
    out->avail_in = static_cast<uInt>(text.size());
    out->next_out = reinterpret_cast<Bytef*>(packed.data());
    out->avail_out = static_cast<uInt>(packed.size());
    deflate(out, Z_SYNC_FLUSH);
    packed.resize(packed.size() - out->avail_out);
    std::string frame;
    base::append_be(&frame, std::uint32_t{0x80030001});
    base::append_be(&frame, static_cast<std::uint32_t>(packed.size() + 10));
    base::append_be(&frame, id);
    return frame + std::string(6, '\0') + packed;
}

TEST(Spdy, ReadsStreamsAndTheirBytes) {
    z_stream out{};
    deflateInit(&out, Z_DEFAULT_COMPRESSION);
    std::string bytes = open_stream(&out, 1, "streamtype", "error");
    bytes += open_stream(&out, 3, "streamtype", "data");
    bytes += net::SpdyCodec::data(3, "hello", true) + net::SpdyCodec::pong(7);
    deflateEnd(&out);
    net::SpdyCodec codec;
    std::string seen;
    for (const char c : bytes) {
        codec.add({&c, 1});
        const auto frame = codec.next();
        ASSERT_TRUE(frame) << frame.error().message;
        if (!*frame) continue;
        const auto& f = **frame;
        seen += std::to_string(f.stream) + std::string(f.headers.get("streamtype")) + f.data +
                (f.is_last ? "." : "") + " ";
    }
    EXPECT_EQ(seen, "1error 3data 3hello. 7 ");
    EXPECT_EQ(codec.reply(1).substr(0, 4), std::string("\x80\x03\x00\x02", 4));
    codec.add("GET / HTTP/1.1\r\n");
    EXPECT_FALSE(codec.next());
}

}  // namespace
}  // namespace tools
