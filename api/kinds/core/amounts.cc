#include "api/kinds/core/amounts.h"

#include <algorithm>

#include "api/names.h"
#include "api/proto/quantity.pb.h"
#include "api/kinds/core/resources.h"

namespace kinds {

using api::Quantity;

namespace {

// Those that are counted.
constexpr std::string_view kWhole[] = {"configmaps",
                                       "persistentvolumeclaims",
                                       "pods",
                                       "replicationcontrollers",
                                       "resourcequotas",
                                       "secrets",
                                       "services",
                                       "services.loadbalancers",
                                       "services.nodeports"};
constexpr std::string_view kMeasured[] = {"cpu",
                                          "ephemeral-storage",
                                          "limits.cpu",
                                          "limits.ephemeral-storage",
                                          "limits.memory",
                                          "memory",
                                          "requests.cpu",
                                          "requests.ephemeral-storage",
                                          "requests.memory",
                                          "requests.storage"};

}  // namespace

std::string amount_text(const google::protobuf::Map<std::string, Amount>& amounts,
                        const std::string& name) {
    const auto it = amounts.find(name);
    return it == amounts.end() ? "" : it->second.string();
}

bool is_quota_resource(std::string_view name) {
    return std::ranges::count(kWhole, name) > 0 || std::ranges::count(kMeasured, name) > 0 ||
           name.starts_with("hugepages-") || name.starts_with("requests.hugepages-");
}

void check_resource_name(std::string_view name, const Place& at) {
    if (at.obeys(name, api::bad_qualified_name) && name.find('/') == name.npos &&
        !is_quota_resource(name) && name != "storage")
        at.invalid(name, "must be a standard resource type or fully qualified");
}

void check_quota_name(std::string_view name, const Place& at) {
    check_resource_name(name, at);
    if (name.find('/') == name.npos && !is_quota_resource(name))
        at.invalid(name, "must be a standard resource for quota");
}

void check_amount(std::string_view name, const Amount& amount, const Place& at) {
    const Quantity quantity = Quantity::from(amount);
    if (quantity.sign() < 0) at.invalid(amount.string(), "must be greater than or equal to 0");
    if ((std::ranges::count(kWhole, name) > 0 || is_extended_resource(name)) &&
        Quantity::of(quantity.value()) != quantity)
        at.invalid(amount.string(), "must be an integer");
}

void check_positive(const Amount& amount, const Place& at) {
    if (Quantity::from(amount).sign() <= 0)
        at.invalid(amount.string(), "must be greater than zero");
}

bool check_basic_amount(const Amount& amount, const Place& at) {
    const std::int64_t value = Quantity::from(amount).value();
    if (value < 0) at.invalid_number(value, "must be a valid resource quantity");
    return value >= 0;
}

}  // namespace kinds
