#include "apiserver/registry/empty_lists.h"

#include <re2/re2.h>

#include <boost/json/value.hpp>

#include "api/proto/core_v1_pod.pb.h"

namespace apiserver {
namespace {

bool is_empty_list(const boost::json::value& source, std::string_view pointer) {
    boost::json::error_code missing;
    const auto* value = source.find_pointer(pointer, missing);
    return value != nullptr && value->is_array() && value->get_array().empty();
}

}  // namespace

bool may_have_empty_list(std::string_view body) {
    static const RE2 kPattern(R"re("(?:managedFields|resourceClaimStatuses)"\s*:\s*\[\s*\])re");
    return RE2::PartialMatch({body.data(), body.size()}, kPattern);
}

void resolve_empty_lists(const boost::json::value& source, const api::Message& current,
                         api::Message* object) {
    // One empty entry is the other form of a reset.
    if (is_empty_list(source, "/metadata/managedFields"))
        api::mutable_meta(object)->add_managedfields();
    if (object->GetDescriptor() != api::core::Pod::descriptor()) return;
    auto* pod = static_cast<api::core::Pod*>(object);
    const auto& claims = api::as<api::core::Pod>(current).status().resourceclaimstatuses();
    if (!claims.empty() && pod->status().resourceclaimstatuses().empty() &&
        !is_empty_list(source, "/status/resourceClaimStatuses"))
        *pod->mutable_status()->mutable_resourceclaimstatuses() = claims;
}

}  // namespace apiserver
