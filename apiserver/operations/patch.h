#pragma once
// Patches: JSON patch, merge patch and strategic merge patch. Pure.

#include <functional>
#include <memory>
#include <string>

#include "api/budget.h"
#include "api/codec/json.h"
#include "apiserver/registry/registry.h"
#include "api/client/client.h"

namespace apiserver {

// The patched object. The patch, what it builds and the result must each fit into `budget`.
base::Result<std::unique_ptr<api::Message>> apply_patch(
    const api::Message& current, api::TypeMeta type, api::PatchType patch_type,
    std::string_view body, api::JsonProblems* problems, api::Budget budget = {});
// The same as what Registry::update() is given. `judge` (or null) says what becomes of unknown
// fields.
Registry::Transform patch_with(const api::ResourceInfo& resource, api::PatchType patch_type,
                               std::string body,
                               std::function<base::Status(const api::JsonProblems&)> judge);

// For WriteContext::ignores_spec. It may be false for a patch that does ignore the spec.
bool ignores_spec(api::PatchType patch_type, std::string_view body);

}  // namespace apiserver
