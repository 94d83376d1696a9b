#include "api/codec/yaml.h"

#include <gtest/gtest.h>

#include "api/codec/json.h"

namespace {

struct Case {
    const char* yaml;
    const char* json;
};

TEST(Yaml, ScalarsAreYaml11) {
    const Case kCases[] = {
        {"a: true", R"({"a":true})"},
        {"a: yes\nb: Off\nc: y\nd: N\ny: 1", R"({"a":true,"b":false,"c":true,"d":false,"true":1})"},
        {"a: \"true\"\nb: '1'", R"({"a":"true","b":"1"})"},
        {"a:\nb: ~\nc: null\nd: Null\ne: ''", R"({"a":null,"b":null,"c":null,"d":null,"e":""})"},
        {"a: 0644\nb: 0x1F\nc: 0b11\nd: 1_000\ne: -5\nf: +7\ng: 0o17",
         R"({"a":420,"b":31,"c":3,"d":1000,"e":-5,"f":7,"g":15})"},
        {"a: 1.5\nb: 1e3\nc: .5\nd: 09\ne: 1.\nf: 1.2.3\ng: 1e",
         R"({"a":1.5,"b":1000,"c":0.5,"d":9,"e":1,"f":"1.2.3","g":"1e"})"},
        {"a: 18446744073709551615\nb: 9223372036854775807",
         R"({"a":18446744073709551615,"b":9223372036854775807})"},
        {"a: 2024-01-01\nb: 12:30:45\nc: 100m\nd: -x",
         R"({"a":"2024-01-01","b":"12:30:45","c":"100m","d":"-x"})"},
        {"a: !!str 12\nb: !!binary aGk=\nc: !foo 12", R"({"a":"12","b":"hi","c":"12"})"},
        {"a: 1_000.5\nb: \"\\N\"\nc: >+\n  x\n  y\n\n",
         "{\"a\":1000.5,\"b\":\"\u0085\",\"c\":\"x y\\n\\n\"}"},
        {"1: a\ntrue: b\n0x10: c\n1.5: d", R"({"1":"a","true":"b","16":"c","1.5":"d"})"},
        {"- a\n- [b, {c: d}]\n- |\n  x\n  y\n- >\n  p\n  q",
         R"(["a",["b",{"c":"d"}],"x\ny\n","p q"])"},
        {"", "null"},
        {"# nothing\n", "null"},
        {"{\"a\": [1, 2.0, null]}", R"({"a":[1,2,null]})"},
        {"a: 1\na: 2", R"({"a":2})"},
    };
    for (const auto& c : kCases) {
        auto value = api::parse_yaml(c.yaml);
        ASSERT_TRUE(value.has_value()) << c.yaml << ": " << value.error().message;
        EXPECT_EQ(api::json_text(*value), c.json) << c.yaml;
    }
}

TEST(Yaml, AnchorsAndMergeKeys) {
    auto value = api::parse_yaml(
        "base: &b {x: 1, w: 2}\nover:\n  <<: *b\n  w: 3\nlist:\n  <<: [*b, {z: 4}]\nsame: "
        "*b\nquoted: {'<<': 1}");
    ASSERT_TRUE(value.has_value()) << value.error().message;
    EXPECT_EQ(
        api::json_text(*value),
        R"({"base":{"x":1,"w":2},"over":{"x":1,"w":3},"list":{"z":4,"x":1,"w":2},"same":{"x":1,"w":2},"quoted":{"<<":1}})");
}

// What comes later wins; of a list of maps, the first does.
TEST(Yaml, MergesInTheOrderOfTheText) {
    const auto text = [](const char* yaml) {
        return api::json_text(api::parse_yaml(yaml).value());
    };
    EXPECT_EQ(text("b: &b {x: 1}\no:\n  x: 3\n  <<: *b"), R"({"b":{"x":1},"o":{"x":1}})");
    EXPECT_EQ(text("o:\n  <<: {x: 1}\n  <<: {x: 2}"), R"({"o":{"x":2}})");
    EXPECT_EQ(text("o:\n  <<: [{x: 1}, {x: 2}]"), R"({"o":{"x":1}})");
}

TEST(Yaml, TellsOfKeysThatAreThereTwice) {
    api::JsonProblems duplicates;
    ASSERT_TRUE(api::parse_yaml("a: 1\nb: {c: 1, c: 2}\na: 2\n", &duplicates).has_value());
    EXPECT_EQ(duplicates, (api::JsonProblems{"line 2: key \"c\" already set in map",
                                             "line 3: key \"a\" already set in map"}));
}

// A file of another encoding is refused where it begins to be one.
TEST(Yaml, SaysWhichLineIsNoText) {
    const auto refused = api::parse_yaml("a: 1\nb: M\xFCller\n");
    ASSERT_FALSE(refused.has_value());
    EXPECT_EQ(refused.error().message,
              "error converting YAML to JSON: yaml: line 2: invalid leading UTF-8 octet (is it "
              "UTF-8?)");
}

TEST(Yaml, WritesWhatReadsBack) {
    const auto value = api::parse_json(
        R"({"b":{"yes":"yes","n":"12","t":"a: b","e":"","l":"x\ny\n"},"a":[1,-0.5,true,null,{},[]]})");
    const std::string text = api::to_yaml(value.value());
    EXPECT_EQ(text,
              "a:\n- 1\n- -0.5\n- true\n- null\n- {}\n- []\nb:\n  e: \"\"\n  l: |\n    x\n    y\n"
              "  \"n\": \"12\"\n  t: \"a: b\"\n  \"yes\": \"yes\"\n");
    EXPECT_EQ(
        api::json_text(api::parse_yaml(text).value()),
        R"({"a":[1,-0.5,true,null,{},[]],"b":{"e":"","l":"x\ny\n","n":"12","t":"a: b","yes":"yes"}})");
}

TEST(Yaml, TextThatLooksLikeATimeIsQuoted) {
    for (const std::string text : {"2024-01-02", "2024-01-02T03:04:05Z", "12:30", "-1:02:03.5"})
        EXPECT_EQ(api::to_yaml(boost::json::value(text)), '"' + text + "\"\n");
    for (const std::string text : {"10.0.0.1:80", "2024-app", "app:1"})
        EXPECT_EQ(api::to_yaml(boost::json::array{text}), "- " + text + "\n");
}

TEST(Yaml, ManyDocuments) {
    auto all = api::parse_yaml_documents("a: 1\n---\n---\nb: 2\n---\n# c\n");
    ASSERT_TRUE(all.has_value());
    ASSERT_EQ(all->size(), 2U);
    EXPECT_EQ(api::json_text((*all)[1]), R"({"b":2})");
    EXPECT_EQ(api::json_text(api::parse_yaml("a: 1\n---\nb: 2\n").value()), R"({"a":1})");
}

TEST(Yaml, EachDocumentMayBeginWithAByteOrderMark) {
    const auto all = api::parse_yaml_documents(
        "\uFEFFa: 1\r\n---\r\n\uFEFFb: 2\nc: 3\n--- # d\n\uFEFFe: \"\n\uFEFF\"\nf: 4\n");
    ASSERT_TRUE(all.has_value()) << all.error().message;
    EXPECT_EQ(api::json_text(boost::json::array(all->begin(), all->end())),
              "[{\"a\":1},{\"b\":2,\"c\":3},{\"e\":\" \uFEFF\",\"f\":4}]");
}

TEST(Yaml, RefusesWhatIsNone) {
    for (const char* text :
         {"a: b: c", "{", "[1, 2", "a: *unknown", "a:\n\t- b", "? [a]\n: b", "a: .inf",
          "x: &x {y: *x}", "<<: 1", "\"unterminated", "a: \"b", "[a, , b]", "a:\n-\tb: c\n\td: e",
          "~: a", "a: \x01", "%YAML 1.3\n---\na"}) {
        auto value = api::parse_yaml(text);
        EXPECT_FALSE(value.has_value())
            << text << " gave " << (value ? api::json_text(*value) : "");
    }
    EXPECT_EQ(api::parse_yaml("a: 1\nb: c: d\n").error().message.substr(0, 45),
              "error converting YAML to JSON: yaml: line 2: ");
    EXPECT_FALSE(api::parse_yaml(std::string(5000, '[')).has_value());
    std::string deep;
    for (int i = 0; i < 3000; ++i)
        deep += std::string(static_cast<std::size_t>(i), ' ') + "a:\n";
    EXPECT_FALSE(api::parse_yaml(deep).has_value());
}

TEST(Yaml, AliasesDoNotBlowUp) {
    std::string bomb = "a0: &a0 [x, x, x, x, x, x, x, x, x]\n";
    for (int i = 1; i < 9; ++i) {
        const std::string last = "*a" + std::to_string(i - 1);
        bomb += "a" + std::to_string(i) + ": &a" + std::to_string(i) + " [" + last;
        for (int k = 0; k < 8; ++k)
            bomb += ", " + last;
        bomb += "]\n";
    }
    const auto value = api::parse_yaml(bomb);
    ASSERT_FALSE(value.has_value());
    EXPECT_NE(value.error().message.find("excessive aliasing"), std::string::npos);
}

// Each line nests the previous one 500 levels deeper.
std::string nested_aliases(int lines) {
    std::string out = "a0: &a0 x\n";
    for (int i = 1; i <= lines; ++i)
        out += "a" + std::to_string(i) + ": &a" + std::to_string(i) + " " + std::string(500, '[') +
               "*a" + std::to_string(i - 1) + std::string(500, ']') + "\n";
    return out;
}

TEST(Yaml, AliasesCountTowardsTheDepth) {
    EXPECT_TRUE(api::parse_yaml(nested_aliases(1)).has_value());
    for (const int lines : {2, 200}) {
        const auto value = api::parse_yaml(nested_aliases(lines));
        ASSERT_FALSE(value.has_value());
        EXPECT_NE(value.error().message.find("exceeded max depth"), std::string::npos);
    }
}

TEST(Yaml, EveryStringReadsBackAsAKeyAndAsAValue) {
    std::vector<std::string> texts{nested_aliases(200), "<<",  "---",    "--- a", "...", ".inf",
                                   "\xC2\x85",          "0x1", "\uFEFFa"};
    const std::string_view alphabet = "a1 \t\n-?:,[{#&*!|>'\"%@`~.<";
    for (const char a : alphabet) {
        texts.push_back({a});
        for (const char b : alphabet)
            texts.insert(texts.end(), {std::string{a, b}, {a, b, 'a'}, {'a', a, b}});
    }
    for (const std::string& text : texts) {
        const boost::json::value value = boost::json::object{{text, text}};
        const auto read = api::parse_yaml(api::to_yaml(value));
        ASSERT_TRUE(read.has_value()) << text;
        EXPECT_TRUE(*read == value) << text;
    }
}

}  // namespace
