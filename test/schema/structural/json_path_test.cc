#include "api/schema/structural/json_path.h"

#include <gtest/gtest.h>

#include "test/schema/structural/support.h"

namespace {

using api::structural::JsonPath;

constexpr std::string_view kObject = R"(
metadata: {name: a, labels: {a.b/c: x, plain: 'y'}}
spec: {replicas: 3, ports: [{port: 80, name: http}, {port: 443, name: https}, {port: 9, name: x}]}
status:
  conditions:
  - {type: Ready, status: "True", 'n': 2}
  - {type: Synced, status: "False", 'n': 5}
)";

std::string found(const std::string& path) {
    const auto parsed = JsonPath::parse(path);
    if (!parsed) return "error: " + parsed.error().message;
    const auto object = structural_test::object(kObject);
    std::string out;
    for (const auto* v : parsed->find(object))
        out += (out.empty() ? "" : " ") + api::json_text(*v);
    // From a value it is the same.
    std::string again;
    for (const boost::json::value value(object); const auto* v : parsed->find(value))
        again += (again.empty() ? "" : " ") + api::json_text(*v);
    EXPECT_EQ(out, again) << path;
    return out;
}

TEST(JsonPath, FindsWhatItLeadsTo) {
    const struct {
        const char* path;
        const char* values;
    } kCases[] = {
        {".spec.replicas", "3"},
        {"$.spec.replicas", "3"},
        {".spec.missing.field", ""},
        {".metadata.labels['a.b/c']", "\"x\""},
        {R"(.metadata.labels['a\.b/c'])", "\"x\""},
        {R"(.metadata.labels.a\.b/c)", "\"x\""},
        {".metadata.labels['plain','a.b/c']", R"("y" "x")"},
        {".spec.ports[0].port", "80"},
        {".spec.ports[-1].port", "9"},
        {".spec.ports[3].port", ""},
        {".spec.ports[*].port", "80 443 9"},
        {".spec.ports[0:2].port", "80 443"},
        {".spec.ports[::2].port", "80 9"},
        {".spec.ports[0,2].port", "80 9"},
        {".spec.replicas[0]", ""},
        {R"(.status.conditions[?(@.type=="Ready")].status)", R"("True")"},
        {R"(.status.conditions[?( @.type == 'Synced' )].status)", R"("False")"},
        {R"(.status.conditions[?(@.type!="Ready")].type)", R"("Synced")"},
        {".status.conditions[?(@.n>2)].type", R"("Synced")"},
        {".status.conditions[?(@.n<=2)].type", R"("Ready")"},
        {".status.conditions[?(@.type=~'^S')].type", R"("Synced")"},
        {".status.conditions[?(@.missing)].type", ""},
        {".status.conditions[?(@.n)].type", R"("Ready" "Synced")"},
        {".status.conditions[?(@.type==@.type)].n", "2 5"},
        {"..port", "80 443 9"},
        {".spec..name", R"("http" "https" "x")"},
        {".spec.*",
         R"(3 [{"port":80,"name":"http"},{"port":443,"name":"https"},{"port":9,"name":"x"}])"},
        {".spec.", "error: unexpected end of the path"},
        {"spec", "error: unexpected 's' at 1"},
        {".spec[", "error: unexpected end of the path"},
        {".spec[?(@.a", "error: unexpected end of the path"},
        {".a[?(@.b==c)]", "error: unexpected 'c' at 11"},
        {".a[1:2:0]", "error: step must be > 0"},
    };
    for (const auto& c : kCases)
        EXPECT_EQ(found(c.path), c.values) << c.path;
}

TEST(JsonPath, SetsPlainPathsOnly) {
    auto object = structural_test::object("{spec: {a: 1}, list: []}");
    const auto set = [&](const char* path) { return JsonPath::parse(path)->set(&object, 5); };
    EXPECT_TRUE(set(".spec.replicas"));
    EXPECT_TRUE(set(".status.new.one"));
    EXPECT_FALSE(set(".spec.a.b"));
    EXPECT_FALSE(set(".list[0]"));
    EXPECT_FALSE(set(".list.x"));
    EXPECT_EQ(api::json_text(object),
              R"({"spec":{"a":1,"replicas":5},"list":[],"status":{"new":{"one":5}}})");
}

}  // namespace
