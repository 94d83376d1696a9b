#include "api/schema/openapi/v2.h"

#include <boost/json.hpp>

#include "api/codec/json.h"
#include "api/codec/json_equal.h"
#include "api/codec/yaml.h"
#include "base/bytes.h"

namespace api::openapi {

namespace json = boost::json;

namespace {

// A message that is being written.
class Writer {
  public:
    // What precedes a field's value of `size` bytes.
    void header(int field, std::size_t size) {
        base::append_varint(&out_, static_cast<std::uint64_t>(field) << 3 | 2);
        base::append_varint(&out_, size);
    }
    void text(int field, std::string_view value) {
        header(field, value.size());
        out_.append(value);
    }
    void flag(int field, bool value) {
        if (!value) return;
        base::append_varint(&out_, static_cast<std::uint64_t>(field) << 3);
        out_.push_back(1);
    }
    void message(int field, const Writer& inner) { text(field, inner.out_); }
    std::string take() { return std::move(out_); }

  private:
    std::string out_;
};

const json::object* object_at(const json::object& o, std::string_view key) {
    const auto* v = o.if_contains(key);
    return v == nullptr ? nullptr : v->if_object();
}

// Parts of the document come from other servers: what has the wrong shape counts as empty.
const json::object& fields_of(const json::value& value) {
    static const json::object kNone;
    return value.is_object() ? value.get_object() : kNone;
}
const json::array& list_at(const json::object& o, std::string_view key) {
    static const json::array kNone;
    const auto* v = o.if_contains(key);
    return v != nullptr && v->is_array() ? v->get_array() : kNone;
}

void strings_field(Writer* out, int field, const json::object& o, std::string_view key) {
    for (const auto& one : list_at(o, key))
        if (one.is_string()) out->text(field, one.get_string());
}

void string_field(Writer* out, int field, const json::object& o, std::string_view key) {
    if (const auto value = api::string_member(o, key); !value.empty()) out->text(field, value);
}

// name = 1, value = 2, as every Named… message has them.
Writer named(std::string_view name, const Writer& value) {
    Writer out;
    out.text(1, name);
    out.message(2, value);
    return out;
}

// "x-…": YAML in an Any.
void extensions(Writer* out, int field, const json::object& o) {
    for (const auto& [key, value] : o) {
        if (!std::string_view(key).starts_with("x-")) continue;
        Writer any;
        any.text(2, to_yaml(value));
        out->message(field, named(key, any));
    }
}

Writer schema(const json::object& o) {
    Writer out;
    string_field(&out, 1, o, "$ref");
    string_field(&out, 2, o, "format");
    string_field(&out, 4, o, "description");
    strings_field(&out, 19, o, "required");
    if (const auto* inner = object_at(o, "additionalProperties")) {
        Writer item;
        item.message(1, schema(*inner));
        out.message(21, item);
    }
    if (const auto type = api::string_member(o, "type"); !type.empty()) {
        Writer item;
        item.text(1, type);
        out.message(22, item);
    }
    if (const auto* inner = object_at(o, "items")) {
        Writer item;
        item.message(1, schema(*inner));
        out.message(23, item);
    }
    if (const auto* properties = object_at(o, "properties")) {
        Writer all;
        for (const auto& [name, value] : *properties)
            all.message(1, named(name, schema(fields_of(value))));
        out.message(25, all);
    }
    extensions(&out, 31, o);
    return out;
}

// A ParametersItem.
Writer parameter(const json::object& o) {
    const bool required = o.contains("required") && json_equal(o.at("required"), true);
    const auto in = api::string_member(o, "in");
    Writer kind;
    if (in == "body") {
        Writer body;
        string_field(&body, 2, o, "name");
        body.text(3, in);
        body.flag(4, required);
        if (const auto* s = object_at(o, "schema")) body.message(5, schema(*s));
        kind.message(1, body);
    } else {
        const bool path = in == "path";
        Writer sub;
        sub.flag(1, required);
        sub.text(2, in);
        string_field(&sub, 4, o, "name");
        string_field(&sub, path ? 5 : 6, o, "type");
        Writer plain;
        plain.message(path ? 4 : 3, sub);
        kind.message(2, plain);
    }
    Writer out;
    out.message(1, kind);
    return out;
}

Writer responses(const json::object& o) {
    Writer out;
    for (const auto& [code, value] : o) {
        const auto& response = fields_of(value);
        Writer inner;
        string_field(&inner, 1, response, "description");
        if (const auto* s = object_at(response, "schema")) {
            Writer item;
            item.message(1, schema(*s));
            inner.message(2, item);
        }
        Writer choice;
        choice.message(1, inner);
        out.message(1, named(code, choice));
    }
    return out;
}

Writer operation(const json::object& o) {
    Writer out;
    strings_field(&out, 1, o, "tags");
    string_field(&out, 5, o, "operationId");
    strings_field(&out, 6, o, "produces");
    strings_field(&out, 7, o, "consumes");
    for (const auto& p : list_at(o, "parameters"))
        out.message(8, parameter(fields_of(p)));
    if (const auto* all = object_at(o, "responses")) out.message(9, responses(*all));
    extensions(&out, 13, o);
    return out;
}

Writer path_item(const json::object& o) {
    struct Method {
        std::string_view name;
        int field;
    };
    constexpr Method kMethods[] = {
        {"get", 2}, {"put", 3}, {"post", 4}, {"delete", 5},
        {"options", 6}, {"head", 7}, {"patch", 8}};
    Writer out;
    for (const auto& method : kMethods)
        if (const auto* found = object_at(o, method.name))
            out.message(method.field, operation(*found));
    for (const auto& p : list_at(o, "parameters"))
        out.message(9, parameter(fields_of(p)));
    return out;
}

}  // namespace

std::string v2_path(std::string_view path, const json::value& item) {
    Writer out;
    out.message(2, named(path, path_item(fields_of(item))));
    return out.take();
}

std::string v2_definition(std::string_view name, const json::value& definition) {
    Writer out;
    out.message(1, named(name, schema(fields_of(definition))));
    return out.take();
}

Frame v2_frame(const json::object& info, std::size_t paths_bytes, std::size_t definitions_bytes) {
    Writer inner;
    string_field(&inner, 1, info, "title");
    string_field(&inner, 2, info, "version");
    Writer before_paths;
    before_paths.text(1, "2.0");
    before_paths.message(2, inner);
    before_paths.header(8, paths_bytes);
    Writer before_definitions;
    before_definitions.header(9, definitions_bytes);
    return {before_paths.take(), before_definitions.take(), "", ""};
}

}  // namespace api::openapi
