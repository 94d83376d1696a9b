#include <fmt/format.h>
#include <google/protobuf/message.h>

#include <boost/json.hpp>
#include <map>

#include "base/bytes.h"
#include "base/check.h"
#include "hosts/system/aliases.h"
#include "tools/coxctl/output.h"
#include "tools/coxctl/responses.h"

namespace tools {

namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

int size_of(const Message& message, const FieldDescriptor* field) {
    const auto* reflection = message.GetReflection();
    if (field->is_repeated()) return reflection->FieldSize(message, field);
    return reflection->HasField(message, field) ? 1 : 0;
}

const Message& message_at(const Message& message, const FieldDescriptor* field, int index) {
    const auto* reflection = message.GetReflection();
    return field->is_repeated() ? reflection->GetRepeatedMessage(message, field, index)
                                : reflection->GetMessage(message, field);
}

// Strings are the only repeated scalars in etcd's responses.
json::value scalar_at(const Message& message, const FieldDescriptor* field, int index) {
    const auto* reflection = message.GetReflection();
    if (field->is_repeated())
        return json::string(reflection->GetRepeatedString(message, field, index));
    switch (field->cpp_type()) {
        case FieldDescriptor::CPPTYPE_INT64:
            return reflection->GetInt64(message, field);
        case FieldDescriptor::CPPTYPE_UINT64:
            return reflection->GetUInt64(message, field);
        case FieldDescriptor::CPPTYPE_BOOL:
            return reflection->GetBool(message, field);
        case FieldDescriptor::CPPTYPE_ENUM:
            return reflection->GetEnumValue(message, field);
        default:
            CHECK(field->cpp_type() == FieldDescriptor::CPPTYPE_STRING);
            return json::string(reflection->GetString(message, field));
    }
}

// As Go's encoding/json writes a generated message.
json::object message_json(const Message& message) {
    json::object out;
    for (int i = 0; i < message.GetDescriptor()->field_count(); ++i) {
        const FieldDescriptor* field = message.GetDescriptor()->field(i);
        json::array items;
        for (int index = 0; index < size_of(message, field); ++index) {
            if (field->type() == FieldDescriptor::TYPE_MESSAGE)
                items.emplace_back(message_json(message_at(message, field, index)));
            else if (field->type() == FieldDescriptor::TYPE_BYTES)
                items.emplace_back(
                    base::base64_encode(scalar_at(message, field, index).get_string()));
            else
                items.push_back(scalar_at(message, field, index));
        }
        if (items.empty()) continue;
        json::object& holder =
            field->containing_oneof() != nullptr ? out["Response"].emplace_object() : out;
        if (field->is_repeated())
            holder[field->name()] = std::move(items);
        else
            holder[field->name()] = std::move(items.front());
    }
    return out;
}

std::string label_of(const FieldDescriptor* field) {
    static const std::map<std::string_view, std::string> kIrregular{
        {"cluster_id", "ClusterID"}, {"member_id", "MemberID"}, {"keys", "Key"}};
    if (kIrregular.contains(field->name())) return kIrregular.at(field->name());
    std::string out(field->json_name());
    out.front() = static_cast<char>(std::toupper(out.front()));
    return out;
}

std::string scalar_text(const Message& message, const FieldDescriptor* field, int index,
                        bool is_hex) {
    if (field->enum_type() != nullptr)
        return (field->name() == "permType" ? " " : "") +
               std::string(message.GetReflection()->GetEnum(message, field)->name());
    const json::value value = scalar_at(message, field, index);
    if (value.is_string()) return go_quoted(value.get_string());
    if (is_hex && value.is_int64() && (field->name() == "ID" || field->name() == "lease"))
        return fmt::format("{:016x}", value.get_int64());
    if (is_hex && value.is_uint64() && label_of(field).ends_with("ID"))
        return fmt::format("{:x}", value.get_uint64());
    return json::serialize(value);
}

void append_fields(const Message& message, const std::string& prefix, bool is_hex,
                   std::string* out) {
    const std::string_view type = message.GetDescriptor()->name();
    std::vector<const FieldDescriptor*> fields;
    fields.reserve(std::size_t(message.GetDescriptor()->field_count()));
    for (int i = 0; i < message.GetDescriptor()->field_count(); ++i)
        fields.push_back(message.GetDescriptor()->field(i));
    if (type == "Event") std::swap(fields[1], fields[2]);  // prev_kv comes first
    for (const FieldDescriptor* field : fields) {
        const int size = size_of(message, field);
        if (field->type() == FieldDescriptor::TYPE_MESSAGE) {
            for (int index = 0; index < size; ++index)
                append_fields(message_at(message, field, index),
                              field->name().starts_with("prev_") ? "Prev" : "", is_hex, out);
        } else if (field->name() == "roles") {
            *out += "\"Roles\" :";
            for (int index = 0; index < size; ++index)
                *out += " " + scalar_text(message, field, index, is_hex);
            *out += '\n';
        } else if (type != "WatchResponse" && field->name() != "error") {
            const bool shows_zero = !field->is_repeated() && field->name() != "revision";
            for (int index = 0; index < (shows_zero ? 1 : size); ++index)
                *out += fmt::format("\"{}{}\" : {}\n", prefix, label_of(field),
                                    scalar_text(message, field, index, is_hex));
        }
    }
}

}  // namespace

json::object etcdctl_json(const Message& response) {
    json::object plain = message_json(response);
    const std::string_view type = response.GetDescriptor()->name();
    // Go's client has types of its own for watches and leases, which omit nothing.
    json::object out;
    const auto copy = [&](const char* name, const char* field, json::value zero) {
        out[name] = std::move(plain.contains(field) ? plain[field] : zero);
    };
    if (type == "WatchResponse") {
        copy("Header", "header", json::object());
        copy("Events", "events", json::array());
        copy("CompactRevision", "compact_revision", 0);
        copy("Canceled", "canceled", false);
        copy("Created", "created", false);
        return out;
    }
    if (!type.starts_with("Lease") || type == "LeaseRevokeResponse") return plain;
    if (plain.contains("header")) out = plain["header"].as_object();
    if (type == "LeaseLeasesResponse") {
        copy("leases", "leases", json::array());
        for (json::value& lease : out["leases"].as_array())
            lease = json::object{{"id", lease.as_object()["ID"]}};
    } else if (type == "LeaseTimeToLiveResponse") {
        copy("id", "ID", 0);
        copy("ttl", "TTL", 0);
        copy("granted-ttl", "grantedTTL", 0);
        copy("keys", "keys", nullptr);
    } else {
        copy("ID", "ID", 0);
        copy("TTL", "TTL", 0);
        if (type == "LeaseGrantResponse") copy("Error", "error", "");
    }
    return out;
}

std::string etcdctl_fields(const Message& response, bool is_hex) {
    std::string out;
    append_fields(response, "", is_hex, &out);
    return out;
}

}  // namespace tools
