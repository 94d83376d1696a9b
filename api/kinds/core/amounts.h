#pragma once
// Names and amounts of resources outside of containers: in quotas, on nodes and volumes. Pure.

#include <google/protobuf/map.h>

#include <string>
#include <string_view>

#include "api/quantity.h"
#include "api/v1.h"
#include "api/kinds/place.h"

namespace kinds {

using Amount = api::resource::Quantity;

// "" where there is none of that name.
std::string amount_text(const google::protobuf::Map<std::string, Amount>& amounts,
                        const std::string& name);

// Names without a domain, as quotas count them.
bool is_quota_resource(std::string_view name);

void check_resource_name(std::string_view name, const Place& at);
void check_quota_name(std::string_view name, const Place& at);
// None is negative, and some come only whole.
void check_amount(std::string_view name, const Amount& amount, const Place& at);
void check_positive(const Amount& amount, const Place& at);
// What only has to be an amount; true when it is one.
bool check_basic_amount(const Amount& amount, const Place& at);

}  // namespace kinds
