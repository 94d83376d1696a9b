#include "api/patch/scope.h"

#include <algorithm>

#include "api/codec/canonical.h"

namespace api {
namespace {

// Whether a patch that names some fields of this struct leaves its other fields alone.
bool merges_by_field(const codec::FieldInfo& f) {
    return f.message != nullptr && !f.map && !f.repeated &&
           f.child().form == codec::Form::kObject && f.patch_strategy.empty();
}

}  // namespace

std::optional<PatchScope> PatchScope::of(const boost::json::value& patch,
                                         const codec::Message& object) {
    if (!patch.is_object()) return std::nullopt;
    const auto& slots = codec::type_info(object).slots;
    PatchScope out;
    for (const auto& member : patch.get_object()) {
        std::string_view name = member.key();
        const bool is_list_directive =
            name.starts_with("$setElementOrder/") || name.starts_with("$deleteFromPrimitiveList/");
        if (is_list_directive) name.remove_prefix(name.find('/') + 1);
        const auto slot = slots.find(name);
        if (slot == slots.end() || slot->second.field == nullptr || !slot->second.through.empty())
            return std::nullopt;
        const codec::FieldInfo& f = *slot->second.field;
        if (is_list_directive && !f.repeated) return std::nullopt;
        std::optional<PatchScope> inner;
        if (merges_by_field(f) && f.is_set(object)) inner = of(member.value(), f.nested(object));
        if (inner) {
            inner->field_ = &f;
            out.partial_.push_back(std::move(*inner));
        } else if (std::ranges::count(out.whole_, f.field) == 0) {
            out.whole_.push_back(f.field);
            if (f.repeated && !is_list_directive && f.patch_strategy.empty())
                out.replaced_.push_back(f.field);
        } else {
            // A directive on the same list refers to its present elements.
            std::erase(out.replaced_, f.field);
        }
    }
    return out;
}

void PatchScope::clear_replaced(codec::Message* object) const {
    const auto& reflection = *object->GetReflection();
    for (const auto* field : replaced_)
        reflection.ClearField(object, field);
    for (const PatchScope& inner : partial_)
        inner.clear_replaced(reflection.MutableMessage(object, inner.field_->field));
}

void PatchScope::swap(codec::Message* object, codec::Message* part) const {
    const auto& reflection = *object->GetReflection();
    reflection.SwapFields(object, part, whole_);
    for (const PatchScope& inner : partial_) {
        const auto* field = inner.field_->field;
        codec::Message* const own = reflection.MutableMessage(object, field);
        inner.swap(own, reflection.MutableMessage(part, field));
        // As the JSON decoder does, so that equal objects have equal bytes.
        if (!inner.field_->pointer && codec::is_empty(*own, inner.field_->child()))
            reflection.ClearField(object, field);
    }
}

}  // namespace api
