#include "api/client/field_filter.h"

#include <google/protobuf/descriptor.h>

#include <algorithm>

#include "api/codec/field_access.h"
#include "api/codec/wire.h"
#include "api/shared_spec.h"
#include "api/util.h"
#include "base/bytes.h"

namespace api {
namespace {

// In metadata.selfLink, which API servers never set.
constexpr const char* kPartialMark = "partial";
constexpr int kListItemsField = 2;
// A nested message's length is known only after it is written, so it gets a padded varint.
constexpr std::size_t kLengthBytes = 5;

}  // namespace

FieldFilter::FieldFilter(const google::protobuf::Descriptor* type,
                         const std::vector<std::string>& paths, std::vector<int> only_if) {
    object_.only_if = std::move(only_if);
    rule_for(type, "metadata.managedFields")->remove = true;
    for (const auto& path : paths)
        rule_for(type, path)->remove = true;
    if (!paths.empty()) {
        meta::ObjectMeta mark;
        mark.set_selflink(kPartialMark);
        rule_for(type, "metadata")->suffix = mark.SerializeAsString();
    }
    list_.fields.push_back(object_);
    list_.fields.back().number = kListItemsField;
}

FieldFilter::Rule* FieldFilter::rule_for(const google::protobuf::Descriptor* type,
                                         std::string_view path) {
    Rule* rule = &object_;
    for (std::size_t start = 0; start < path.size();) {
        const std::size_t end = std::min(path.find('.', start), path.size());
        const std::string name(path.substr(start, end - start));
        const auto* field = type == nullptr ? nullptr : type->FindFieldByName(name);
        CHECK(field != nullptr, "no field {} in {}", name, path);
        const auto known = std::ranges::find(rule->fields, field->number(), &Rule::number);
        rule = known != rule->fields.end() ? &*known : &rule->fields.emplace_back();
        rule->number = field->number();
        type = field->message_type();
        start = end + 1;
    }
    return rule;
}

bool FieldFilter::copy_fields(const Rule& rule, std::string_view in, std::string* out) {
    if (!rule.only_if.empty() && wire::find(in, rule.only_if).value_or("").empty()) {
        out->append(in);
        return true;
    }
    const char* uncopied = in.data();  // where the present run of unchanged fields starts
    while (!in.empty()) {
        const char* start = in.data();
        wire::Field found;
        if (!wire::take_field(&in, &found)) return false;
        const auto field = std::ranges::find(rule.fields, found.number, &Rule::number);
        if (field == rule.fields.end()) continue;
        out->append(uncopied, static_cast<std::size_t>(start - uncopied));
        uncopied = in.data();
        if (field->remove) continue;
        if (!found.is_delimited) return false;
        base::append_varint(out, static_cast<std::uint64_t>(found.number) << 3 | 2);
        const std::size_t length_at = out->size();
        out->append(kLengthBytes, '\0');
        if (!copy_fields(*field, found.bytes, out)) return false;
        std::size_t length = out->size() - length_at - kLengthBytes;
        for (std::size_t i = 0; i < kLengthBytes; ++i, length >>= 7)
            (*out)[length_at + i] =
                static_cast<char>((length & 0x7f) | (i + 1 < kLengthBytes ? 0x80 : 0));
    }
    out->append(uncopied, static_cast<std::size_t>(in.data() - uncopied));
    out->append(rule.suffix);
    return true;
}

base::Result<std::string> FieldFilter::filter(const Rule& rule, std::string_view in) {
    std::string out;
    out.reserve(in.size());
    if (!copy_fields(rule, in, &out)) return base::invalid_argument("malformed protobuf message");
    return out;
}

base::Result<std::string> FieldFilter::filter_object(std::string_view object) const {
    return filter(object_, object);
}

base::Result<std::string> FieldFilter::filter_list(std::string_view list) const {
    return filter(list_, list);
}

ObjectPtr FieldFilter::decode(const Message& prototype, std::string_view object) const {
    const auto filtered = filter_object(object);
    // Unknown fields may contain groups, which the filter does not read.
    return decode_shared(prototype, filtered ? *filtered : object);
}

ObjectPtr FieldFilter::filter_decoded(const Message& object) const {
    ObjectPtr out = decode(codec::prototype_of(*object.GetDescriptor()), stable_bytes(object));
    return out ? out : clone(object);
}

base::Status check_complete(const Message& object) {
    if (meta_of(object).selflink() != kPartialMark) return {};
    return base::invalid_argument("cannot update " + key_of(object) +
                                  " from a cached copy that lacks some of its fields");
}

}  // namespace api
