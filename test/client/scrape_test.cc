#include "api/client/diagnostics/scrape.h"

#include <google/protobuf/text_format.h>
#include <google/protobuf/unknown_field_set.h>
#include <gtest/gtest.h>

#include "base/bytes.h"

namespace api {
namespace {

constexpr const char* kAcceptProtobuf =
    "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited";

DiagnosticPage scrape(const base::Registry& registry, std::string_view accept) {
    return scrape_page(accept, [&](bool with_native) { return registry.render("", with_native); });
}

// By field numbers.
std::string only_family(const base::Registry& registry) {
    const std::string body = scrape(registry, kAcceptProtobuf).body;
    std::string_view rest = body;
    std::uint64_t size = 0;
    EXPECT_TRUE(base::take_varint(&rest, &size) && size == rest.size());
    google::protobuf::UnknownFieldSet family;
    EXPECT_TRUE(family.ParseFromString(std::string(rest)));
    google::protobuf::TextFormat::Printer printer;
    printer.SetSingleLineMode(true);
    std::string out;
    EXPECT_TRUE(printer.PrintUnknownFieldsToString(family, &out));
    return out;
}

TEST(Scrape, FollowsTheWeightsOfAccept) {
    const std::string protobuf = kAcceptProtobuf;
    const base::Registry registry;
    for (const auto& accept :
         {std::string("*/*"), protobuf + ";q=0", protobuf + ";q=0.3,text/plain"})
        EXPECT_EQ(scrape(registry, accept).content_type, kMetricsContentType) << accept;
    EXPECT_NE(scrape(registry, "text/plain;q=0.2, " + protobuf + "; q=0.5").content_type,
              kMetricsContentType);
}

TEST(Scrape, LabelValuesStayText) {
    base::Registry registry;
    registry.gauge("g", "got it", {{"a", "\",b=\\\n} 1"}, {"c", ""}}).set(2);
    EXPECT_EQ(only_family(registry),
              R"(1: "g" 2: "got it" 3: 1 4 { 1 { 1: "a" 2: "\",b=\\\n} 1" } 1 { 1: "c" 2: "" } )"
              "2 { 1: 0x4000000000000000 } } ");
}

TEST(Scrape, AHistogramHasClassicAndNativeBuckets) {
    base::Registry registry;
    for (const double value : {0.0, 0.5, 0.5, 1.0})
        registry.histogram("h", "g", {0.5}).observe(value);
    // Zigzag: bucket -8 has 2, and the one after a gap of 7 has 1 less.
    EXPECT_EQ(only_family(registry),
              R"(1: "h" 2: "g" 3: 4 4 { 7 { 3 { 1: 3 2: 0x3fe0000000000000 } )"
              "2: 0x4000000000000000 5: 6 6: 0x3e10000000000000 7: 1 "
              "12 { 1: 15 2: 1 } 13: 4 12 { 1: 14 2: 1 } 13: 1 1: 4 } } ");
}

}  // namespace
}  // namespace api
