#include "test/fuzz/api/grammar.h"

#include <fmt/format.h>

#include <array>
#include <boost/algorithm/string/replace.hpp>
#include <boost/json.hpp>

#include "api/codec/json.h"
#include "api/codec/quote.h"
#include "base/bytes.h"

namespace fuzz {
namespace {

namespace json = boost::json;
using api::json_quote;
using api::codec::FieldDescriptor;
using api::codec::FieldInfo;
using api::codec::Form;
using api::codec::TypeInfo;

// Below the limit of a body, which is therefore parsed.
constexpr std::size_t kMaxText = 2'800'000;
// In a repeated text, these stand for the number of the round and of the one before.
constexpr const char* kRound = "\x01";
constexpr const char* kPrevious = "\x02";

// As often as fits.
std::string repeat(const std::string& unit, std::size_t times, std::string_view separator = "") {
    const bool is_numbered = unit.find_first_of("\x01\x02") != std::string::npos;
    std::string out;
    for (std::size_t i = 1; i <= times && (i == 1 || out.size() + unit.size() < kMaxText); ++i) {
        if (i > 1) out += separator;
        if (!is_numbered) {
            out += unit;
            continue;
        }
        for (std::size_t at = 0; at < unit.size();) {
            const std::size_t mark = std::min(unit.find_first_of("\x01\x02", at), unit.size());
            out.append(unit, at, mark - at);
            if (mark < unit.size()) out += std::to_string(unit[mark] == *kRound ? i : i - 1);
            at = mark + 1;
        }
    }
    return out;
}

std::string nest(const std::string& open, const std::string& inner, const std::string& close,
                 std::size_t levels) {
    levels = std::min(levels, kMaxText / (open.size() + close.size()));
    return repeat(open, levels) + inner + repeat(close, levels);
}

const TypeInfo* type_of(const FieldInfo* field) {
    const bool is_object = field != nullptr && field->message != nullptr && !field->map &&
                           field->child().form == Form::kObject;
    return is_object ? &field->child() : nullptr;
}

void collect_lists(json::value* value, std::vector<json::value*>* out) {
    if (auto* list = value->if_array(); list != nullptr && !list->empty()) {
        out->push_back(value);
        for (json::value& element : *list)
            collect_lists(&element, out);
    } else if (auto* members = value->if_object()) {
        for (auto& member : *members)
            collect_lists(&member.value(), out);
    }
}

// Replaces parts of a value with texts that need not be JSON.
class Edits {
  public:
    void replace(json::value* part, std::string text) {
        *part = fmt::format("@edit{}", texts_.size());
        texts_.push_back(std::move(text));
    }
    std::string text_of(const json::value& whole) const {
        std::string out = api::json_text(whole);
        for (std::size_t i = texts_.size(); i-- > 0;)
            boost::replace_first(out, fmt::format(R"("@edit{}")", i), " " + texts_[i]);
        return out;
    }

  private:
    std::vector<std::string> texts_;
};

}  // namespace

// Bounds the grammar's own recursion.
class Grammar::Level {
  public:
    explicit Level(Grammar* grammar) : depth_(grammar->depth_) { ++depth_; }
    ~Level() { --depth_; }
    Level(const Level&) = delete;
    Level& operator=(const Level&) = delete;
    bool is_last() const { return depth_ > 6; }

  private:
    int& depth_;
};

std::size_t Grammar::count() {
    constexpr std::array<std::size_t, 4> kSmall{1, 1, 2, 3};
    constexpr std::array<std::size_t, 8> kLarge{30, 120, 250, 500, 2'000, 10'000, 60'000, kMaxText};
    const std::size_t small = pick_from(kSmall);
    if (!scale_ || large_counts_left_ == 0 || scale_->chance(1, 4)) return small;
    --large_counts_left_;
    return kLarge[scale_->below(kLarge.size())];
}

std::string Grammar::word() {
    if (one_in(8)) return std::string(in_.take(below(16)));
    return pick({"a",
                 "b",
                 "n",
                 "",
                 "name",
                 "spec",
                 "status",
                 "metadata",
                 "items",
                 "*",
                 "..",
                 "a/b",
                 "a.b.c",
                 "0",
                 "-1",
                 "1Gi",
                 "1e999",
                 "50%",
                 "10.0.0.1",
                 "::1",
                 "10.0.0.0/8",
                 "1h",
                 "2030-01-01T00:00:00Z",
                 "In",
                 "Exists",
                 "True",
                 "Always",
                 "v1",
                 "Pod",
                 "YQ==",
                 "$patch",
                 "delete",
                 "replace",
                 "$retainKeys",
                 "$setElementOrder/containers",
                 "system:masters",
                 "system:node:a",
                 "https://a.test/b",
                 "* * * * *",
                 "{.a[*]}",
                 "\n",
                 "a\n",
                 "\"",
                 "\xFF",
                 "\xC2\x85",
                 "%s",
                 "(a*)*",
                 "f:a",
                 R"(k:{"name":"a"})"});
}

std::string Grammar::text() {
    const Level level(this);
    const std::size_t choice = level.is_last() ? 0 : below(16);
    if (choice < 11) return word();
    if (choice < 14) {
        const std::string unit = word();
        return repeat(unit, count());
    }
    if (choice == 14) return cel("object");
    const bool outer = std::exchange(yaml_, one_in(2));
    std::string out = value();
    yaml_ = outer;
    return out;
}

std::string Grammar::list_of(const std::string& element) {
    return "[" + repeat(element, count(), ",") + "]";
}

std::string Grammar::map_of(const std::string& member) {
    std::string key = json_quote(text());
    if (!one_in(4)) key.insert(key.size() - 1, kRound);
    return "{" + repeat(key + ": " + member, count(), ",") + "}";
}

// Each round refers to the first value or to the previous round, several times and at some depth.
std::string Grammar::aliases() {
    const std::string first = one_in(3) ? value() : std::string(count(), 'a');
    const std::string alias = one_in(2) ? "*a0 " : fmt::format("*a{} ", kPrevious);
    // The round's number must survive the inner repetition.
    std::string round =
        boost::replace_all_copy(repeat("@", one_in(2) ? count() : 1, ","), "@", alias);
    round = one_in(4) ? "{<<: [" + round + "]}" : nest("[", round, "]", count());
    return fmt::format("[&a0 {},{}]", first,
                       repeat(fmt::format("&a{} {}", kRound, round), count(), ","));
}

std::string Grammar::value() {
    const Level level(this);
    if (yaml_ && !level.is_last() && one_in(3))
        return one_in(8) ? pick({"!!binary ", "!!int ", "!a ", "&a0 ", "? "}) + value() : aliases();
    switch (level.is_last() ? 0 : below(8)) {
        case 0:
            return pick({"{}", "[]", "null", "true", "0", "1", "-1", "0.5", "1e308", "2147483647",
                         "-9223372036854775808", "18446744073709551615"});
        case 1:
            return list_of(value());
        case 2:
            return map_of(value());
        case 3: {
            const std::string inner = value();
            return one_in(2) ? nest("[", inner, "]", count())
                             : nest(R"({"a": )", inner, "}", count());
        }
        case 4: {
            const std::string first = value();
            return fmt::format(R"({{"a": {},"b": {}}})", first, value());
        }
        default:
            return json_quote(text());
    }
}

const FieldInfo* Grammar::field_of(const TypeInfo& type) {
    if (type.field_count == 0) return nullptr;
    const FieldInfo& field = type.fields[below(type.field_count)];
    return field.inlined ? field_of(field.child()) : &field;
}

std::string Grammar::message(const TypeInfo& type) {
    if (type.descriptor->name() == "JSONSchemaProps") return schema();
    if (type.form == Form::kRawJson) return value();
    if (type.form != Form::kObject) return json_quote(word());
    const Level level(this);
    std::string out;
    for (std::size_t left = level.is_last() ? 0 : below(3); left > 0; --left)
        if (const FieldInfo* inner = field_of(type))
            out += fmt::format(R"({}"{}": {})", out.empty() ? "" : ",", inner->name, field(*inner));
    return "{" + out + "}";
}

std::string Grammar::field(const FieldInfo& field) {
    if (one_in(8)) return value();
    std::string one;
    if (field.message != nullptr) {
        one = message(field.child());
    } else if (field.cpp_type == FieldDescriptor::CPPTYPE_STRING) {
        one = json_quote(field.name.ends_with("xpression") ? cel("object") : text());
        if (field.repeated && one_in(2)) one.insert(one.size() - 1, kRound);
    } else if (field.cpp_type == FieldDescriptor::CPPTYPE_BOOL) {
        one = pick({"true", "false"});
    } else {
        one = pick(
            {"1", "0", "-1", "80", "65536", "2147483647", "-2147483648", "9223372036854775807"});
    }
    if (field.map) return map_of(one);
    return field.repeated ? list_of(one) : one;
}

// A member that leads to a list of the shortest element.
std::string Grammar::flood(const TypeInfo& type) {
    const Level level(this);
    std::vector<const FieldInfo*> fields;
    for (const FieldInfo& field : type)
        if (!field.inlined && !field.map && (field.repeated || type_of(&field) != nullptr))
            fields.push_back(&field);
    if (fields.empty() || level.is_last()) return "";
    const FieldInfo& field = *pick_from(fields);
    if (!field.repeated) return fmt::format(R"("{}": {{{}}})", field.name, flood(field.child()));
    const std::string element = field.message != nullptr ? "{}" : R"("")";
    return fmt::format(R"("{}": {})", field.name, list_of(element));
}

// With the round's number in some of its strings and numbers, so that its copies differ.
std::string Grammar::numbered(const json::value& element) {
    std::string out;
    for (const char c : api::json_text(element) + ",") {
        const bool ends_scalar = (c == ',' || c == '}' || c == ']') &&
                                 (out.back() == '"' || (out.back() > '0' && out.back() <= '9'));
        if (ends_scalar && one_in(2)) out.insert(out.size() - (out.back() == '"' ? 1 : 0), kRound);
        out += c;
    }
    out.pop_back();
    return out;
}

// Repeats elements of two of its lists. They stay plausible, and so reach the code that compares
// each element with the others.
std::string Grammar::inflated(json::value object) {
    Edits edits;
    for (int left = 2; left > 0; --left) {
        std::vector<json::value*> lists;
        collect_lists(&object, &lists);
        if (lists.empty()) break;
        json::value* list = pick_from(lists);
        edits.replace(list, list_of(numbered(pick_from(list->get_array()))));
    }
    return edits.text_of(object);
}

std::string Grammar::flooded(const json::value& object, const TypeInfo& type) {
    std::string out = api::json_text(object);
    return out.insert(out.size() - 1, "," + flood(type));
}

std::string Grammar::edited(json::value object, const TypeInfo* type) {
    if (type != nullptr && one_in(12)) return flooded(object, *type);
    if (one_in(3)) return inflated(std::move(object));
    Edits edits;
    for (std::size_t left = below(3); left > 0; --left) {
        json::value* at = &object;
        const TypeInfo* in = type;
        const FieldInfo* known = nullptr;
        // Down the existing members, and at the end perhaps to a new one.
        for (bool deeper = true; deeper && at->is_object();) {
            json::object& members = at->get_object();
            deeper = !members.empty() && !one_in(3);
            std::string name;
            if (deeper)
                name = (members.begin() + below(members.size()))->key();
            else if (const FieldInfo* added = in != nullptr ? field_of(*in) : nullptr)
                name = added->name;
            else
                name = word();
            known = in != nullptr && in->slots.contains(name) ? in->slots.at(name).field : nullptr;
            in = type_of(known);
            at = &members[name];
            if (at->is_array() && !at->get_array().empty() && at->at(0).is_object() && one_in(2))
                at = &at->at(0);
        }
        edits.replace(at, known != nullptr ? field(*known) : value());
    }
    return edits.text_of(object);
}

std::string Grammar::pointer(const json::value& object) {
    std::string out;
    for (const json::value* at = &object; at->is_structured() && !one_in(4);) {
        if (const auto* list = at->if_array(); list != nullptr && !list->empty()) {
            out += "/0";
            at = &list->front();
        } else if (const auto* members = at->if_object(); members != nullptr && !members->empty()) {
            const auto& member = *(members->begin() + below(members->size()));
            out += "/" + std::string(member.key());
            at = &member.value();
        } else {
            break;
        }
    }
    if (!one_in(3)) return out;
    const std::string step = "/" + (one_in(2) ? pick({"-", "0", "-1", "~1"}) : word());
    return out + repeat(step, count());
}

// What aliases() is to YAML: each round adds a value, and puts the previous round into it.
std::string Grammar::patch_chain() {
    const std::size_t levels = count();
    const std::string add = fmt::format(R"({{"op":"add","path":"/a{}","value":{}}})", kRound,
                                        nest("[", "", "]", levels));
    const std::string op = pick({"move", "copy"});
    const std::string refer = fmt::format(R"(,{{"op":"{}","from":"/a{}","path":"/a{}{}"}})", op,
                                          kPrevious, kRound, repeat("/0", levels));
    const std::string round = add + refer + (one_in(4) ? refer : "");
    const std::string first = value();
    return fmt::format(R"([{{"op":"add","path":"/a0","value":{}}},{}])", first,
                       repeat(round, count(), ","));
}

std::string Grammar::json_patch(const json::value& object) {
    if (one_in(3)) return patch_chain();
    std::string round;
    for (std::size_t left = 1 + below(3); left > 0; --left) {
        const std::string op = pick({"add", "replace", "remove", "copy", "move", "test"});
        const std::string path = json_quote(pointer(object));
        const std::string from = json_quote(pointer(object));
        round += fmt::format(R"({}{{"op":"{}","path":{},"from":{},"value":{}}})",
                             round.empty() ? "" : ",", op, path, from, value());
    }
    return list_of(round);
}

std::string Grammar::protobuf(const TypeInfo& type) {
    const Level level(this);
    if (level.is_last() || type.field_count == 0 || one_in(4)) return "";
    if (one_in(16)) return std::string(in_.take(below(16)));
    const FieldInfo& field = type.fields[below(type.field_count)];
    std::string content;
    if (field.message != nullptr && !field.map)
        content = protobuf(field.child());
    else
        content = type.form == Form::kRawJson ? value() : text();
    if (field.map) base::append_field(&content.erase(), 1 + static_cast<int>(below(2)), word());
    std::string one;
    base::append_field(&one, field.field->number(), content);
    std::string out;
    for (std::size_t left = field.repeated ? count() : 1; left > 0 && out.size() < kMaxText; --left)
        out += one;
    return out;
}

std::string Grammar::selector() {
    std::string term = pick({"a", "!a", "metadata.name", "spec.nodeName", "a\x01", "spec.a"});
    const std::string op = pick({"=", "!=", "==", "", ">", " in ", " notin "});
    const std::string operand = text();
    term += op + (op.ends_with(' ') ? "(" + repeat(operand, count(), ",") + ")" : operand);
    return repeat(term, count(), ",");
}

std::string Grammar::cel(const std::string& self) {
    const Level level(this);
    const std::size_t choice = level.is_last() ? 0 : below(8);
    if (choice == 0)
        return one_in(2) ? pick({"1", "'a'", "true", "[1]", "{'a': 1}", "1.5", "null", "b'a'"})
                         : self + pick({"", ".a", ".spec", ".?b", "[0]", ".metadata.name"});
    if (choice == 1) return json_quote(text());
    if (choice == 2) return fmt::format("lists.range({})", count());
    const std::string left = "dyn(" + cel(self) + ")";
    if (choice == 3) {
        const std::string op = pick({"==", "+", "&&", "||", " in ", "<", "*", "/", "%", "-"});
        return left + repeat(op + cel(self), count());
    }
    if (choice == 4) {
        // Each step gets the result of the one before, as x.
        const std::string macro = pick({"map", "all", "filter", "exists", "sortBy"});
        const std::string body =
            one_in(2) ? cel("x") : nest("[", pick({"x,x", "{x:x}"}), "]", count());
        return "[" + left + "]" + repeat("." + macro + "(x," + body + ")", count());
    }
    if (choice == 5) {
        const std::string function =
            pick({"size(", "string(", "int(", "optional.of(", "quantity(", "url(", "duration(",
                  "timestamp(", "ip(", "cidr(", "semver(", "type(", "!(", "strings.quote("});
        return nest(function, left, ")", count());
    }
    const std::string call = pick({".split(@)", ".replace('',@)", ".join(@)", ".matches(@)",
                                   ".findAll(@)", ".flatten(9)", ".format([@])", ".distinct()",
                                   ".sort()", ".indexOf(@)", "[@]", ".substring(@)"});
    return left + repeat(boost::replace_first_copy(call, "@", cel(self)), count());
}

std::string Grammar::schema() {
    const Level level(this);
    std::string out;
    switch (level.is_last() ? 0 : below(5)) {
        case 0:
            out = pick(
                {R"("type": "object","x-kubernetes-preserve-unknown-fields": true)",
                 R"("type": "string")", R"("type": "integer","maximum": 1)",
                 R"("x-kubernetes-int-or-string": true)", R"("type": "string","enum": ["a"])",
                 R"("type": "string","format": "date-time","pattern": "^a+$")",
                 R"("type": "object","x-kubernetes-embedded-resource": true,"properties": {"a": {"type": "string"}})"});
            break;
        case 1:
            out = R"("type": "array","items": )" + schema();
            out += pick({"", R"(,"maxItems": 10)", R"(,"x-kubernetes-list-type": "set")"});
            break;
        case 2:
            out = R"("type": "object","additionalProperties": )" + schema();
            break;
        case 3: {
            // Each level's default has elements, which get the next level's default.
            const std::string open = fmt::format(
                R"({{"type": "object","properties": {{"a": {{"type": "array","default": {},"items": )",
                list_of("{}"));
            return nest(open, R"({"type": "object"})", "}}}", count());
        }
        default:
            out = R"("type": "object","properties": {"a": )" + schema();
            out += R"(,"b": )" + schema() + "}";
    }
    if (one_in(4)) out += R"(,"default": )" + value();
    if (one_in(3))
        out += R"(,"x-kubernetes-validations": [{"rule": )" + json_quote(cel("self") + " != null") +
               "}]";
    if (one_in(8)) out += R"(,"anyOf": )" + list_of(R"({"required": ["a"]})");
    return "{" + out + "}";
}

}  // namespace fuzz
