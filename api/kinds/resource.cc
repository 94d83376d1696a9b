// The group resource: classes of devices, and claims to them.

#include <re2/re2.h>

#include <algorithm>
#include <set>
#include <tuple>

#include "api/codec/json.h"
#include "api/names.h"
#include "api/proto/resource_v1.pb.h"
#include "api/util.h"
#include "api/kinds/addresses.h"
#include "api/kinds/cells.h"
#include "api/kinds/conditions.h"
#include "api/kinds/core/resources.h"
#include "api/kinds/devices.h"
#include "api/kinds/go_json.h"
#include "api/kinds/groups.h"
#include "api/kinds/shared.h"
#include "api/kinds/storage.h"

namespace kinds {

namespace {

using devices::DeviceClass;
using devices::DeviceTaintRule;
using devices::ResourceClaim;
using devices::ResourceClaimStatus;
using devices::ResourceClaimTemplate;

void check_new_claim(const ResourceClaim& claim, const Place& at) {
    check_device_claim(claim.spec().devices(), at / "spec" / "devices");
}
void check_template(const ResourceClaimTemplate& made, const Place& at) {
    check_device_claim(made.spec().spec().devices(), at / "spec" / "spec" / "devices");
}

void check_claim_update(const ResourceClaim& now, const ResourceClaim& old, const Place& at) {
    if (go_json(now.spec()) != go_json(old.spec())) (at / "spec").changed();
}
void check_template_update(const ResourceClaimTemplate& now, const ResourceClaimTemplate& old,
                           const Place& at) {
    if (go_json(now.spec()) != go_json(old.spec()))
        (at / "spec").invalid_json(go_json(now.spec()), "field is immutable");
}

using DeviceKey = std::tuple<std::string, std::string, std::string, std::string>;

// Of an allocation result or a device status.
DeviceKey device_key(const auto& device) {
    return {device.driver(), device.pool(), device.device(), device.shareid()};
}

std::set<DeviceKey> allocated_devices(const ResourceClaimStatus& status) {
    std::set<DeviceKey> out;
    for (const auto& result : status.allocation().devices().results())
        out.insert(device_key(result));
    return out;
}

void prepare_claim_update(ResourceClaim* now, const ResourceClaim& old,
                          std::string_view subresource) {
    if (subresource != "status") return;
    // A client that deallocates need not remove what the drivers have reported.
    const auto before = allocated_devices(old.status());
    const auto after = allocated_devices(now->status());
    for (int i = now->status().devices_size() - 1; i >= 0; --i)
        if (const auto key = device_key(now->status().devices(i));
            before.contains(key) && !after.contains(key))
            now->mutable_status()->mutable_devices()->DeleteSubrange(i, 1);
}

std::string bad_uuid(std::string_view text) {
    static const re2::RE2 kUuid("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}");
    const bool is_uuid = re2::RE2::FullMatch(std::string(text), kUuid);
    return is_uuid ? "" : "must be a lowercase UUID in 8-4-4-4-12 format";
}

void check_allocation(const ResourceClaim& claim, const Place& at) {
    constexpr int kMostConfigs = 64;
    const auto requests = requests_of(claim.spec().devices());
    const auto& given = claim.status().allocation().devices();
    const Place results = at / "results";
    const Place configs = at / "config";
    results.has_at_most(given.results(), kMostDeviceEntries);
    for (int i = 0; i < given.results_size(); ++i) {
        const auto& result = given.results(i);
        check_request_name(result.request(), requests, results[i] / "request");
        check_caseless_name(result.driver(), results[i] / "driver");
        check_pool_name(result.pool(), results[i] / "pool", true);
        if (result.has_shareid()) (results[i] / "shareID").obeys(result.shareid(), bad_uuid);
        check_binding(result.bindingconditions(), result.bindingfailureconditions(), results[i]);
        (results[i] / "device").obeys(result.device(), api::bad_dns1123_label);
    }
    configs.has_at_most(given.config(), kMostConfigs);
    for (int i = 0; i < given.config_size(); ++i) {
        const auto& config = given.config(i);
        (configs[i] / "source").needs_one_of(config.source(), {"FromClaim", "FromClass"});
        check_request_names(config.requests(), requests, configs[i] / "requests");
        check_configuration(config.deviceconfiguration(), configs[i]);
    }
}

void check_reserved(const ResourceClaim& now, const ResourceClaim& old, const Place& at) {
    constexpr int kMost = 256;
    const auto& users = now.status().reservedfor();
    std::set<std::string_view> seen;
    std::set<std::string_view> had;
    at.has_at_most(users, kMost);
    for (int i = 0; i < users.size(); ++i) {
        (at[i] / "resource").needs(users[i].resource());
        (at[i] / "name").needs(users[i].name());
        (at[i] / "uid").needs(users[i].uid());
        if (!seen.insert(users[i].uid()).second) at[i].duplicate_json(api::to_json(users[i]));
    }
    if (users.empty()) return;
    if (!now.status().has_allocation())
        return at.forbidden("may not be specified when `allocated` is not set");
    for (const auto& user : old.status().reservedfor())
        had.insert(user.uid());
    if (now.metadata().has_deletiontimestamp() &&
        !std::includes(had.begin(), had.end(), seen.begin(), seen.end()))
        at.forbidden(
            "new entries may not be added while `deallocationRequested` or `deletionTimestamp` are "
            "set");
}

// There are bits behind the prefix.
std::string bad_address_in_network(std::string_view text) {
    auto wrong = bad_cidr(text);
    if (wrong.starts_with("must be a valid CIDR"))
        return "must be a valid address in CIDR form, (e.g. 10.9.8.7/24 or 2001:db8::1/64)";
    return wrong.find("beyond the prefix") == wrong.npos ? wrong : std::string();
}

void check_network(const devices::NetworkDeviceData& data, const Place& at) {
    constexpr std::size_t kLongestName = 256;
    constexpr std::size_t kLongestAddress = 128;
    constexpr int kMostIps = 16;
    if (data.interfacename().size() > kLongestName) (at / "interfaceName").too_long(kLongestName);
    if (data.hardwareaddress().size() > kLongestAddress)
        (at / "hardwareAddress").too_long(kLongestAddress);
    (at / "ips").has_at_most(data.ips(), kMostIps);
    std::set<std::string_view> seen;
    for (int i = 0; i < data.ips_size(); ++i) {
        const Place one = (at / "ips")[i];
        one.obeys(data.ips(i), bad_address_in_network);
        if (!seen.insert(data.ips(i)).second) one.duplicate(data.ips(i));
    }
}

// What drivers say of devices that the claim has.
void check_statuses(const ResourceClaimStatus& status, const Place& at) {
    constexpr int kMostConditions = 8;
    const auto given = allocated_devices(status);
    std::set<DeviceKey> seen;
    for (int i = 0; i < status.devices_size(); ++i) {
        const auto& device = status.devices(i);
        check_driver_name(device.driver(), at[i] / "driver");
        check_pool_name(device.pool(), at[i] / "pool");
        (at[i] / "device").obeys(device.device(), api::bad_dns1123_label);
        if (device.has_shareid()) (at[i] / "shareID").obeys(device.shareid(), bad_uuid);
        if (!seen.insert(device_key(device)).second) at[i].duplicate_json(api::to_json(device));
        if (!given.contains(device_key(device)))
            at[i].invalid_json(api::json_text(boost::json::object{{"Driver", device.driver()},
                                                                  {"Pool", device.pool()},
                                                                  {"Device", device.device()},
                                                                  {"ShareID", device.shareid()}}),
                               "must be an allocated device in the claim");
        (at[i] / "conditions").has_at_most(device.conditions(), kMostConditions);
        check_conditions(device.conditions(), at[i] / "conditions");
        if (device.has_data()) check_device_data(device.data(), at[i] / "data");
        if (device.has_networkdata()) check_network(device.networkdata(), at[i] / "networkData");
    }
}

void check_claim_status(const ResourceClaim& now, const ResourceClaim& old, const Place& root) {
    const Place at = root / "status";
    const Place allocation = at / "allocation";
    const bool had = old.status().has_allocation();
    if (now.status().has_allocation() && !had) check_allocation(now, allocation / "devices");
    if (now.status().allocation().has_nodeselector() && !had)
        check_node_selector(now.status().allocation().nodeselector(), allocation / "nodeSelector");
    check_reserved(now, old, at / "reservedFor");
    if (now.status().has_allocation() && had &&
        !api::equivalent(now.status().allocation(), old.status().allocation()))
        allocation.invalid_json("null", "field cannot be modified once set");
    check_statuses(now.status(), at / "devices");
}

void check_extended_name(const std::string& name, const Place& at) {
    if (name.find('/') == name.npos)
        at.invalid(name, "a name must be a domain-prefixed path, such as 'example.com/my-prop'");
    else if (is_native_resource(name))
        at.invalid(name, "must not have \"kubernetes.io/\" domain");
    if (name.starts_with("requests.")) at.invalid(name, "must not have \"requests.\" prefix");
    // As a quota names it.
    at.obeys(name, [](std::string_view text) {
        return api::bad_qualified_name("requests." + std::string(text));
    });
}

void check_class(const DeviceClass& one, const Place& root) {
    const auto& spec = one.spec();
    const Place at = root / "spec";
    const Place configs = at / "config";
    check_selectors(spec.selectors(), at / "selectors");
    configs.has_at_most(spec.config(), kMostDeviceEntries);
    for (int i = 0; i < spec.config_size(); ++i)
        check_configuration(spec.config(i).deviceconfiguration(), configs[i]);
    if (spec.has_extendedresourcename())
        check_extended_name(spec.extendedresourcename(), at / "extendedResourceName");
}

void check_rule(const DeviceTaintRule& rule, const Place& root) {
    const auto& selector = rule.spec().deviceselector();
    const Place at = root / "spec" / "deviceSelector";
    if (selector.has_driver()) check_driver_name(selector.driver(), at / "driver");
    if (selector.has_pool()) check_pool_name(selector.pool(), at / "pool");
    if (selector.has_device()) (at / "device").obeys(selector.device(), api::bad_dns1123_label);
    check_device_taint(rule.spec().taint(), root / "spec" / "taint");
}

void check_rule_status(const DeviceTaintRule& now, const DeviceTaintRule& /*old*/,
                       const Place& at) {
    check_conditions(now.status().conditions(), at / "status" / "conditions");
}

Cells rule_cells(const DeviceTaintRule& rule, const CellContext& c) {
    const auto& taint = rule.spec().taint();
    return {rule.metadata().name(),   taint.key(),    taint.value(), taint.effect(),
            c.age(taint.timeadded()), age_of(rule, c)};
}

Cells claim_cells(const ResourceClaim& claim, const CellContext& c) {
    std::vector<std::string> states;
    if (api::is_deleting(claim)) states.emplace_back("deleted");
    if (claim.status().has_allocation()) {
        states.emplace_back("allocated");
        if (!claim.status().reservedfor().empty()) states.emplace_back("reserved");
    } else if (states.empty()) {
        states.emplace_back("pending");
    }
    return {claim.metadata().name(), joined(states), age_of(claim, c)};
}

template <class Request>
void complete_request(Request* r) {
    if (r->allocationmode().empty()) r->set_allocationmode("ExactCount");
    if (r->allocationmode() == "ExactCount" && r->count() == 0) r->set_count(1);
}

}  // namespace

Rows resource_kinds() {
    return {{"resourceclaims",
             {.facts = {.returns_deleted = true},
              .prepare_update = typed<prepare_claim_update>,
              .check_new = typed<check_new_claim>,
              .check_update = typed<check_claim_update>,
              .check_status = typed<check_claim_status>,
              .defaults = {.constants = {{"resource.v1.DeviceToleration", "operator", "Equal"}},
                           .completions = {{"resource.v1.ExactDeviceRequest",
                                            typed<complete_request<devices::ExactDeviceRequest>>},
                                           {"resource.v1.DeviceSubRequest",
                                            typed<complete_request<devices::DeviceSubRequest>>}}},
              .cells = typed<claim_cells>}},
            {"resourceclaimtemplates",
             {.facts = {.returns_deleted = true},
              .check = typed<check_template>,
              .check_update = typed<check_template_update>,
              .cells = typed<named_cells<ResourceClaimTemplate>>}},
            {"deviceclasses",
             {.facts = {.generation = true, .returns_deleted = true},
              .check = typed<check_class>,
              .cells = typed<named_cells<DeviceClass>>}},
            {"devicetaintrules",
             {.facts = {.generation = true, .unconditional_update = false},
              .check = typed<check_rule>,
              .check_status = typed<check_rule_status>,
              .cells = typed<rule_cells>}},
            {"resourceslices", resource_slice_rules()}};
}

}  // namespace kinds
