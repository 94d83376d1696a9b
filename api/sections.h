#pragma once
// Sections: a serialized object, held as shared sections (api/section.h) and the values for their
// blanks. The sections are the metadata, each managedFields entry, the spec, and the remaining
// fields. Joining them gives back the original bytes. An immutable value; any thread.

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "api/section.h"

namespace api {

class Sections {
  public:
    // Nullopt unless `message` is well-formed, begins with its metadata, and has its own fields and
    // those of the metadata in ascending order, as every encoder writes them. A part that is
    // unchanged since `previous`, which may be null, is not examined again.
    static std::optional<Sections> of_message(const google::protobuf::Descriptor& type,
                                              std::string_view message,
                                              const Sections* previous = nullptr);
    // For any bytes. The JSON of a custom resource is split in the same way as a message.
    static Sections of_text(std::string_view text);

    // The original bytes. A `resource_version` replaces that of a message.
    std::string join(std::optional<std::int64_t> resource_version = std::nullopt) const;

    // Of a text: whether it begins with `prefix`, which must be a part of its first key.
    bool starts_with(std::string_view prefix) const {
        return sections_.front()->pattern().starts_with(prefix);
    }

    // The rest is only for messages.

    // The string field at a path of field numbers, outside managedFields; nullopt if it is not set.
    // The result is valid until this is moved or destroyed.
    std::optional<std::string_view> find(std::span<const int> path) const;
    // The value for `key` in the metadata's map with this field number.
    std::optional<std::string_view> find_in_metadata(int map_field, std::string_view key) const;
    // As join(), without the fields after the metadata: a PartialObjectMetadata.
    std::string metadata(std::int64_t resource_version) const;
    // The field `spec`, with its tag and length. Null if there is none.
    const Section* spec() const { return has_spec_ ? sections_[body_].get() : nullptr; }
    // Appends that field to `out`. It must exist.
    void append_spec(std::string* out) const;
    // At least the bytes that decoding the message would draw from a Budget.
    std::size_t decoded_bytes() const;

  private:
    bool add(const google::protobuf::Descriptor* type, std::string_view bytes,
             const Sections* previous = nullptr);
    std::string join_first(std::size_t count, std::optional<std::int64_t> resource_version) const;
    bool add_metadata(std::string_view metadata, const Sections* previous);
    // The values of that section and all later ones.
    std::string_view values_from(std::size_t section) const;

    std::vector<SectionPtr> sections_;
    std::string values_;
    std::uint8_t body_ = 0;  // the first section after the metadata; 0 in a text
    bool has_spec_ = false;
};

}  // namespace api
