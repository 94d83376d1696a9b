// Messages to JSON.

#include <algorithm>
#include <boost/json/parse.hpp>
#include <charconv>

#include "api/codec/canonical.h"
#include "api/codec/json.h"
#include "api/codec/raw_json.h"
#include "api/codec/reader.h"
#include "api/codec/scalars.h"
#include "api/codec/types.h"
#include "base/bytes.h"
#include "base/check.h"

namespace api {
namespace codec {
namespace {

class Encoder {
  public:
    explicit Encoder(std::string* out, KnownJson known = {}) : out_(*out), known_(known) {}

    void object(const Message& m, const TypeMeta& type) {
        const bool typed = !type.kind.empty() || !type.api_version.empty();
        message(m, type_info(m), typed ? &type : nullptr);
    }
    void field(const Message& m, const FieldInfo& f);

  private:
    void message(const Message& m, const TypeInfo& info, const TypeMeta* type);
    void fields(const Message& m, const TypeInfo& info);
    void single(const Message& m, const FieldInfo& f);
    void nested(const Message& m, const FieldInfo& f);
    void list(const Message& m, const FieldInfo& f);
    void map(const Message& m, const FieldInfo& f);

    void key(const FieldInfo& f) {
        if (out_.back() != '{') out_.push_back(',');
        out_.append(f.key);
    }
    void raw_json(const std::string& raw, const TypeInfo& info);
    void rest(const std::string& object);
    template <class T>
    void number(T v) {
        char buffer[24];
        out_.append(buffer, std::to_chars(buffer, buffer + sizeof buffer, v).ptr);
    }
    void text(std::string_view v, FieldDescriptor::Type type) {
        if (type == FieldDescriptor::TYPE_BYTES) {
            out_.push_back('"');
            out_.append(base::base64_encode(v));
            out_.push_back('"');
        } else {
            append_json_string(&out_, v);
        }
    }
    void boolean(bool v) { out_.append(v ? "true" : "false"); }

    std::string& out_;
    const KnownJson known_;
};

Instant instant_of(const Message& m, const TypeInfo& info) {
    return {info.fields[0].number<std::int64_t>(m), info.fields[1].number<std::int32_t>(m)};
}

// Whether a value that is not a pointer is left out.
bool is_zero(const Message& m, const TypeInfo& info) {
    const bool is_time = info.form == Form::kTime || info.form == Form::kMicroTime;
    if (!is_time && info.form != Form::kStringArray) return is_empty(m, info);
    return std::ranges::none_of(info, [&](const FieldInfo& f) { return f.is_set(m); });
}

void Encoder::raw_json(const std::string& raw, const TypeInfo& info) {
    if (raw.empty()) {
        out_.append("null");
        return;
    }
    // What came by Protobuf may be anything.
    const std::size_t before = out_.size();
    Reader reader(raw);
    if (!reader.copy_compact(&out_, Reader::Escapes::kAsWritten) || !reader.at_end()) {
        out_.resize(before);
        out_.append("null");
    } else if (info.descriptor->name() != "FieldsV1") {
        out_.replace(before, out_.npos, escape_like_go(out_.substr(before)));
    }
}

// The members of another object, as they are.
void Encoder::rest(const std::string& object) {
    if (object.size() <= std::string_view("{}").size()) return;
    if (out_.back() != '{') out_.push_back(',');
    out_.append(object, 1, object.size() - 2);
}

void Encoder::message(const Message& m, const TypeInfo& info, const TypeMeta* type) {
    switch (info.form) {
        case Form::kObject:
            out_.push_back('{');
            if (type != nullptr && info.type_meta) {
                out_.append("\"kind\":");
                append_json_string(&out_, type->kind);
                out_.append(",\"apiVersion\":");
                append_json_string(&out_, type->api_version);
            }
            fields(m, info);
            if (info.rest != nullptr) rest(info.fields[info.rest->index()].text(m));
            out_.push_back('}');
            return;
        case Form::kQuantity: {
            const std::string& s = info.fields[0].text(m);
            append_json_string(&out_, s.empty() ? std::string_view("0") : std::string_view(s));
            return;
        }
        case Form::kTime:
        case Form::kMicroTime:
            if (is_zero(m, info)) {
                out_.append("null");
                return;
            }
            out_.push_back('"');
            append_rfc3339(&out_, instant_of(m, info), info.form == Form::kMicroTime);
            out_.push_back('"');
            return;
        case Form::kDuration:
            append_json_string(&out_, go_duration(info.fields[0].number<std::int64_t>(m)));
            return;
        case Form::kIntOrString:
            if (info.fields[0].number<std::int64_t>(m) == 0)
                number(info.fields[1].number<std::int32_t>(m));
            else
                append_json_string(&out_, info.fields[2].text(m));
            return;
        case Form::kRawJson:
            raw_json(info.fields[0].text(m), info);
            return;
        case Form::kStringArray:
            list(m, info.fields[0]);
            return;
        case Form::kSchemaOrBool:
            if (info.fields[1].is_set(m))
                message(info.fields[1].nested(m), info.fields[1].child(), nullptr);
            else
                boolean(info.fields[0].number<bool>(m));
            return;
        case Form::kSchemaOrArray:
        case Form::kSchemaOrStringArray:
            if (info.fields[1].is_set(m))
                list(m, info.fields[1]);
            else if (info.fields[0].is_set(m))
                message(info.fields[0].nested(m), info.fields[0].child(), nullptr);
            else
                out_.append("null");
            return;
    }
}

void Encoder::fields(const Message& m, const TypeInfo& info) {
    for (const FieldInfo& f : info) {
        if (f.inlined) {
            if (f.message != nullptr) fields(f.nested(m), f.child());
        } else if (!f.key.empty()) {
            field(m, f);
        }
    }
}

void Encoder::field(const Message& m, const FieldInfo& f) {
    if (!f.always && !f.is_set(m)) return;
    if (f.map) {
        key(f);
        map(m, f);
    } else if (f.repeated) {
        key(f);
        list(m, f);
    } else if (f.pointer && !f.is_set(m)) {
        key(f);
        out_.append("null");
    } else if (f.message != nullptr) {
        nested(m, f);
    } else {
        single(m, f);
    }
}

void Encoder::nested(const Message& m, const FieldInfo& f) {
    const Message& sub = f.nested(m);
    const TypeInfo& info = f.child();
    if (!f.pointer && !f.always && is_zero(sub, info)) return;
    key(f);
    if (&sub == known_.part)
        out_.append(known_.text);
    else
        message(sub, info, nullptr);
}

void Encoder::single(const Message& m, const FieldInfo& f) {
    const bool keep = f.always || f.pointer;
    switch (f.cpp_type) {
        case FieldDescriptor::CPPTYPE_STRING: {
            const std::string& v = f.text(m);
            if (!keep && v.empty()) return;
            key(f);
            text(v, f.type);
            return;
        }
        case FieldDescriptor::CPPTYPE_BOOL: {
            const bool v = f.number<bool>(m);
            if (!keep && !v) return;
            key(f);
            boolean(v);
            return;
        }
        case FieldDescriptor::CPPTYPE_INT32: {
            const auto v = f.number<std::int32_t>(m);
            if (!keep && v == 0) return;
            key(f);
            number(v);
            return;
        }
        case FieldDescriptor::CPPTYPE_INT64: {
            const auto v = f.number<std::int64_t>(m);
            if (!keep && v == 0) return;
            key(f);
            number(v);
            return;
        }
        case FieldDescriptor::CPPTYPE_DOUBLE: {
            const double v = f.number<double>(m);
            if (!keep && v == 0) return;
            key(f);
            append_double(&out_, v);
            return;
        }
        default:
            CHECK(false, "{}: a type that no table has", f.field->full_name());
    }
}

void Encoder::list(const Message& m, const FieldInfo& f) {
    TypeMeta nested_type;
    if (f.nested_kind != nullptr) nested_type = {"v1", f.nested_kind};
    const auto& r = *f.reflection;
    out_.push_back('[');
    for (int i = 0, size = f.size(m); i < size; ++i) {
        if (i > 0) out_.push_back(',');
        switch (f.cpp_type) {
            case FieldDescriptor::CPPTYPE_MESSAGE:
                message(f.messages(m)[i], f.child(),
                        f.nested_kind != nullptr ? &nested_type : nullptr);
                break;
            case FieldDescriptor::CPPTYPE_STRING:
                text(f.texts(m)[i], f.type);
                break;
            case FieldDescriptor::CPPTYPE_BOOL:
                boolean(r.GetRepeatedBool(m, f.field, i));
                break;
            case FieldDescriptor::CPPTYPE_INT32:
                number(r.GetRepeatedInt32(m, f.field, i));
                break;
            case FieldDescriptor::CPPTYPE_INT64:
                number(r.GetRepeatedInt64(m, f.field, i));
                break;
            case FieldDescriptor::CPPTYPE_DOUBLE:
                append_double(&out_, r.GetRepeatedDouble(m, f.field, i));
                break;
            default:
                CHECK(false, "{}: a type that no table has", f.field->full_name());
        }
    }
    out_.push_back(']');
}

void Encoder::map(const Message& m, const FieldInfo& f) {
    out_.push_back('{');
    for (const MapEntry& entry : f.entries(m)) {
        if (out_.back() != '{') out_.push_back(',');
        append_json_string(&out_, entry.key);
        out_.push_back(':');
        if (entry.message == nullptr)
            text(entry.text, f.type);
        else
            message(*entry.message, f.child(), nullptr);
    }
    out_.push_back('}');
}

}  // namespace

void append_json_field(std::string* out, const Message& message, const FieldInfo& field) {
    Encoder(out).field(message, field);
}

}  // namespace codec

void append_json(std::string* out, const google::protobuf::Message& message, const TypeMeta& type) {
    codec::Encoder(out).object(message, type);
}

std::string to_json_with(const google::protobuf::Message& message, const TypeMeta& type,
                         KnownJson known) {
    constexpr std::size_t kUsualRest = 4096;
    std::string out;
    out.reserve(known.text.size() + kUsualRest);
    codec::Encoder(&out, known).object(message, type);
    return out;
}

std::string to_json(const google::protobuf::Message& message, const TypeMeta& type) {
    std::string out;
    // JSON is about one and a half times as long as Protobuf.
    out.reserve(message.ByteSizeLong() * 3 / 2 + 128);
    append_json(&out, message, type);
    return out;
}

boost::json::value to_value(const google::protobuf::Message& message, const TypeMeta& type) {
    auto value = parse_json(to_json(message, type), 2 * kMaxJsonDepth);
    CHECK(value.has_value(), "an object's own JSON is none: {}", value.error().message);
    return std::move(*value);
}

}  // namespace api
