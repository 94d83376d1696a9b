// KWOK's stages: their templates, queries, choice and delays; and its own published files, each
// with the objects and patches that its authors keep beside it, where they are in .cache/kwok.

#include "simulate/hollow/stages/stage.h"

#include <gtest/gtest.h>

#include <boost/json.hpp>
#include <filesystem>
#include <regex>

#include "api/codec/json.h"
#include "api/codec/yaml.h"
#include "base/file.h"

namespace {

namespace json = boost::json;
namespace fs = std::filesystem;
using namespace tools::stages;  // NOLINT: the whole of it is tested

// Answers what KWOK's own tests expect in these places.
class Named final : public Surroundings {
  public:
    std::string now() const override { return "<Now>"; }
    std::string start_time() const override { return "<StartTime>"; }
    std::string node_name() const override { return "<NodeName>"; }
    int node_port() const override { return 10250; }
    std::string node_ip(const std::string&) const override { return "<NodeIP>"; }
    std::string pod_ip(const std::string&, bool, const std::string&) const override {
        return "<PodIP>";
    }
};

json::value yaml(const std::string& text) {
    const auto out = api::parse_yaml(text);
    EXPECT_TRUE(out) << text;
    return out ? *out : json::value();
}

std::string render(const std::string& text, const std::string& dot = "{}") {
    const auto read = Template::parse(text);
    if (!read) return read.error().message;
    const auto out = read->run(yaml(dot), Named());
    return out ? *out : out.error().message;
}

TEST(StageTemplate, WritesWhatGoWould) {
    const struct {
        const char* text;
        const char* dot;
        const char* wanted;
    } kCases[] = {
        {"a {{ .b.c }} d", "{b: {c: 5}}", "a 5 d"},
        {"{{ .b.c }}", "{}", "<no value>"},
        {"{{ $x := .a }}{{ $x.b }} {{ $.a.b }}", "{a: {b: x}}", "x x"},
        {"{{ range .l }}<{{ . }}>{{ else }}none{{ end }}", "{l: [1, 2]}", "<1><2>"},
        {"{{ range .l }}{{ . }}{{ else }}none{{ end }}", "{}", "none"},
        {"{{ range $i, $v := .l }}{{ $i }}={{ $v.k }} {{ end }}", "{l: [{k: a}, {k: b}]}",
         "0=a 1=b "},
        {"{{ range $k, $v := .m }}{{ $k }}{{ $v }}{{ end }}", "{m: {b: 2, a: 1}}", "a1b2"},
        {"{{ if eq .a \"x\" }}1{{ else if .b }}2{{ else }}3{{ end }}", "{a: y, b: true}", "2"},
        {"{{ with .a }}{{ .b }}{{ else }}-{{ end }}{{ .b }}", "{a: {b: 1}, b: 2}", "12"},
        {"{{ $y := false }}{{ range .l }}{{ $y = true }}{{ end }}{{ $y }}", "{l: [1]}", "true"},
        {"a  {{- /* no */ -}}  b {{- .x }}", "{x: 1}", "ab1"},
        {"{{ or .a .b \"z\" | Quote }}", "{b: ''}", "\"z\""},
        {"{{ index .l 1 }}{{ index .m \"a b\" }}", "{l: [x, u], m: {a b: z}}", "uz"},
        {"{{ (index .l 0).k }}", "{l: [{k: 7}]}", "7"},
        {"{{ printf \"%s-%03d|%5s|%-3s|%q\" .a 7 \"x\" \"y\" \"q\" }}", "{a: b}",
         "b-007|    x|y  |\"q\""},
        {"{{ 5 | Quote }}{{ Quote .none }}", "{}", "\"5\"\"null\""},
        {"a:{{ YAML .m 1 }}", "{m: {x: [1]}}", "a:\n  x:\n  - 1\n  "},
        {"{{ add1 .k }} {{ mul 2 3 }} {{ min 4 2 }} {{ mod 7 4 }} {{ .k }}", "{k: 2}", "3 6 2 3 2"},
        {"{{ default \"d\" .x }}{{ ternary 1 2 true }}{{ \"A\" | lower }}", "{}", "d1a"},
        {"{{ `\"\"` }}{{ not .a }}", "{}", "\"\"true"},
    };
    for (const auto& c : kCases)
        EXPECT_EQ(render(c.text, c.dot), c.wanted) << c.text;
}

// The results are Helm's, which has Go's templates and Sprig.
TEST(StageTemplate, FunctionsAgreeWithSprig) {
    const std::pair<const char*, const char*> kCases[] = {
        {R"({{ replace "a" "bb" "banana" }} {{ replace "" "-" "ab" }})",
         R"(bbbnbbnbb -a-b-)"},
        {R"({{ splitList "," "a,,b" }} {{ splitList "" "ab" }} {{ splitList "," "" | len }})",
         R"([a  b] [a b] 1)"},
        {R"({{ list 1 "a" nil true | join "+" }} {{ join "+" "ab" }})",
         R"(1+a+true ab)"},
        {R"({{ upper "ab" }}|{{ trim " a " }}|{{ trimPrefix "a" "aab" }}|{{ trimSuffix "b" "abb" }})",
         R"(AB|a|ab|ab)"},
        {R"({{ hasPrefix "a" "ab" }} {{ hasSuffix "a" "ab" }} {{ contains "b" "abc" }})",
         R"(true false true)"},
        {R"({{ add 1 2 "3" }} {{ sub 1 3 }} {{ div -7 2 }} {{ max 1 5 2 }} {{ int "12" }} {{ int64 2.9 }})",
         R"(6 -2 -3 5 12 2)"},
        {R"({{ float64 "1.5" }} {{ toString 5 | quote }} {{ dict "b" 1 "a" (list 2) | toJson }})",
         R"(1.5 "5" {"a":[2],"b":1})"},
        {R"({{ dict "b" 1 "a" }} {{ hasKey (dict "a" 0) "a" }} {{ get (dict "a" 1) "b" | len }})",
         R"(map[a: b:1] true 0)"},
        {R"({{ coalesce 0 "" "x" }} {{ empty list }} {{ and 1 0 2 }} {{ and 1 2 }})",
         R"(x true 0 2)"},
        {R"({{ ne 1 2 }} {{ lt 1 2 }} {{ le "b" "a" }} {{ gt 2.5 2.0 }} {{ ge 1 1 }})",
         R"(true true false true true)"},
        {R"({{ printf "%.2f %x %d%%" 1.5 255 3 }} {{ len "abc" }} {{ quote "a" 1 }})",
         R"(1.50 ff 3% 3 "a" "1")"},
    };
    for (const auto& [text, wanted] : kCases)
        EXPECT_EQ(render(text), wanted) << text;
}

TEST(StageTemplate, NamesWhatIsWrong) {
    const std::pair<const char*, const char*> kCases[] = {
        {"\n{{ nope 1 }}", "template, line 2: function \"nope\" not defined"},
        {"{{ if .a }}", "template, line 1: missing {{end}}"},
        {"{{ end }}", "template, line 1: unexpected {{{{}}"},
        {"{{ .a", "template, line 1: unclosed action"},
        {"{{ define \"x\" }}{{ end }}", "template, line 1: {{define}} is not supported"},
        {"{{ \"x }}", "template, line 1: unterminated quoted string"},
        {"{{ mod 1 0 }}", "mod: division by zero"},
        {"{{ Quote }}", "wrong number of args for Quote: got 0"},
        {"{{ $x }}", "undefined variable \"$x\""},
        {"{{ range until 200000 }}{{ end }}", "until: the list is too long"},
    };
    for (const auto& [text, wanted] : kCases)
        EXPECT_EQ(render(text), wanted) << text;
    EXPECT_EQ(render("{{ range until 99999 }}{{ range until 99 }}0123456789{{ end }}{{ end }}"),
              "the template's output exceeds 3 MiB");
    const std::string deep(1000, '(');
    EXPECT_EQ(render("{{ " + deep + " }}"), "template, line 1: parentheses are nested too deeply");
}

TEST(StageQuery, FindsWhatJqWould) {
    const std::string object =
        "{metadata: {labels: {a.b/c: x}, k: 3}, status: {phase: Running, conditions: [{type: "
        "Ready, status: 'True'}, {type: Other, status: 'False'}]}}";
    const std::pair<const char*, const char*> kCases[] = {
        {".status.phase", "[\"Running\"]"},
        {".status.nothing", "[]"},
        {".status.conditions.[].status", "[\"True\",\"False\"]"},
        {".status.conditions[0].type", "[\"Ready\"]"},
        {".status.conditions[-1].type", "[\"Other\"]"},
        {".status.conditions.[] | select( .type == \"Ready\" ) | .status", "[\"True\"]"},
        {".metadata.labels[\"a.b/c\"]", "[\"x\"]"},
        {".metadata.none.[] | .x", "[]"},
        {".status.phase.x", "[]"},
        {".metadata.x // .metadata.k", "[3]"},
        {".metadata.k > 2 and (.status.phase == \"Pending\" | not)", "[true]"},
        {".status.conditions | length", "[2]"},
    };
    for (const auto& [text, wanted] : kCases) {
        const auto query = Query::parse(text);
        ASSERT_TRUE(query) << query.error().message;
        const auto found = query->run(yaml(object));
        EXPECT_EQ(json::serialize(json::array(found.begin(), found.end())), wanted) << text;
    }
    EXPECT_EQ(Query::parse(".a | map(.b)").error().message,
              "cannot parse the query .a | map(.b) at \"map(.b)\"");
}

Stage stage(const std::string& spec) {
    const auto read = read_stages(
        "{apiVersion: kwok.x-k8s.io/v1alpha1, kind: Stage, metadata: {name: s}, spec: "
        "{resourceRef: "
        "{kind: Pod}, " +
        (spec.find("selector:") == spec.npos ? "selector: {}, " + spec : spec) + "}}");
    EXPECT_TRUE(read) << read.error().message;
    return read ? read->at(0) : Stage();
}

TEST(Stages, WaitAsLongAsTheySay) {
    base::Random random(1);
    const auto now = WallTime(std::chrono::seconds(1'000'000'000));
    const auto object =
        yaml("{metadata: {annotations: {d: 7s}, deletionTimestamp: '2001-09-09T01:46:45Z'}}");
    const auto wait = [&](const std::string& delay) {
        std::int64_t least = 1'000'000'000;
        std::int64_t most = -1;
        const Stage s = stage(delay.empty() ? "weight: 0" : "delay: " + delay);
        for (int i = 0; i < 2000; ++i) {
            const auto ms = s.delay(object, now, random).count();
            least = std::min(least, ms);
            most = std::max(most, ms);
        }
        return std::pair(least, most);
    };
    using Range = std::pair<std::int64_t, std::int64_t>;
    EXPECT_EQ(wait(""), Range(0, 0));
    EXPECT_EQ(wait("{durationMilliseconds: 5}"), Range(5, 5));
    EXPECT_EQ(wait("{durationMilliseconds: 5, jitterDurationMilliseconds: 8}"), Range(5, 7));
    EXPECT_EQ(wait("{durationMilliseconds: 5, jitterDurationMilliseconds: 3}"), Range(3, 3));
    EXPECT_EQ(wait("{durationMilliseconds: 5, durationFrom: {expressionFrom: "
                   ".metadata.annotations.d}}"),
              Range(7000, 7000));
    EXPECT_EQ(wait("{durationFrom: {jq: {expression: .metadata.deletionTimestamp}}}"),
              Range(5000, 5000));
    EXPECT_EQ(wait("{durationFrom: {cel: {expression: \"duration('2s')\"}}}"), Range(2000, 2000));
}

TEST(Stages, AreChosenByWeight) {
    base::Random random(1);
    const auto share = [&](const std::vector<std::string>& specs) {
        std::vector<Stage> all;
        std::vector<const Stage*> of;
        for (const auto& spec : specs)
            all.push_back(stage(spec));
        for (const auto& s : all)
            of.push_back(&s);
        std::vector<int> counts(all.size());
        const auto object = yaml("{metadata: {labels: {a: b}, annotations: {w: '3'}}}");
        for (int i = 0; i < 4000; ++i)
            if (const auto* s = pick(of, object, random); s != nullptr)
                ++counts[static_cast<std::size_t>(s - all.data())];
        std::string out;
        for (const int count : counts)
            out += fmt::format("{} ", (count + 100) / 200);  // in 20ths
        return out;
    };
    EXPECT_EQ(share({"weight: 0", "weight: 0"}), "10 10 ");
    EXPECT_EQ(share({"weight: 1", "weight: 3", "weight: 0"}), "5 15 0 ");
    EXPECT_EQ(
        share({"weight: 1", "weight: 1, weightFrom: {expressionFrom: .metadata.annotations.w}"}),
        "5 15 ");
    EXPECT_EQ(share({"weight: 1, selector: {matchLabels: {a: c}}"}), "0 ");
}

TEST(Stages, NamesWhatAFileHasThatIsNotKnown) {
    const auto why = [](const std::string& spec) {
        const auto read = read_stages(
            "{apiVersion: kwok.x-k8s.io/v1alpha1, kind: Stage, metadata: {name: s}, spec: {" +
            spec + "}}");
        return read ? std::to_string(read->size()) : read.error().message;
    };
    EXPECT_EQ(why("resourceRef: {kind: Pod}"), "0") << "without a selector it is never used";
    EXPECT_EQ(why("resourceRef: {kind: Pud}, selector: {}"),
              "stage s.spec.resourceRef: unknown kind Pud in v1");
    EXPECT_EQ(why("resourceRef: {kind: Pod}, selector: {}, delays: {}"),
              "stage s.spec: the field delays is not supported");
    EXPECT_EQ(why("resourceRef: {kind: Pod}, selector: {matchExpressions: [{key: .a, operator: "
                  "Near}]}"),
              "stage s.spec.selector.matchExpressions[0]: operator \"Near\" is not supported");
    EXPECT_EQ(why("resourceRef: {kind: Pod}, selector: {}, next: {statusTemplate: '{{ x }}'}"),
              "stage s.spec.next.statusTemplate: template, line 1: function \"x\" not defined");
    EXPECT_EQ(read_stages("{apiVersion: v1, kind: Pod}").error().message,
              "a document's apiVersion is not in the group kwok.x-k8s.io");
    EXPECT_TRUE(read_stages("{apiVersion: config.kwok.x-k8s.io/v1alpha1, kind: KwokConfiguration}")
                    ->empty());
}

// <NodeIPWith("node")> and the like, as Named answers them.
std::string plain(std::string expected) {
    // A second address, where a node has one.
    const std::pair<const char*, std::string> kPlaces[] = {
        {"\n *- ip: <1 of [^>]*>", ""},
        {"<(0 of )?(Node|Pod)IPs?With\\([^>]*\\)>", "<$2IP>"},
        {"<NodePort>", "10250"},
        {"<Version>", api::kKubernetesVersion}};
    for (const auto& [place, here] : kPlaces)
        expected = std::regex_replace(expected, std::regex(place), here);
    return expected;
}

// The steps of a stage as its authors list them.
std::string steps_of(const Stage& stage, const json::value& object) {
    json::array out;
    for (const auto& step : stage.steps) {
        if (const auto* event = std::get_if<EventStep>(&step))
            out.push_back(json::object{{"kind", "event"},
                                       {"message", event->message},
                                       {"reason", event->reason},
                                       {"type", event->type}});
        if (std::holds_alternative<DeleteStep>(step))
            out.push_back(json::object{{"kind", "delete"}});
        const auto* patch = std::get_if<PatchStep>(&step);
        const auto* apply = std::get_if<ApplyStep>(&step);
        if (patch == nullptr && apply == nullptr) continue;
        const auto text = (patch != nullptr ? patch->text : apply->text).run(object, Named());
        EXPECT_TRUE(text) << stage.name << ": " << text.error().message;
        json::value data = text ? yaml(*text) : json::value();
        if (patch != nullptr && !patch->root.empty()) data = json::object{{patch->root, data}};
        out.push_back(json::object{{"data", data}, {"kind", patch != nullptr ? "patch" : "apply"}});
    }
    return api::to_yaml(out);
}

std::string expected_steps(const json::value& next) {
    json::array out;
    for (auto step : next.as_array()) {
        auto& fields = step.as_object();
        if (fields.at("kind") == "patch" || fields.at("kind") == "apply") {
            fields.erase("subresource");
            fields.erase("type");
        }
        out.push_back(std::move(step));
    }
    return api::to_yaml(out);
}

void check_pair(const std::vector<Stage>& stages, const fs::path& input) {
    std::string output = input.string();
    output.replace(output.find(".input."), 7, ".output.");
    const auto wanted = yaml(plain(*base::read_file(output)));
    const auto object = yaml(*base::read_file(input.string()));
    std::map<std::string, std::string> matching;
    for (const auto& stage : stages)
        if (stage.resource->kind == object.at("kind").as_string() && stage.matches(object))
            matching[stage.name] = steps_of(stage, object);
    std::map<std::string, std::string> expected;
    const auto* listed = wanted.as_object().if_contains("stages");
    if (listed != nullptr && listed->is_array())
        for (const auto& stage : listed->as_array())
            expected[std::string(stage.at("stage").as_string())] = expected_steps(stage.at("next"));
    EXPECT_EQ(matching, expected) << input;
}

TEST(Stages, DoWhatKwokPublishesOfItsOwn) {
    const char* source = std::getenv("COXSWAIN_SOURCE");
    const fs::path root = fs::path(source == nullptr ? "." : source) / ".cache/kwok/stage";
    if (!fs::exists(root)) GTEST_SKIP() << "tools/dev setup fetches them to " << root;
    int files = 0;
    int pairs = 0;
    for (const auto& entry : fs::recursive_directory_iterator(root)) {
        if (!entry.is_directory() || entry.path().filename() == "testdata") continue;
        std::vector<Stage> stages;
        for (const auto& file : fs::directory_iterator(entry.path())) {
            const auto text = file.is_regular_file() ? base::read_file(file.path().string())
                                                     : base::Result<std::string>(std::string());
            if (!text || text->find("kind: Stage") == std::string::npos) continue;
            const auto read = read_stages(*text);
            EXPECT_TRUE(read) << file.path() << ": " << read.error().message;
            if (read) stages.insert(stages.end(), read->begin(), read->end());
            ++files;
        }
        if (!fs::exists(entry.path() / "testdata")) continue;
        for (const auto& file : fs::directory_iterator(entry.path() / "testdata")) {
            if (file.path().string().find(".input.") == std::string::npos) continue;
            check_pair(stages, file.path());
            ++pairs;
        }
    }
    EXPECT_GT(files, 10);
    EXPECT_GT(pairs, 10);
}

}  // namespace
