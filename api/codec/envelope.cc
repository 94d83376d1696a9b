#include "api/codec/envelope.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include "api/codec/wire.h"
#include "base/bytes.h"

namespace api {
namespace {

constexpr std::string_view kMagic{"k8s\0", 4};
constexpr std::size_t kMaxFrame = 64 << 20;

std::size_t field_size(std::size_t value) {
    return 1 + google::protobuf::io::CodedOutputStream::VarintSize64(value) + value;
}

}  // namespace

std::string envelope_front(const TypeMeta& type, std::size_t raw_size) {
    std::string out(kMagic);
    std::string meta;
    base::append_field(&meta, 1, type.api_version);
    base::append_field(&meta, 2, type.kind);
    base::append_field(&out, 1, meta);
    base::append_varint(&out, 2 << 3 | 2);
    base::append_varint(&out, raw_size);
    return out;
}

bool is_envelope(std::string_view bytes) {
    return bytes.starts_with(kMagic);
}

std::string encode_envelope(const TypeMeta& type, const google::protobuf::Message& message) {
    const std::size_t size = message.ByteSizeLong();
    std::string out = envelope_front(type, size);
    out.reserve(out.size() + size + kEnvelopeBack.size());
    {
        // Map entries in the order of their keys: equal objects are equal bytes.
        google::protobuf::io::StringOutputStream stream(&out);
        google::protobuf::io::CodedOutputStream coded(&stream);
        coded.SetSerializationDeterministic(true);
        message.SerializeWithCachedSizes(&coded);
    }
    out.append(kEnvelopeBack);
    return out;
}

std::string encode_envelope_raw(const TypeMeta& type, std::string_view raw) {
    std::string out = envelope_front(type, raw.size());
    out.reserve(out.size() + raw.size() + kEnvelopeBack.size());
    out.append(raw);
    out.append(kEnvelopeBack);
    return out;
}

base::Result<Envelope> decode_envelope(std::string_view bytes) {
    if (!is_envelope(bytes))
        return base::invalid_argument(
            "provided data does not appear to be a protobuf message, expected prefix [107 56 115 "
            "0]");
    bytes.remove_prefix(kMagic.size());
    Envelope out;
    wire::Field field;
    while (!bytes.empty()) {
        if (!wire::take_field(&bytes, &field))
            return base::invalid_argument("unable to decode the protobuf envelope");
        if (field.number == 1) {
            std::string_view meta = field.bytes;
            wire::Field inner;
            while (!meta.empty()) {
                if (!wire::take_field(&meta, &inner))
                    return base::invalid_argument(
                        "unable to decode the type of the protobuf envelope");
                if (inner.number == 1) out.type.api_version = inner.bytes;
                if (inner.number == 2) out.type.kind = inner.bytes;
            }
        }
        if (field.number == 2) out.raw = field.bytes;
        if (field.number == 4) out.content_type = field.bytes;
    }
    return out;
}

std::string json_watch_frame(std::string_view type, std::string_view object_json) {
    std::string out;
    out.reserve(type.size() + object_json.size() + 24);
    out.append("{\"type\":\"")
        .append(type)
        .append("\",\"object\":")
        .append(object_json)
        .append("}\n");
    return out;
}

std::string protobuf_watch_frame(std::string_view type, std::string_view envelope) {
    const std::size_t raw = field_size(envelope.size());
    const std::size_t size = field_size(type.size()) + field_size(raw);
    std::string out;
    out.reserve(4 + size);
    base::append_be(&out, static_cast<std::uint32_t>(size));
    base::append_field(&out, 1, type);
    base::append_varint(&out, 2 << 3 | 2);
    base::append_varint(&out, raw);
    base::append_field(&out, 1, envelope);
    return out;
}

base::Result<bool> take_watch_frame(std::string_view* in, ProtobufWatchEvent* out) {
    if (in->size() < 4) return false;
    const auto size = base::load_be<std::uint32_t>(in->data());
    if (size > kMaxFrame) return base::invalid_argument("a watch frame is too long");
    if (in->size() - 4 < size) return false;
    std::string_view body = in->substr(4, size);
    *out = {};
    wire::Field field;
    while (!body.empty()) {
        if (!wire::take_field(&body, &field))
            return base::invalid_argument("cannot decode a watch frame");
        if (field.number == 1) out->type = field.bytes;
        if (field.number != 2) continue;
        std::string_view extension = field.bytes;
        while (!extension.empty()) {
            if (!wire::take_field(&extension, &field))
                return base::invalid_argument("cannot decode the object in a watch frame");
            if (field.number == 1) out->envelope = field.bytes;
        }
    }
    in->remove_prefix(4 + static_cast<std::size_t>(size));
    return true;
}

}  // namespace api
