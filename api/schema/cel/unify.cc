#include "api/schema/cel/unify.h"

namespace api::cel {
namespace {

using Kind = Type::Kind;

// What null may stand for.
bool is_nullable(Kind kind) {
    return kind == Kind::kObject || kind == Kind::kOpaque || kind == Kind::kOptional ||
           kind == Kind::kTimestamp || kind == Kind::kDuration;
}

const TypePtr& param(const Type& type, std::size_t i) {
    static const TypePtr kDyn = make_type(Kind::kDyn);
    return i < type.params.size() ? type.params[i] : kDyn;
}

bool fits_param(const std::string& name, const TypePtr& actual, Bindings* bindings) {
    const auto [it, added] = bindings->emplace(name, actual);
    if (added) return true;
    // Of two types that fit, the one that takes both stays.
    if (it->second->kind == Kind::kDyn) return true;
    if (actual->kind == Kind::kDyn || it->second->kind == Kind::kNull) {
        if (actual->kind != Kind::kDyn && actual->kind != Kind::kNull && !is_nullable(actual->kind))
            return false;
        it->second = actual;
        return true;
    }
    return fits(TypePtr(it->second), actual, bindings);
}

}  // namespace

const TypePtr& undeduced() {
    static const TypePtr kType = std::make_shared<const Type>();
    return kType;
}

bool is_undeduced(const Type& type) {
    return &type == undeduced().get();
}

bool fits(const TypePtr& expected, const TypePtr& actual, Bindings* bindings) {
    if (expected->kind == Kind::kParam) return fits_param(expected->name, actual, bindings);
    if (expected->kind == Kind::kDyn || actual->kind == Kind::kDyn) return true;
    if (actual->kind == Kind::kNull && is_nullable(expected->kind)) return true;
    if (expected->kind != actual->kind || expected->name != actual->name) return false;
    for (std::size_t i = 0; i < std::max(expected->params.size(), actual->params.size()); ++i)
        if (!fits(param(*expected, i), param(*actual, i), bindings)) return false;
    return true;
}

TypePtr common_type(const TypePtr& a, const TypePtr& b) {
    Bindings unused;
    if (is_undeduced(*a) || is_undeduced(*b)) return undeduced();
    if (a->kind == Kind::kDyn || b->kind == Kind::kDyn) return make_type(Kind::kDyn);
    if (fits(a, b, &unused)) return a;
    return fits(b, a, &unused) ? b : nullptr;
}

TypePtr substitute(const TypePtr& type, const Bindings& bindings) {
    if (type->kind == Kind::kParam) {
        const auto it = bindings.find(type->name);
        return it == bindings.end() ? undeduced() : it->second;
    }
    if (type->params.empty()) return type;
    auto out = std::make_shared<Type>(*type);
    for (auto& p : out->params)
        p = substitute(p, bindings);
    return out;
}

}  // namespace api::cel
