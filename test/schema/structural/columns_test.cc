#include "api/schema/structural/columns.h"

#include <gtest/gtest.h>

#include "test/schema/structural/support.h"

namespace {

using api::structural::Columns;
using api::structural::Version;

// An hour after the object's creation.
const auto kNow = std::chrono::system_clock::from_time_t(1'714'561'230);
constexpr std::string_view kObject = R"(
metadata: {name: web, creationTimestamp: "2024-05-01T10:00:30Z"}
spec: {replicas: 3, ratio: 0.5, ready: true, hosts: [a, b], limit: {cpu: 1}}
status: {conditions: [{type: Ready, status: "True"}]}
)";

TEST(Columns, AreNameAndAgeWhereThereAreNone) {
    const Columns columns{Version()};
    EXPECT_EQ(
        api::json_text(columns.definitions()),
        R"([{"name":"Name","type":"string","format":"name","description":"","priority":0},)"
        R"({"name":"Age","type":"date","format":"","description":"Custom resource definition )"
        R"(column (in JSONPath format): .metadata.creationTimestamp","priority":0}])");
    EXPECT_EQ(api::json_text(columns.cells(structural_test::object(kObject), kNow)),
              R"(["web","60m"])");
}

TEST(Columns, PrintEachTypeInItsWay) {
    const struct {
        const char* type;
        const char* path;
        const char* cell;
    } kCases[] = {
        {"string", ".spec.replicas", R"("3")"},
        {"string", ".spec.hosts", R"("[\"a\",\"b\"]")"},
        {"string", ".spec.limit", R"("{\"cpu\":1}")"},
        {"string", ".spec.ratio", R"("0.5")"},
        {"string", ".spec.missing", "null"},
        {"string", R"(.status.conditions[?(@.type=="Ready")].status)", R"("True")"},
        {"integer", ".spec.replicas", "3"},
        {"integer", ".spec.ratio", "0"},
        {"integer", ".metadata.name", "null"},
        {"number", ".spec.ratio", "0.5"},
        {"boolean", ".spec.ready", "true"},
        {"boolean", ".spec.replicas", "null"},
        {"date", ".metadata.creationTimestamp", R"("60m")"},
        {"date", ".metadata.name", R"("<invalid>")"},
        {"integer", "..cpu", "1"},
        {"integer", ".spec.*.cpu", "1"},
        {"string", "no path", "null"},
    };
    for (const auto& c : kCases) {
        Version version;
        auto* column = version.add_additionalprintercolumns();
        column->set_name("X");
        column->set_type(c.type);
        column->set_jsonpath(c.path);
        const Columns columns(version);
        const std::string json = api::json_text(structural_test::object(kObject));
        const auto cells = columns.cells(columns.projection().read(json).fields, kNow);
        ASSERT_EQ(cells.size(), 2U);
        EXPECT_EQ(api::json_text(cells[1]), c.cell) << c.type << " " << c.path;
    }
}

}  // namespace
