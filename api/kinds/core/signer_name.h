#pragma once
// The rules for names of signers ("example.com/name"), and for what pods ask of them. Pure.

#include <string_view>

#include "api/selector.h"
#include "api/kinds/place.h"

namespace kinds {

void check_signer(std::string_view name, const Place& at);
void check_user_annotations(const api::Labels& annotations, const Place& at);

inline constexpr std::int32_t kShortestPodCertificateS = 3600;
std::int32_t longest_pod_certificate_s(const std::string& signer);

}  // namespace kinds
