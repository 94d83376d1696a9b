#include "api/budget.h"

#include <fmt/format.h>

#include <boost/json/value.hpp>
#include <limits>

#include "api/codec/reader.h"
#include "api/codec/types.h"
#include "api/codec/wire.h"
#include "api/status.h"
#include "base/planted_cluster.h"

namespace api {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;

// What decoding allocates for a message type.
struct Footprint {
    enum class Content : std::uint8_t { kText, kJson, kMessage, kNumbers };
    struct Field {
        Content content = Content::kText;
        const Descriptor* message = nullptr;
    };
    std::size_t bytes = 0;
    std::vector<Field> fields;  // by number
};

std::unique_ptr<const Footprint> make_footprint(const Descriptor* type) {
    using enum Footprint::Content;
    auto out = std::make_unique<Footprint>();
    const codec::TypeInfo* info = type->options().map_entry() ? nullptr : &codec::type_info(type);
    if (info != nullptr) out->bytes = codec::prototype_of(*type).SpaceUsedLong();
    for (int i = 0; i < type->field_count(); ++i) {
        const FieldDescriptor* field = type->field(i);
        out->fields.resize(std::max<std::size_t>(out->fields.size(), field->number() + 1));
        Footprint::Field& known = out->fields[field->number()];
        if (field->message_type() != nullptr)
            known = {.content = kMessage, .message = field->message_type()};
        else if (field->cpp_type() != FieldDescriptor::CPPTYPE_STRING)
            known.content = kNumbers;
        else if (info != nullptr && (info->form == codec::Form::kRawJson || info->rest == field))
            known.content = kJson;
    }
    return out;
}

const Footprint& footprint_of(const Descriptor& type) {
    static codec::PerType<Footprint> known;
    return known.get(&type, make_footprint);
}

}  // namespace

Budget::Size Budget::size_of(const google::protobuf::Message& object) {
    constexpr std::size_t kAny = std::numeric_limits<std::size_t>::max();
    Budget counter({.elements = kAny, .bytes = kAny});
    counter.draw_encoded(*object.GetDescriptor(), object.SerializeAsString());
    return counter.used();
}

bool Budget::require(bool holds, Limit limit) {
    if (!holds && !exceeded()) exceeded_ = limit;
    return !exceeded();
}

bool Budget::draw_bytes(std::size_t bytes) {
    used_.bytes += bytes;
    return require(used_.bytes <= limit_.bytes, Limit::kBytes);
}

bool Budget::draw(std::size_t depth, std::size_t bytes) {
    return require(++used_.elements <= limit_.elements, Limit::kElements) &&
           draw_bytes(kElementBytes + (2 * depth) + bytes);
}

bool Budget::draw_value(const boost::json::value& value, std::size_t depth) {
    if (const auto* text = value.if_string())
        return draw(depth, PLANTED("copied-bytes-uncounted") ? 0 : text->size());
    if (!draw(depth, 0) || !require(!value.is_structured() || depth < kMaxJsonDepth, Limit::kDepth))
        return false;
    if (const auto* array = value.if_array())
        for (const auto& item : *array)
            if (!draw_value(item, depth + 1)) return false;
    if (const auto* object = value.if_object())
        for (const auto& member : *object)
            if (!draw_bytes(member.key().size()) || !draw_value(member.value(), depth + 1))
                return false;
    return true;
}

bool Budget::draw_message(const Descriptor& type) {
    return draw_bytes(footprint_of(type).bytes);
}

bool Budget::draw_encoded(const Descriptor& type, std::string_view encoded, std::size_t depth) {
    return draw_fields(type, encoded, depth, nullptr);
}

bool Budget::draw_body(const Descriptor& type, std::string_view encoded) {
    std::size_t keys = 0;
    return draw_fields(type, encoded, 0, &keys);
}

bool Budget::draw_fields(const Descriptor& type, std::string_view encoded, std::size_t depth,
                         std::size_t* keys) {
    using enum Footprint::Content;
    const Footprint& footprint = footprint_of(type);
    // A level of JSON can be two messages.
    if (!require(depth / 2 <= kMaxJsonDepth, Limit::kDepth) || !draw_bytes(footprint.bytes))
        return false;
    for (wire::Field field; !encoded.empty();) {
        if (!wire::take_field(&encoded, &field)) return false;
        // A number is part of its message, unless it is in a list.
        if (!field.is_delimited) {
            draw_bytes(sizeof(std::int64_t));
            continue;
        }
        const auto [content, inner] = field.number < std::ssize(footprint.fields)
                                          ? footprint.fields[field.number]
                                          : Footprint::Field();
        // A map entry, its key and its value are one element together.
        if (footprint.bytes == 0 ? !draw_bytes(kElementBytes) : !draw(depth, 0)) return false;
        if (footprint.bytes == 0 && field.number == 1 && keys != nullptr)
            draw_key((*keys)++, field.bytes);
        if (content == kMessage && !draw_fields(*inner, field.bytes, depth + 1, keys)) return false;
        if (content == kNumbers) draw_bytes(field.bytes.size() * sizeof(std::int64_t));
        if (content == kText ||
            (content == kJson && !codec::Reader(field.bytes, 2 * kMaxJsonDepth, this).skip()))
            draw_bytes(field.bytes.size());
    }
    return !exceeded();
}

void Budget::extend(Size more) {
    limit_.elements += more.elements;
    limit_.bytes += more.bytes;
}

void Budget::allow_for(const ResourceInfo& resource) {
    // Each node of a schema is a message with over 40 fields.
    if (resource.custom == nullptr && resource.kind == "CustomResourceDefinition")
        extend({.bytes = 3 * kRequest.bytes});
    // Defaults and admission add to what a template has.
    if (resource.custom == nullptr && resource.kind == "Pod") extend(kRequest);
}

void Budget::allow_for(const google::protobuf::Message& stored) {
    if (stored.ByteSizeLong() < kLargeObjectBytes) return;
    // Parsers also draw each key, even those in managedFields.
    const Size size = size_of(stored);
    extend({.elements = 3 * size.elements, .bytes = 3 * size.bytes});
}

std::string Budget::reason() const {
    CHECK(exceeded());
    if (exceeded_ == Limit::kDepth) return fmt::format("exceeded max depth of {}", kMaxJsonDepth);
    if (exceeded_ == Limit::kElements)
        return fmt::format("exceeded the limit of {} elements", limit_.elements);
    return fmt::format("exceeded the limit of {} decoded bytes", limit_.bytes);
}

base::Error Budget::error() const {
    return exceeded_ == Limit::kDepth ? bad_request(reason()) : request_entity_too_large(reason());
}

}  // namespace api
