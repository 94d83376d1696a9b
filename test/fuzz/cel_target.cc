// Texts that definitions of custom resources bring: expressions, JSON paths and patterns. They are
// compiled, and what compiles is run on a small object.

#include <boost/json.hpp>

#include "base/check.h"
#include "api/schema/cel/deadline.h"
#include "api/schema/cel/formats.h"
#include "api/schema/cel/pattern.h"
#include "api/schema/cel/program.h"
#include "api/schema/structural/json_path.h"
#include "test/fuzz/target.h"

namespace fuzz {
namespace {

const boost::json::value& object() {
    static const boost::json::value kObject = boost::json::parse(
        R"({"a":[1,2.5,"x",null,true],"b":{"c":"d","e":[{"f":1},{"f":2}]},"t":"2024-05-01T10:20:30Z"})");
    return kObject;
}

void run_expression(std::string_view text) {
    using namespace api::cel;
    static const std::vector<Variable> kVariables = {{"self", make_type(Type::Kind::kDyn)},
                                                     {"names", parse_type("list(string)")}};
    Deadline deadline(std::chrono::milliseconds(20));
    const Deadline::Scope scope(deadline);
    const auto program = Program::compile(text, kVariables);
    if (!program) return;
    const Value variables[] = {Value::from_json(object(), kVariables[0].type),
                               Value(std::vector<Value>{Value("a"), Value("b")})};
    constexpr std::int64_t kLimit = 10'000;
    const auto outcome = program->run(variables, kLimit);
    CHECK(outcome.cancelled == (outcome.cost > kLimit));
}

}  // namespace

void run(std::string_view input) {
    Reader in(input);
    switch (in.byte() % 4) {
        case 0:
            return run_expression(in.rest());
        case 1:
            if (const auto path = api::structural::JsonPath::parse(in.rest())) path->find(object());
            return;
        case 2: {
            const std::string_view pattern = in.piece();
            if (const auto regex = api::cel::Pattern::compile(pattern)) regex->find_all(in.rest(), -1);
            return;
        }
        default: {
            const std::string_view format = in.piece();
            if (api::is_checked_format("string", format)) api::has_format(format, in.rest());
        }
    }
}

std::vector<std::string> seeds() {
    std::vector<std::string> out;
    for (const char* text :
         {"self.b.e.all(x, x.f > 0) && has(self.b.c) || 'a' in names",
          "self.?b.c.orValue('x').substring(1)",
          "names.map(n, n + r'\\d').join(',').matches('^[a-z]+$') ? 1 : -2u",
          "[1, 2.5][0] + {'a': 1}['a']", "timestamp(self.t).getFullYear() == 2024 // x",
          "quantity('1Gi').add(3).isGreaterThan(quantity('1'))",
          "'%s %.3f'.format(['a', 1.5]) + '''b''' + b'\\x01'", "names.transformMap(i, n, n)[0]",
          "cidr('10.0.0.0/8').containsIP(ip('10.1.1.1'))",
          "semver('1.2.3-a.1').major() + url('http://a/b?c=d')"})
        out.push_back(std::string(1, '\0') + text);
    for (const char* text : {".b.e[?(@.f==1)].f", ".a[0:-1:2]", "..f", ".b['c','e'].*"})
        out.push_back(std::string(1, '\1') + text);
    out.push_back("\2" + piece("^(a|b)+[^c]*$") + "ababd");
    for (const char* format : {"uri", "email", "uuid", "cidr", "date-time", "duration", "isbn"})
        out.push_back("\3" + piece(format) + "http://a@b.c/d?e=1");
    return out;
}

}  // namespace fuzz
