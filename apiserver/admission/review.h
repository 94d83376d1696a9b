#pragma once
// AdmissionReviews: what a webhook is asked, and what it answers. Pure.

#include <boost/json/value.hpp>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "apiserver/admission/webhook.h"
#include "apiserver/admission/write.h"
#include "apiserver/registry/registry.h"

namespace apiserver {

// The request of a review, but for its uid. `shown`: the version that the webhook wants.
boost::json::object review_request(const AdmittedWrite& write, const api::ResourceInfo& shown,
                                   const WriteContext& context);

struct Verdict {
    std::optional<base::Error> refusal;  // none: it is allowed
    std::optional<boost::json::value> patch;
    std::vector<std::string> warnings;
    std::map<std::string, std::string> annotations;  // for the audit log
};
// An error is no refusal, but an answer that makes no sense.
base::Result<Verdict> read_review(std::string_view answer, const Webhook& webhook,
                                  const std::string& uid);

}  // namespace apiserver
