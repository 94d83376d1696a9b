#include "api/sections.h"

#include <array>

#include "api/codec/wire.h"
#include "api/shared_spec.h"
#include "base/bytes.h"

namespace api {
namespace {

using google::protobuf::Descriptor;
using meta::ObjectMeta;

constexpr int kMetadataNumber = 1;
// Further managedFields entries share the last one.
constexpr std::size_t kMaxMetadataSections = 12;

// Takes the leading fields with numbers from `least` to `most` off `in`, and returns them.
std::string_view take_fields(std::string_view* in, int least, int most) {
    const std::string_view all = *in;
    std::string_view rest = all;
    for (wire::Field field; wire::take_field(&rest, &field); *in = rest) {
        if (field.number < least || field.number > most) break;
        least = field.number;
    }
    return all.substr(0, all.size() - in->size());
}

}  // namespace

bool Sections::add(const Descriptor* type, std::string_view bytes, const Sections* previous) {
    if (previous != nullptr) {
        for (const SectionPtr& known : previous->sections_) {
            if (!known->match(type, bytes, &values_)) continue;
            sections_.push_back(known);
            return true;
        }
    }
    return sections_.emplace_back(Section::of(type, bytes, &values_)) != nullptr;
}

bool Sections::add_metadata(std::string_view metadata, const Sections* previous) {
    constexpr int kEntries = ObjectMeta::kManagedFieldsFieldNumber;
    static const Descriptor* const kType = ObjectMeta::descriptor();
    if (!add(kType, take_fields(&metadata, 1, kEntries - 1), previous)) return false;
    for (std::string_view rest = metadata; !rest.empty();) {
        wire::Field entry;
        if (!wire::take_field(&rest, &entry) || entry.number < kEntries) return false;
        if (sections_.size() >= kMaxMetadataSections && !rest.empty()) continue;
        if (!add(kType, metadata.substr(0, metadata.size() - rest.size()), previous)) return false;
        metadata = rest;
    }
    body_ = static_cast<std::uint8_t>(sections_.size());
    return true;
}

std::optional<Sections> Sections::of_message(const Descriptor& type, std::string_view message,
                                             const Sections* previous) {
    Sections out;
    out.sections_.reserve(6);
    out.values_.reserve(512);
    wire::Field metadata;
    if (!wire::take_field(&message, &metadata) || metadata.number != kMetadataNumber ||
        !metadata.is_delimited || !out.add_metadata(metadata.bytes, previous))
        return std::nullopt;
    const bool may_have_spec = spec_field(type) != nullptr;
    std::string_view rest = message;
    if (wire::Field spec;
        may_have_spec && wire::take_field(&rest, &spec) && spec.number == kSpecNumber) {
        if (!out.add(&type, message.substr(0, message.size() - rest.size()), previous))
            return std::nullopt;
        out.has_spec_ = true;
        message = rest;
    }
    rest = take_fields(&message, (may_have_spec ? kSpecNumber : kMetadataNumber) + 1, INT32_MAX);
    if (!message.empty() || (!rest.empty() && !out.add(&type, rest, previous))) return std::nullopt;
    out.values_.shrink_to_fit();
    return out;
}

Sections Sections::of_text(std::string_view text) {
    Sections out;
    for (const std::string_view key : {R"("managedFields":)", R"("spec":)", R"("status":)"}) {
        const auto* at =
            static_cast<const char*>(::memmem(text.data(), text.size(), key.data(), key.size()));
        if (at == nullptr) continue;
        const std::size_t length = at - text.data();
        out.add(nullptr, text.substr(0, length));
        text.remove_prefix(length);
    }
    out.add(nullptr, text);
    return out;
}

std::string Sections::join(std::optional<std::int64_t> resource_version) const {
    return join_first(sections_.size(), resource_version);
}

std::string Sections::metadata(std::int64_t resource_version) const {
    return join_first(body_, resource_version);
}

std::string Sections::join_first(std::size_t count,
                                 std::optional<std::int64_t> resource_version) const {
    std::size_t size = 0;
    std::size_t metadata_size = 0;
    for (std::size_t i = 0; i < count; ++i) {
        size += sections_[i]->pattern().size();
        if (i < body_) metadata_size = size;
    }
    std::string out;
    out.reserve(size + 32);

    // The version goes where an encoder would put it.
    std::string version;
    std::size_t version_at = 0;
    std::size_t replaced = 0;
    if (resource_version) {
        CHECK(body_ > 0);
        constexpr int kVersion = ObjectMeta::kResourceVersionFieldNumber;
        std::string_view fields = sections_[0]->pattern();
        version_at = take_fields(&fields, 1, kVersion - 1).size();
        replaced = take_fields(&fields, kVersion, kVersion).size();
        base::append_field(&version, kVersion, std::to_string(*resource_version));
    }
    if (body_ > 0) {
        out += static_cast<char>(kMetadataNumber << 3 | 2);
        base::append_varint(&out, metadata_size - replaced + version.size());
    }
    version_at += out.size();
    std::string_view values = values_;
    for (std::size_t i = 0; i < count; ++i) {
        sections_[i]->fill(values, &out);
        values.remove_prefix(sections_[i]->value_bytes());
        if (i == 0) out.replace(version_at, replaced, version);
    }
    return out;
}

std::string_view Sections::values_from(std::size_t section) const {
    std::string_view out = values_;
    for (std::size_t i = 0; i < section; ++i)
        out.remove_prefix(sections_[i]->value_bytes());
    return out;
}

std::optional<std::string_view> Sections::find(std::span<const int> path) const {
    CHECK(body_ > 0 && !path.empty());
    std::size_t index = body_;
    if (path[0] == kMetadataNumber) {
        index = 0;
        path = path.subspan(1);
    } else if (has_spec_ && path[0] != kSpecNumber) {
        ++index;
    }
    if (index == sections_.size()) return std::nullopt;
    const Section& section = *sections_[index];
    const auto found = wire::find(section.pattern(), path);
    if (!found) return found;
    std::size_t skipped = 0;
    for (const auto [offset, size] : section.blanks()) {
        if (section.pattern().data() + offset == found->data())
            return values_from(index).substr(skipped, size);
        skipped += size;
    }
    return found;
}

std::optional<std::string_view> Sections::find_in_metadata(int map_field,
                                                           std::string_view key) const {
    CHECK(body_ > 0);
    return wire::find_in_map(sections_[0]->pattern(), std::array{map_field}, key);
}

void Sections::append_spec(std::string* out) const {
    CHECK(has_spec_);
    sections_[body_]->fill(values_from(body_), out);
}

std::size_t Sections::decoded_bytes() const {
    std::size_t out = 1024;  // the message itself, its metadata field and a resourceVersion
    for (const SectionPtr& section : sections_)
        out += section->decoded_bytes();
    return out;
}

}  // namespace api
