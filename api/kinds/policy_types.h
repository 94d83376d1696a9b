#pragma once
// What a ValidatingAdmissionPolicy's expressions have against the kinds that it is for. Pure.

#include <functional>
#include <string_view>

#include "api/proto/admissionregistration_v1.pb.h"
#include "api/scheme.h"
#include "api/v1.h"

namespace kinds {

// By group, version and plural; null where there is none.
using FindResource =
    std::function<const api::ResourceInfo*(std::string_view, std::string_view, std::string_view)>;

// Only resources that the rules name one by one are looked at, and not more than ten.
api::admissionregistration::TypeChecking check_types(
    const api::admissionregistration::ValidatingAdmissionPolicy& policy, const FindResource& find);

}  // namespace kinds
