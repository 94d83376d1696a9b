#pragma once
// Where a webhook is called, for admission or for conversion: what is wrong with its URL or its
// service, in upstream's words. Pure.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "api/status.h"

namespace api {

// `field`: the path of the URL in its object.
void check_webhook_url(std::string_view text, const std::string& field,
                       std::vector<FieldError>* errors);

struct WebhookService {
    std::string_view name;
    std::string_view namespace_name;
    std::int32_t port = 0;
    std::string_view path;
};
void check_webhook_service(const WebhookService& service, const std::string& field,
                           std::vector<FieldError>* errors);

}  // namespace api
