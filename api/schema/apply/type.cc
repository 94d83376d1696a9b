#include "api/schema/apply/type.h"

#include <algorithm>

namespace api::apply {

namespace {

const Type kUntyped = [] {
    Type t;
    t.element = &kUntyped;
    return t;
}();
const Type kUntypedAtomic = [] {
    Type t;
    t.atomic = true;
    t.element = &kUntypedAtomic;
    return t;
}();

}  // namespace

void Type::sort_fields() {
    std::sort(fields.begin(), fields.end(),
              [](const Field& a, const Field& b) { return a.name < b.name; });
}

const Type* Type::field(std::string_view name) const {
    const auto it =
        std::lower_bound(fields.begin(), fields.end(), name,
                         [](const Field& f, std::string_view wanted) { return f.name < wanted; });
    return it == fields.end() || it->name != name ? nullptr : it->type;
}

const Type& untyped() {
    return kUntyped;
}
const Type& untyped_atomic() {
    return kUntypedAtomic;
}

}  // namespace api::apply
