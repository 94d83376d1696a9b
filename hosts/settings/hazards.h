#pragma once
// Which changes of a setting harm a running cluster. Pure.

#include "hosts/settings/spec.h"

namespace tools {

// For each harmful change between two specifications, what it does and the safe way.
std::vector<std::string> setting_hazards(const Spec& from, const Spec& to, double database_bytes);

inline constexpr const char* kQuotaKey = "quota-backend-bytes";
bool exceeds_quota(const Spec& spec, double database_bytes);

// The service account issuers that are accepted. The first one signs.
std::vector<std::string> issuers_of(const Spec& spec);

}  // namespace tools
