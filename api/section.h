#pragma once
// Section: a part of a serialized object that the process holds only once, however many objects and
// revisions contain it. The values that differ between replicas, such as names and times, are
// blanked, so all pods of a ReplicaSet have the same sections. Blanking keeps every length, so what
// is known about a section's encoding holds for each object that has it. Immutable; any thread.

#include <atomic>
#include <boost/smart_ptr/intrusive_ptr.hpp>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "api/budget.h"

namespace api {

class Section;
using SectionPtr = boost::intrusive_ptr<const Section>;

class Section {
  public:
    // Where a value was taken out of the pattern.
    struct Blank {
        std::uint32_t offset = 0;
        std::uint32_t size = 0;
        auto operator<=>(const Blank&) const = default;
    };

    // The section for some fields of a message of `type`, or for JSON or any other bytes if `type`
    // is null. Appends the blanked values to `values`. Null unless wire::is_well_formed().
    static SectionPtr of(const google::protobuf::Descriptor* type, std::string_view bytes,
                         std::string* values);
    // How many sections the process holds.
    static std::size_t count();
    // The bytes that sharing saves in large sections. Every reader and the disk expand them again,
    // so the memory budget must not let a tenant store any number of copies.
    static std::size_t bytes_of_large_copies();

    // The bytes with their blanks. They are a valid message.
    std::string_view pattern() const { return pattern_; }
    // In ascending order.
    std::span<const Blank> blanks() const { return blanks_; }
    // The total size of the blanks.
    std::size_t value_bytes() const { return value_bytes_; }
    // Appends the original bytes to `out`. `values` begins with those of this section.
    void fill(std::string_view values, std::string* out) const;
    // Whether this is also a section for `bytes`, as of() takes them. If so, it appends their
    // values to `values`. One comparison, with no parsing and no lookup.
    bool match(const google::protobuf::Descriptor* type, std::string_view bytes,
               std::string* values) const;

    // At least the bytes that decoding the fields would draw from a Budget. Requires a type.
    std::size_t decoded_bytes() const;
    // Whether this process has encoded it from an object with all its defaults.
    bool has_defaults() const { return has_defaults_; }
    void note_defaults() const { has_defaults_ = true; }

  private:
    struct Table;

    Section(const google::protobuf::Descriptor* type, std::string pattern,
            std::vector<Blank> blanks);
    friend void intrusive_ptr_add_ref(const Section* section);
    friend void intrusive_ptr_release(const Section* section);

    const google::protobuf::Descriptor* const type_;
    std::string pattern_;
    std::vector<Blank> blanks_;
    const std::uint32_t checksum_;
    std::uint32_t value_bytes_ = 0;
    mutable std::atomic<std::uint32_t> references_ = 0;     // reaches 0 only under the table's lock
    mutable std::atomic<std::uint32_t> decoded_bytes_ = 0;  // 0 until it is known
    mutable std::atomic<bool> has_defaults_ = false;
};

}  // namespace api
