#pragma once
// The rules of metadata, which all kinds have. Pure.

#include "api/kinds/kind_rules.h"

namespace kinds {

// `at`: the metadata. The names that `old` has stay valid: earlier releases had laxer rules.
void check_meta(const KindRules& rules, const api::meta::ObjectMeta& meta, const Place& at,
                const api::meta::ObjectMeta* old = nullptr);
// What of it may change.
void check_meta_update(const api::meta::ObjectMeta& meta, const api::meta::ObjectMeta& old,
                       const Place& at);

}  // namespace kinds
