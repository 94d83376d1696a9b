#pragma once
// Seeded random objects of any kind, for property tests. They need not be valid.

#include "api/object.h"
#include "api/scheme.h"
#include "base/random.h"
#include "test/api/all_messages.h"

namespace api_test {

// Keeps about `percent` of the fields at each level, and changes some strings.
inline void thin_out(api::Message* message, base::Random& random, std::uint64_t percent) {
    const auto& type = api::codec::type_info(*message);
    if (type.form != api::codec::Form::kObject) return;
    for (const auto& f : type) {
        if (!random.chance(percent, 100))
            f.reflection->ClearField(message, f.field);
        else if (f.message != nullptr)
            f.for_each_message(message, [&](auto* part) { thin_out(part, random, percent); });
        else if (f.type == FieldDescriptor::TYPE_STRING && !f.repeated && !f.map)
            f.reflection->SetString(message, f.field, "s" + std::to_string(random.below(200)));
    }
}

inline std::unique_ptr<api::Message> random_object(const api::Message& full, base::Random& random,
                                                   std::uint64_t percent) {
    auto out = api::clone(full);
    thin_out(out.get(), random, percent);
    api::mutable_meta(out.get());
    return out;
}

inline std::unique_ptr<api::Message> full_object(const api::ResourceInfo& resource) {
    auto out = api::clone(resource.prototype());
    fill(out.get());
    return out;
}

}  // namespace api_test
