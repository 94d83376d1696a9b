#include "api/field_errors.h"

#include "base/planted_cluster.h"

namespace api {
namespace {

constexpr std::size_t kMaxErrors = 1000;
constexpr std::size_t kMaxErrorBytes = std::size_t{1} << 20;
constexpr const char* kOverflow = "too many validation errors; the others are not reported";

}  // namespace

bool is_overflow(const FieldError& error) {
    return error.type == FieldError::Type::kTooMany && error.detail == kOverflow;
}

bool has_room(std::vector<FieldError>* errors) {
    if (errors->empty() || PLANTED("elements-uncounted")) return true;
    if (is_overflow(errors->back())) return false;
    std::size_t bytes = 0;
    for (const FieldError& error : *errors)
        bytes += error.path.size() + error.value.size() + error.detail.size();
    if (errors->size() < kMaxErrors && bytes < kMaxErrorBytes) return true;
    errors->push_back({.type = FieldError::Type::kTooMany, .path = "[]", .detail = kOverflow});
    return false;
}

}  // namespace api
