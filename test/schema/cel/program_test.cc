#include "api/schema/cel/program.h"

#include <gtest/gtest.h>

#include <boost/json.hpp>

#include "api/codec/yaml.h"
#include "base/check.h"
#include "api/schema/cel/convert.h"

namespace {

using api::cel::Program;
using api::cel::Type;
using api::cel::TypePtr;
using api::cel::Value;

// What `self` is: {name: string, count: int, ratio: double, on: bool, tags: list(string),
// labels: map(string, string), at: timestamp, a__dash__b: int, port: dyn, inner: {x: int}}.
TypePtr self_type() {
    const auto field = [](std::string json_name, std::string_view type) {
        return Type::Field{std::move(json_name), api::cel::parse_type(type)};
    };
    auto inner = std::make_shared<Type>();
    inner->kind = Type::Kind::kObject;
    inner->fields = {{"x", field("x", "int")}};
    auto out = std::make_shared<Type>();
    out->kind = Type::Kind::kObject;
    out->fields = {
        {"name", field("name", "string")},       {"count", field("count", "int")},
        {"ratio", field("ratio", "double")},     {"ready", field("ready", "bool")},
        {"tags", field("tags", "list(string)")}, {"labels", field("labels", "map(string, string)")},
        {"at", field("at", "timestamp")},        {"wait", field("wait", "duration")},
        {"a__dash__b", field("a-b", "int")},     {"port", field("port", "dyn")},
        {"missing", field("missing", "string")}, {"inner", {"inner", inner}}};
    return out;
}

const boost::json::value& self_json() {
    static const boost::json::value kSelf = *api::parse_yaml(R"(
name: "web-1"
count: 3
ratio: 2
ready: true
tags: [b, a, c]
labels: {app: web, tier: front}
at: "2024-05-01T10:20:30Z"
wait: 1h30m
a-b: 7
port: "http"
inner: {x: 5}
)");
    return kSelf;
}

// The result as text, or "error: …"; what is wrong with the expression, if anything is.
std::string run(std::string_view text, std::int64_t limit = 1'000'000) {
    const auto program = Program::compile(text, {{"self", self_type()}});
    if (!program) return program.error().message;
    const Value self = Value::from_json(self_json(), self_type());
    const auto out = program->run({&self, 1}, limit);
    return (out.value.is_error() ? "error: " : "") + api::cel::display(out.value);
}

struct Case {
    const char* text;
    const char* result;
};

TEST(Cel, Operators) {
    const Case kCases[] = {
        {"1 + 2 * 3 - 4 / 2 % 3", "5"},
        {"-(3) + -1", "-4"},
        {"- -9223372036854775808 == 0", "error: integer overflow"},
        {"7.5 / 2.0", "3.75"},
        {"1u + 2u", "3"},
        {"0x10 + 1", "17"},
        {"'a' + \"b\" + '''c''' + r'\\d' + '\\u00e4\\x41\\101'", "abc\\däAA"},
        {"[1, 2] + [3]", "[1, 2, 3]"},
        {"1 < 2 && 2 <= 2 && 3 > 2 && 'b' >= 'a' && !false", "true"},
        {"1 < 1.5 && 2u > 1", "true"},
        {"dyn(1) == 1.0 && dyn(1u) == 1", "true"},
        {"{'a': [1], 'b': [2]} == {'b': [2], 'a': [1]}", "true"},
        {"true ? 'x' : 'y'", "x"},
        {"2 in [1, 2] && 'a' in {'a': 1} && !('b' in self.labels)", "true"},
        {"[1, 2][1] + {'k': 5}['k'] + {'k': 5}.k", "12"},
        {"1 / 0", "error: division by zero"},
        {"9223372036854775807 + 1", "error: integer overflow"},
        {"[1][2]", "error: index out of bounds: 2"},
        {"{'a': 1}['b']", "error: no such key: b"},
        // An operand that decides hides the fault of another one.
        {"1 / 0 > 1 || true", "true"},
        {"false && 1 / 0 > 1", "false"},
        {"1 / 0 > 1 && true", "error: division by zero"},
        {"true || true || false && false", "true"},
        {"type(1) == int && type('') == string && type(1) != uint", "true"},
        {"// a comment\n1 // and one more\n+ 1", "2"},
    };
    for (const auto& c : kCases)
        EXPECT_EQ(run(c.text), c.result) << c.text;
}

TEST(Cel, Fields) {
    const Case kCases[] = {
        {"self.name + string(self.count)", "web-13"},
        {"has(self.name) && !has(self.missing) && has(self.inner.x)", "true"},
        {"self.missing", "error: no such key: missing"},
        {"self.a__dash__b", "7"},
        {"self.ratio / 4.0", "0.5"},
        {"self.labels.app + self.labels['tier']", "webfront"},
        {"self.port == 'http' || self.port == 80", "true"},
        {"self.inner.x", "5"},
        {"self.at.getFullYear() + self.at.getMonth() + self.at.getHours('+02:00')", "2040"},
        {"self.at + self.wait > timestamp('2024-05-01T11:50:29Z')", "true"},
        {"self.wait.getMinutes()", "90"},
        {"self.?missing.orValue('none')", "none"},
        {"self.?name.hasValue()", "true"},
        {"self.?inner.x.optMap(v, v + 1).orValue(0)", "6"},
        {"self.labels[?'nothing'].orValue('x') + self.labels[?'app'].value()", "xweb"},
        {"self.?missing.or(optional.of('b')).value()", "b"},
        {"optional.none() == null", "false"},
        {"optional.none().value()", "error: optional.none() dereference"},
        {"[?self.?missing, ?self.?name]", "[web-1]"},
        {"{?'m': self.?missing, 'n': 'x'}", "{n: x}"},
    };
    for (const auto& c : kCases)
        EXPECT_EQ(run(c.text), c.result) << c.text;
}

TEST(Cel, Loops) {
    const Case kCases[] = {
        {"self.tags.all(t, size(t) == 1)", "true"},
        {"self.tags.exists(t, t == 'c') && !self.tags.exists(t, t == 'd')", "true"},
        {"self.tags.exists_one(t, t > 'b')", "true"},
        {"self.tags.map(t, t + '!')", "[b!, a!, c!]"},
        {"self.tags.map(t, t != 'a', t + '!')", "[b!, c!]"},
        {"self.tags.filter(t, t != 'a')", "[b, c]"},
        {"self.labels.all(k, self.labels[k].size() > 2)", "true"},
        {"self.labels.filter(k, k.startsWith('a'))", "[app]"},
        {"[1, 2].all(x, [1, 2].exists(y, x == y))", "true"},
        {"self.tags.all(i, t, i < 3 && t != '')", "true"},
        {"self.labels.exists(k, v, k == 'app' && v == 'web')", "true"},
        {"self.tags.transformList(i, t, t + string(i))", "[b0, a1, c2]"},
        {"self.labels.transformMap(k, v, v + k)", "{app: webapp, tier: fronttier}"},
        {"self.tags.transformMapEntry(i, t, {t: i})", "{b: 0, a: 1, c: 2}"},
        // One that decides hides the faults of the others.
        {"[0, 1].exists(x, 1 / x == 1)", "true"},
        {"[0, 2].exists(x, 1 / x == 1)", "error: division by zero"},
        {"[0, 1].map(x, 1 / x)", "error: division by zero"},
        {"[].all(x, x)", "true"},
    };
    for (const auto& c : kCases)
        EXPECT_EQ(run(c.text), c.result) << c.text;
}

TEST(Cel, Functions) {
    const Case kCases[] = {
        {"'Äbc'.size() + size('a') + size([1, 2]) + size(self.labels)", "8"},
        {"'abc'.contains('b') && 'abc'.startsWith('a') && 'abc'.endsWith('c')", "true"},
        {"'a1'.matches('^[a-z][0-9]$') && !matches('x', '[0-9]')", "true"},
        {"'x12y3'.find('[0-9]+') + 'x12y3'.findAll('[0-9]+').join('-')", "1212-3"},
        {"'äbc'.charAt(0) + 'äbc'.substring(1) + 'äbc'.substring(0, 2)", "äbcäb"},
        {"'abcb'.indexOf('b') + 'abcb'.lastIndexOf('b') + 'abcb'.indexOf('b', 2)", "7"},
        {"'AbC'.lowerAscii() + 'AbC'.upperAscii() + '  x '.trim()", "abcABCx"},
        {"'a-b-c'.split('-') + 'a-b-c'.split('-', 2) + 'ab'.split('')", "[a, b, c, a, b-c, a, b]"},
        {"'aaa'.replace('a', 'b', 2) + 'xy'.replace('', '.')", "bba.x.y."},
        {"'%s has %d of %.2f%%'.format(['a', 3, 1.5])", "a has 3 of 1.50%"},
        {"'%e %x %X %b %o %s'.format([3.14, 255, 'hi', 5, 8, [1, 2]])",
         "3.140000×10⁰⁰ ff 6869 101 10 [1, 2]"},
        {"strings.quote('a\"b')", "\"a\\\"b\""},
        {"'abc'.substring(4)", "error: index out of range: 4"},
        {"int('42') + int(3.9) + int(2u)", "47"},
        {"int('x')", "error: type conversion error from 'string' to 'int': \"x\""},
        {"string(1.5) + string(true) + string(duration('90s')) + string(b'xy')", "1.5true90sxy"},
        {"string(999999.5) + ' ' + string(12345678.0)", "999999.5 1.2345678e+07"},
        {"string(duration('1000h')) + string(duration('1us'))", "3600000s0.000001s"},
        {"string(timestamp('2024-05-01T10:20:30.5Z') - duration('1s'))", "2024-05-01T10:20:29.5Z"},
        {"timestamp('2024-05-02T00:00:00Z') - timestamp('2024-05-01T00:00:00Z')", "86400s"},
        {"[3, 1, 2].isSorted() || [1, 2, 2].isSorted()", "true"},
        {"[3, 1, 2].sum() + [3, 1].min() + [3, 1].max()", "10"},
        {"[].min()", "error: min called on empty list"},
        {"['a', 'b', 'a'].indexOf('a') + ['a', 'b', 'a'].lastIndexOf('a')", "2"},
        {"[3, 1, 2].sort() + [1, 2].reverse() + [1, 1].distinct() + [[4], [5]].flatten()",
         "[1, 2, 3, 2, 1, 1, 4, 5]"},
        {"[1, 2, 3].slice(1, 3) + lists.range(2)", "[2, 3, 0, 1]"},
        {"[{'k': 2}, {'k': 1}].sortBy(e, e.k).map(e, e.k)", "[1, 2]"},
        {"sets.contains([1, 2, 3], [3, 1]) && !sets.intersects([1], [2]) && sets.equivalent([1], "
         "[1, 1])",
         "true"},
        {"quantity('1.5Gi').isGreaterThan(quantity('1G')) && quantity('50k').add(1).asInteger() == "
         "50001",
         "true"},
        {"isQuantity('1x') || quantity('1500m').isInteger()", "false"},
        {"url('https://a.b:8443/c?d=e&d=f').getHost() + url('https://[::1]:1/x').getHostname()",
         "a.b:8443::1"},
        {"url('https://a/c?d=e&d=f%20g').getQuery()", "{d: [e, f g]}"},
        {"isURL('/a') && !isURL('a b')", "true"},
        {"ip('10.0.0.1').family() + ip('::1').family()", "10"},
        {"cidr('10.0.0.0/8').containsIP('10.1.2.3') && "
         "!cidr('10.0.0.0/8').containsCIDR('11.0.0.0/16')",
         "true"},
        {"string(cidr('10.1.2.3/8').masked()) + string(cidr('::/0').prefixLength())",
         "10.0.0.0/80"},
        {"ip.isCanonical('::0001') || isIP('1.2.3')", "false"},
        {"ip('127.0.0.1').isLoopback() && !ip('127.0.0.1').isGlobalUnicast()", "true"},
        {"semver('1.10.0').isGreaterThan(semver('1.9.9')) && "
         "semver('1.0.0-a').isLessThan(semver('1.0.0'))",
         "true"},
        {"isSemver('v1.2') ? 0 : semver('v1.2', true).minor()", "2"},
        {"format.dns1123Label().validate('a-b').hasValue()", "false"},
        {"format.named('dns1123Label').value().validate('A').hasValue()", "true"},
    };
    for (const auto& c : kCases)
        EXPECT_EQ(run(c.text), c.result) << c.text;
}

// Each of these holds in a CRD's rule on kube-apiserver 1.34.
TEST(Cel, RareFunctionsAgreeWithUpstream) {
    const char* const kTruths[] = {
        "url('https://a.b:8443/c').getPort() == '8443' && url('https://[::1]/').getPort() == ''",
        "url('https://a/b c/d%2Fe').getEscapedPath() == '/b%20c/d/e'",
        "url('https://a/d%2Fe').getEscapedPath() == '/d%2Fe' && url('/x').getScheme() == ''",
        "ip('224.0.0.1').isLinkLocalMulticast() && ip('ff02::1').isLinkLocalMulticast()",
        "ip('169.254.1.1').isLinkLocalUnicast() && ip('fe80::1').isLinkLocalUnicast()",
        "ip('8.8.8.8').isGlobalUnicast() && !ip('239.0.0.1').isGlobalUnicast()",
        "!ip('255.255.255.255').isGlobalUnicast() && ip('::').isUnspecified()",
        "string(ip('2001:db8:0:0:0:0:0:1')) == '2001:db8::1' && isCIDR('::/0') && !isCIDR('::')",
        "uint(2.9) == 2u && bool('True') && bool('1') && !bool('f')",
        "int(timestamp('1970-01-01T00:01:00Z')) == 60",
        "[1u, 2u].sum() == 3u && [0.5, 1.0].sum() == 1.5",
        "[duration('1s'), duration('1m')].sum() == duration('61s')",
        "7u / 2u == 3u && 7u % 4u == 3u && b'a' + b'b' == b'ab'",
        "duration('1h') + duration('1m') - duration('1s') == duration('3659s')",
        "timestamp('2024-03-01T00:00:00Z') - timestamp('2024-02-28T00:00:00Z') == duration('48h')",
        "!optional.ofNonZeroValue('').hasValue() && !optional.ofNonZeroValue([]).hasValue()",
        "!optional.ofNonZeroValue(0.0).hasValue() && optional.ofNonZeroValue(1u).hasValue()",
        "!optional.ofNonZeroValue(duration('0s')).hasValue()",
        "sign(quantity('-1m')) == -1 && sign(quantity('0')) == 0",
        "'a12b3'.find('[0-9]+') == '12' && 'a'.find('[0-9]') == ''",
        "semver('1.0.0-a.2').isLessThan(semver('1.0.0-a.10'))",
        "semver('1.0.0-1').isLessThan(semver('1.0.0-a')) && "
        "semver('1.0.0-a').isLessThan(semver('1.0.0-a.b'))",
        "[timestamp('2024-03-10T10:20:30.25Z')].map(t, [t.getDayOfMonth(), t.getDate(), "
        "t.getDayOfWeek(), t.getDayOfYear()]) == [[9, 10, 0, 69]]",
        "[timestamp('2024-03-10T10:20:30.25Z')].map(t, [t.getMinutes(), t.getSeconds(), "
        "t.getMilliseconds()]) == [[20, 30, 250]]",
        "!format.dns1123LabelPrefix().validate('a-').hasValue() && "
        "format.dns1123LabelPrefix().validate('-').hasValue()",
    };
    for (const char* text : kTruths)
        EXPECT_EQ(run(text), "true") << text;
}

TEST(Cel, SaysWhatDoesNotCompile) {
    const Case kCases[] = {
        {"self.nam", "ERROR: <input>:1:5: undefined field 'nam'\n | self.nam\n | ....^"},
        {"slf.name",
         "ERROR: <input>:1:1: undeclared reference to 'slf' (in container '')\n | slf.name\n | ^"},
        {"Object{a: 1}",
         "ERROR: <input>:1:1: undeclared reference to 'Object' (in container '')\n | Object{a: "
         "1}\n | ^"},
        {"self{}.a",
         "ERROR: <input>:1:1: undeclared reference to 'self' (in container '')\n | self{}.a\n | ^"},
        {"self.count == 'x'",
         "ERROR: <input>:1:12: found no matching overload for '_==_' applied to '(int, string)'\n"
         " | self.count == 'x'\n | ...........^"},
        {"self.count.startsWith('x')",
         "ERROR: <input>:1:22: found no matching overload for 'startsWith' applied to "
         "'int.(string)'\n"
         " | self.count.startsWith('x')\n | .....................^"},
        {"self.name.x",
         "ERROR: <input>:1:10: type 'string' does not support field selection\n"
         " | self.name.x\n | .........^"},
        {"nothing(1)",
         "ERROR: <input>:1:8: undeclared reference to 'nothing' (in container '')\n"
         " | nothing(1)\n | .......^"},
        {"'a'.matches('(')",
         "ERROR: <input>:1:13: invalid matches argument\n | 'a'.matches('(')\n | ............^"},
        {"[1, 'a']",
         "ERROR: <input>:1:5: expected type 'int' but found 'string'\n"
         " | [1, 'a']\n | ....^"},
        {"1 +\n )",
         "ERROR: <input>:2:2: Syntax error: mismatched input ')' expecting {'[', '{', '(', '.', "
         "'-', '!', "
         "'true', 'false', 'null', NUM_FLOAT, NUM_INT, NUM_UINT, STRING, BYTES, IDENTIFIER}\n |  "
         ")\n | .^"},
        {"1 2",
         "ERROR: <input>:1:3: Syntax error: extraneous input '2' expecting <EOF>\n | 1 2\n | ..^"},
        {"'a", "ERROR: <input>:1:1: Syntax error: token recognition error at: '''\n | 'a\n | ^"},
        {"1 ? 2 : 3",
         "ERROR: <input>:1:3: found no matching overload for '_?_:_' applied to '(int, int, "
         "int)'\n | 1 ? 2 : 3\n | ..^"},
        {"has(self)",
         "ERROR: <input>:1:5: invalid argument to has() macro\n | has(self)\n | ....^"},
        {"self.tags.all(t, 1)",
         "ERROR: <input>:1:18: found no matching overload for '_&&_' applied to '(bool, int)'\n"
         " | self.tags.all(t, 1)\n | .................^"},
        {"self.count.all(t, true)",
         "ERROR: <input>:1:5: expression of type 'int' cannot be range of a comprehension (must be "
         "list, "
         "map, or dynamic)\n | self.count.all(t, true)\n | ....^"},
    };
    for (const auto& c : kCases)
        EXPECT_EQ(run(c.text), c.result) << c.text;
}

TEST(Cel, DepthAndCostAreBounded) {
    const std::string kCancelled = "error: operation cancelled: actual cost limit exceeded";
    EXPECT_NE(run(std::string(300, '(') + "1" + std::string(300, ')')).find("recursion limit"),
              std::string::npos);
    std::string sum = "1", all = "true";
    for (int i = 0; i < 300; ++i)
        sum += "+1";
    EXPECT_NE(run(sum).find("recursion limit"), std::string::npos);
    for (int i = 0; i < 3000; ++i)
        all += "&&true";
    EXPECT_EQ(run(all), "true");
    const std::string loop = "lists.range(1000).all(a, lists.range(1000).all(b, a + b >= 0))";
    EXPECT_EQ(run(loop), kCancelled);
    // Nothing hides that.
    EXPECT_EQ(run("true && (" + loop + " || true)"), kCancelled);
    EXPECT_EQ(run("lists.range(100).all(i, lists.range(100000).size() > 0)"), kCancelled);
    EXPECT_EQ(run("lists.range(100000).map(x, 'aaaaaaaaaa').join().contains('ab')", 100),
              kCancelled);
}

TEST(Cel, VariablesThatAreUsedAreKnown) {
    const auto dyn = api::cel::make_type(Type::Kind::kDyn);
    const auto program =
        Program::compile("self.all(oldSelf, oldSelf > 1)", {{"self", dyn}, {"oldSelf", dyn}});
    ASSERT_TRUE(program.has_value());
    EXPECT_TRUE(program->uses("self"));
    EXPECT_FALSE(program->uses("oldSelf"));
    EXPECT_EQ(program->type()->kind, Type::Kind::kBool);
}

TEST(Cel, NamesOfFieldsAreEscaped) {
    for (const auto& [json, name] : std::initializer_list<std::pair<const char*, const char*>>{
             {"a", "a"},
             {"a-b", "a__dash__b"},
             {"a.b/c", "a__dot__b__slash__c"},
             {"in", "__in__"},
             {"namespace", "__namespace__"},
             {"a__b", "a__underscores__b"},
             {"1a", ""},
             {"a b", ""}})
        EXPECT_EQ(api::cel::escape_name(json), name) << json;
}

}  // namespace
