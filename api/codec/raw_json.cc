#include "api/codec/raw_json.h"

#include <algorithm>
#include <map>
#include <set>

#include "api/codec/json_equal.h"
#include "api/codec/server_json.h"
#include "api/codec/types.h"

namespace api {
namespace {

using google::protobuf::Descriptor;

// The registry writes managedFields itself, in a form of its own.
bool reaches_raw_json(const Descriptor* type, std::set<const Descriptor*>* seen) {
    if (type == nullptr || !seen->insert(type).second) return false;
    if (type->name() == "RawExtension" || type->name() == "JSON") return true;
    for (int i = 0; i < type->field_count(); ++i)
        if (reaches_raw_json(type->field(i)->message_type(), seen)) return true;
    return false;
}

std::unique_ptr<const bool> find_raw_json(const Descriptor* type) {
    std::set<const Descriptor*> seen;
    return std::make_unique<const bool>(reaches_raw_json(type, &seen));
}

bool has_equal_value(const std::string& a, const std::string& b) {
    const auto first = parse_server_json(a), second = parse_server_json(b);
    return first && second && json_equal(*first, *second);
}

}  // namespace

std::string escape_like_go(std::string json) {
    static constexpr std::pair<std::string_view, std::string_view> kEscapes[] = {
        {"<", "\\u003c"},
        {">", "\\u003e"},
        {"&", "\\u0026"},
        {"\u2028", "\\u2028"},
        {"\u2029", "\\u2029"}};
    for (const auto& [mark, escaped] : kEscapes) {
        std::string out;
        std::size_t done = 0;
        for (auto at = json.find(mark); at != json.npos; at = json.find(mark, done)) {
            out.append(json, done, at - done).append(escaped);
            done = at + mark.size();
        }
        if (done > 0) json = std::move(out.append(json, done));
    }
    return json;
}

void keep_equal_raw_json(const google::protobuf::Message& old, google::protobuf::Message* object) {
    static codec::PerType<bool> has_raw_json;
    const codec::TypeInfo& info = codec::type_info(old);
    if (!has_raw_json.get(info.descriptor, find_raw_json)) return;
    if (info.form == codec::Form::kRawJson) {
        const codec::FieldInfo& raw = info.fields[0];
        if (raw.text(old) != raw.text(*object) && has_equal_value(raw.text(old), raw.text(*object)))
            info.reflection->SetString(object, raw.field, raw.text(old));
        return;
    }
    for (const codec::FieldInfo& f : info) {
        if (f.message == nullptr || !f.is_set(old) || !f.is_set(*object)) continue;
        if (f.map) {
            std::map<std::string, const codec::Message*> before;
            for (const codec::MapEntry& entry : f.entries(old))
                before.emplace(entry.key, entry.message);
            for (const codec::MapEntry& entry : f.entries(*object))
                if (const auto it = before.find(entry.key); it != before.end())
                    keep_equal_raw_json(*it->second, const_cast<codec::Message*>(entry.message));
        } else if (f.repeated) {
            for (int i = 0; i < std::min(f.size(old), f.size(*object)); ++i)
                keep_equal_raw_json(f.messages(old)[i],
                                    f.reflection->MutableRepeatedMessage(object, f.field, i));
        } else {
            keep_equal_raw_json(f.nested(old), f.reflection->MutableMessage(object, f.field));
        }
    }
}

}  // namespace api
