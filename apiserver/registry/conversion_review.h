#pragma once
// ConversionReview: what a webhook that converts custom objects is sent, and what it may answer.
// Faults are told in upstream's words. Pure.

#include <memory>
#include <string>
#include <vector>

#include "api/object.h"
#include "base/result.h"

namespace apiserver {

// An object and the resource in whose version it is.
struct Versioned {
    api::ObjectPtr object;
    const api::ResourceInfo* resource = nullptr;
};

// `review_version`: v1 or v1beta1.
std::string conversion_request(const std::vector<Versioned>& objects, const api::ResourceInfo& to,
                               const std::string& review_version, const std::string& uid);

// The objects in the order of `asked`, without what their new version does not know. A webhook
// changes of their metadata only labels and annotations.
base::Result<std::vector<api::ObjectPtr>> converted_objects(const std::string& answer,
                                                            const std::vector<Versioned>& asked,
                                                            const api::ResourceInfo& to,
                                                            const std::string& review_version,
                                                            const std::string& uid);

}  // namespace apiserver
