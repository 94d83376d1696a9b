#include "api/codec/wire.h"

#include <google/protobuf/descriptor.h>

#include <cstdint>

#include "api/codec/types.h"
#include "base/bytes.h"

namespace api::wire {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;

// Tags and lengths, for which protobuf accepts at most five bytes.
[[gnu::always_inline]] inline bool take_varint32(std::string_view* in, std::uint32_t* out) {
    if (!in->empty() && static_cast<unsigned char>(in->front()) < 0x80) {
        *out = static_cast<unsigned char>(in->front());
        in->remove_prefix(1);
        return true;
    }
    *out = 0;
    for (int shift = 0; shift < 32 && !in->empty(); shift += 7) {
        const std::uint32_t byte = static_cast<unsigned char>(in->front());
        in->remove_prefix(1);
        *out |= (byte & 0x7f) << shift;
        if (byte < 0x80) return shift < 28 || byte < 0x10;
    }
    return false;
}

// Inlined, so that the loops below keep their position in registers.
[[gnu::always_inline]] inline bool next_field(std::string_view* in, Field* out) {
    std::uint32_t tag = 0;
    if (!take_varint32(in, &tag) || tag >> 3 == 0) return false;
    *out = {.number = static_cast<int>(tag >> 3), .is_delimited = (tag & 7) == 2};
    std::uint32_t size = 0;
    switch (tag & 7) {
        case 0: {
            std::uint64_t ignored = 0;
            std::string_view rest = *in;
            if (!base::take_varint(&rest, &ignored)) return false;
            out->varint = {in->data(), in->size() - rest.size()};
            *in = rest;
            return true;
        }
        case 1:
            size = 8;
            break;
        case 2:
            if (!take_varint32(in, &size)) return false;
            break;
        case 5:
            size = 4;
            break;
        default:
            return false;
    }
    if (size > in->size()) return false;
    if (out->is_delimited) out->bytes = in->substr(0, size);
    in->remove_prefix(size);
    return true;
}

// Calls `visit` with the content of every occurrence of the field at `path`, in order.
template <class Visit>
void visit_path(std::string_view message, std::span<const int> path, const Visit& visit) {
    if (path.empty()) return visit(message);
    for (Field field; next_field(&message, &field);)
        if (field.number == path.front() && field.is_delimited)
            visit_path(field.bytes, path.subspan(1), visit);
}

// What a length-delimited field must contain.
struct Content {
    bool is_free = true;                  // a string, or an unknown field
    const Descriptor* message = nullptr;  // null otherwise: a number, which is never delimited
};

// By field number. Descriptors take several times as long to look a field up.
const std::vector<Content>& contents_of(const Descriptor& type) {
    static codec::PerType<std::vector<Content>> known;
    return known.get(&type, [](const Descriptor* d) {
        auto out = std::make_unique<std::vector<Content>>();
        for (int i = 0; i < d->field_count(); ++i) {
            const FieldDescriptor& f = *d->field(i);
            if (f.cpp_type() == FieldDescriptor::CPPTYPE_STRING) continue;
            out->resize(std::max<std::size_t>(out->size(), f.number() + 1));
            (*out)[f.number()] = {false, f.message_type()};
        }
        return out;
    });
}

bool is_well_formed_within(const Descriptor& type, std::string_view message, int depth) {
    if (depth == 0) return false;
    const auto& contents = contents_of(type);
    for (Field field; !message.empty();) {
        if (!next_field(&message, &field)) return false;
        if (!field.is_delimited || field.number >= std::ssize(contents)) continue;
        const auto [is_free, inner] = contents[field.number];
        if (is_free) continue;
        if (inner == nullptr || !is_well_formed_within(*inner, field.bytes, depth - 1))
            return false;
    }
    return true;
}

}  // namespace

bool take_any_field(std::string_view* in, Field* out) {
    return next_field(in, out);
}

std::optional<std::string_view> find(std::string_view message, std::span<const int> path) {
    std::optional<std::string_view> out;
    visit_path(message, path, [&](std::string_view bytes) { out = bytes; });
    return out;
}

std::optional<std::string_view> find_in_map(std::string_view message, std::span<const int> path,
                                            std::string_view key) {
    static constexpr int kEntryKey[] = {1};
    static constexpr int kEntryValue[] = {2};
    std::optional<std::string_view> out;
    visit_path(message, path, [&](std::string_view entry) {
        if (find(entry, kEntryKey).value_or("") == key) out = find(entry, kEntryValue).value_or("");
    });
    return out;
}

bool is_well_formed(const Descriptor& type, std::string_view message) {
    constexpr int kMaxDepth = 50;  // protobuf's own limit is 100
    return is_well_formed_within(type, message, kMaxDepth);
}

}  // namespace api::wire
