// What drivers say of the devices that they have.

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "api/names.h"
#include "api/proto/core_v1_reference.pb.h"
#include "api/proto/resource_v1.pb.h"
#include "api/quantity.h"
#include "kinds/cells.h"
#include "kinds/devices.h"
#include "kinds/go_json.h"
#include "kinds/shared.h"
#include "kinds/storage.h"

namespace kinds {

namespace {

using devices::Device;
using devices::DeviceAttribute;
using devices::ResourceSlice;
using devices::ResourceSliceSpec;

// Parts between dots, of letters, digits and '-'; numbers among them without zeros in front.
bool are_identifiers(std::string_view text, bool may_have_zeros) {
    for (std::size_t at = 0; at <= text.size();) {
        const auto end = std::min(text.find('.', at), text.size());
        const auto part = text.substr(at, end - at);
        at = end + 1;
        const auto fits = [](unsigned char c) { return std::isalnum(c) != 0 || c == '-'; };
        if (part.empty() || !std::all_of(part.begin(), part.end(), fits)) return false;
        const bool is_number = part.find_first_not_of("0123456789") == part.npos;
        if (is_number && !may_have_zeros && part.size() > 1 && part[0] == '0') return false;
    }
    return true;
}

std::string bad_version(std::string_view text) {
    const char* wrong = "must be a string compatible with semver.org spec 2.0.0";
    if (const auto plus = text.find('+'); plus != text.npos) {
        if (!are_identifiers(text.substr(plus + 1), true)) return wrong;
        text = text.substr(0, plus);
    }
    if (const auto dash = text.find('-'); dash != text.npos) {
        if (!are_identifiers(text.substr(dash + 1), false)) return wrong;
        text = text.substr(0, dash);
    }
    const bool is_right = text.find_first_not_of("0123456789.") == text.npos &&
                          std::count(text.begin(), text.end(), '.') == 2 &&
                          are_identifiers(text, false);
    return is_right ? "" : wrong;
}

void check_attribute(const DeviceAttribute& a, const Place& at) {
    constexpr std::size_t kLongest = 64;
    std::vector<const google::protobuf::FieldDescriptor*> set;
    a.GetReflection()->ListFields(a, &set);
    std::vector<std::string> names;
    for (const auto* field : set)
        names.push_back(field->name());
    const std::string one =
        "one of: `int`, `bool`, `string`, `version`, `ints`, `bools`, `strings`, `versions`";
    if (names.empty()) return at.invalid("", "must specify " + one);
    if (names.size() > 1)
        return at.invalid(fmt::format("{{{}}}", fmt::join(names, ", ")),
                          "must specify exactly " + one);
    if (a.string().size() > kLongest) (at / "string").too_long(kLongest);
    if (a.version().size() > kLongest) (at / "version").too_long(kLongest);
    if (a.has_version()) (at / "version").obeys(a.version(), bad_version);
}

void check_taints(const Device& device, const Place& at) {
    constexpr int kMost = 16;
    at.has_at_most(device.taints(), kMost);
    for (int i = 0; i < device.taints_size(); ++i)
        check_device_taint(device.taints(i), at[i]);
}

// Where devices can be used, of a slice or of one device. Answers what is said of it.
template <class T>
std::vector<std::string> check_nodes(const T& from, const Place& at) {
    std::vector<std::string> said;
    if (from.has_nodename() && from.nodename().empty()) {
        (at / "nodeName").invalid("", "must be either unset or set to a non-empty string");
    } else if (from.has_nodename()) {
        said.emplace_back("`nodeName`");
        (at / "nodeName").obeys(from.nodename(), api::bad_dns1123_subdomain);
    }
    if (from.has_nodeselector()) {
        said.emplace_back("`nodeSelector`");
        const Place selector = at / "nodeSelector";
        check_node_selector(from.nodeselector(), selector);
        const auto& terms = from.nodeselector().nodeselectorterms();
        std::string all;
        for (const auto& term : terms)
            all += (all.empty() ? "" : ",") + go_json(term);
        if (terms.size() != 1)
            (selector / "nodeSelectorTerms")
                .invalid_json("[" + all + "]", "must have exactly one node selector term");
    }
    if (from.has_allnodes() && !from.allnodes())
        (at / "allNodes").invalid_json("false", "must be either unset or set to true");
    else if (from.has_allnodes())
        said.emplace_back("`allNodes`");
    return said;
}

void check_device_nodes(const Device& device, bool is_asked, const Place& at) {
    const auto said = is_asked ? check_nodes(device, at) : std::vector<std::string>();
    const char* one =
        "exactly one of `nodeName`, `nodeSelector`, or `allNodes` is required when "
        "`perDeviceNodeSelection` is set to true in the ResourceSlice spec";
    if (!is_asked && (device.has_nodename() || device.has_nodeselector() || device.has_allnodes()))
        at.invalid_json("null",
                        "`nodeName`, `nodeSelector` and `allNodes` can only be set if "
                        "`perDeviceNodeSelection` is set to true in the ResourceSlice spec");
    else if (is_asked && said.empty())
        at.required(one);
    else if (is_asked && said.size() > 1)
        at.invalid(fmt::format("{{{}}}", fmt::join(said, ", ")), one);
}

// Counters that devices share, or that one of them takes from.
template <class List, class Name>
void check_counters(const List& sets, int most, const char* name_field, Name name,
                    const Place& at) {
    std::set<std::string> names;
    if (!at.has_at_most(sets, most)) return;
    for (int i = 0; i < sets.size(); ++i) {
        const Place counters = at[i] / "counters";
        (at[i] / name_field).needs(name(sets[i]), api::bad_dns1123_label);
        if (sets[i].counters().empty()) counters.required();
        for (const auto counter : names_of(sets[i].counters()))
            counters.obeys(counter, api::bad_dns1123_label);
        if (sets[i].counters().size() > std::size_t{kMostDeviceEntries})
            counters.too_many(sets[i].counters().size(), kMostDeviceEntries);
        if (!names.insert(name(sets[i])).second) at[i].duplicate_json(api::to_json(sets[i]));
    }
}

bool allows(const devices::CapacityRequestPolicy& policy, const api::Quantity& amount) {
    const auto is = [&](const auto& one) { return api::Quantity::from(one) == amount; };
    if (!policy.has_validrange()) return std::ranges::any_of(policy.validvalues(), is);
    const auto& range = policy.validrange();
    return amount >= api::Quantity::from(range.min()) &&
           (!range.has_max() || amount <= api::Quantity::from(range.max()));
}

void check_step(const api::Quantity& amount, const devices::CapacityRequestPolicyRange& range,
                const Place& at) {
    const auto least = api::Quantity::from(range.min());
    const auto step = api::Quantity::from(range.step());
    if (step.value() > 0 && (amount - least).value() % step.value() != 0)
        at.invalid(amount.to_string(),
                   fmt::format("value is not a multiple of a given step ({}) from ({})",
                               step.to_string(), least.to_string()));
}

// How much of a capacity one claim may ask for.
void check_request_policy(const devices::CapacityRequestPolicy& policy, bool is_shared,
                          const Place& at) {
    if (!is_shared) return at.forbidden("allowMultipleAllocations must be true");
    const bool has_values = !policy.validvalues().empty();
    if (has_values && policy.has_validrange())
        return at.forbidden(
            "exactly one policy can be specified, cannot specify \"validValues\" and "
            "\"validRange\" at the same time");
    if (!has_values && !policy.has_validrange()) return;
    const Place first = at / "default";
    if (!policy.has_default_())
        first.required(has_values ? "required when validValues is defined"
                                  : "required when validRange is defined");
    else if (!allows(policy, api::Quantity::from(policy.default_())))
        first.invalid(policy.default_().string(),
                      "default value is not valid according to the requestPolicy");
    else
        check_step(api::Quantity::from(policy.default_()), policy.validrange(),
                   at / "validRange" / "step");
}

void check_device(const Device& device, const ResourceSliceSpec& spec, const Place& at) {
    constexpr int kMostTaken = 2;
    const auto count = device.attributes().size() + device.capacity().size();
    (at / "name").obeys(device.name(), api::bad_dns1123_label);
    if (count > std::size_t{kMostDeviceEntries})
        at.invalid_number(static_cast<std::int64_t>(count),
                          "the total number of attributes and capacities must not exceed 32");
    for (const auto& [name, value] : device.attributes()) {
        check_attribute_name(name, at / "attributes");
        check_attribute(value, (at / "attributes").key(name));
    }
    for (const auto name : names_of(device.capacity())) {
        check_attribute_name(name, at / "capacity");
        const auto& capacity = device.capacity().at(std::string(name));
        if (capacity.has_requestpolicy())
            check_request_policy(capacity.requestpolicy(), device.allowmultipleallocations(),
                                 (at / "capacity").key(name) / "requestPolicy");
    }
    check_taints(device, at / "taints");
    check_binding(device.bindingconditions(), device.bindingfailureconditions(), at);
    check_device_nodes(device, spec.perdevicenodeselection(), at);
    check_counters(
        device.consumescounters(), kMostTaken, "counterSet",
        [](const auto& set) { return set.counterset(); }, at / "consumesCounters");
}

void check_all_nodes(const ResourceSliceSpec& spec, const Place& at) {
    auto said = check_nodes(spec, at);
    if (spec.has_perdevicenodeselection() && !spec.perdevicenodeselection())
        (at / "perDeviceNodeSelection")
            .invalid_json("false", "must be either unset or set to true");
    else if (spec.has_perdevicenodeselection())
        said.emplace_back("`perDeviceNodeSelection`");
    const std::string one =
        "exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is "
        "required";
    if (said.empty()) at.required(one);
    if (said.size() > 1)
        at.invalid(fmt::format("{{{}}}", fmt::join(said, ", ")),
                   one + ", but multiple fields are set");
}

void check_slice(const ResourceSlice& slice, const Place& root) {
    constexpr int kMostDevices = 128;
    constexpr int kMostSets = 8;
    const auto& spec = slice.spec();
    const Place at = root / "spec";
    const Place pool = at / "pool";
    check_driver_name(spec.driver(), at / "driver");
    check_pool_name(spec.pool().name(), pool / "name");
    (pool / "resourceSliceCount").is_positive(spec.pool().resourceslicecount());
    if (spec.pool().generation() < 0)
        (pool / "generation")
            .invalid_number(spec.pool().generation(), "must be greater than or equal to zero");
    check_all_nodes(spec, at);
    if (!spec.sharedcounters().empty() && !spec.devices().empty())
        at.invalid("", "only one of `sharedCounters` or `devices` is allowed");
    const bool are_rich = std::ranges::any_of(spec.devices(), [](const Device& device) {
        return !device.taints().empty() || !device.consumescounters().empty();
    });
    const Place list = at / "devices";
    list.has_at_most(spec.devices(), are_rich ? kMostDevices / 2 : kMostDevices);
    std::set<std::string_view> names;
    for (int i = 0; i < spec.devices_size(); ++i) {
        check_device(spec.devices(i), spec, list[i]);
        if (!names.insert(spec.devices(i).name()).second) list[i].duplicate(spec.devices(i).name());
    }
    check_counters(
        spec.sharedcounters(), kMostSets, "name", [](const auto& set) { return set.name(); },
        at / "sharedCounters");
}

void check_slice_update(const ResourceSlice& now, const ResourceSlice& old, const Place& root) {
    const auto& spec = now.spec();
    const auto& had = old.spec();
    const Place at = root / "spec";
    const auto stands = [](const std::string& a, const std::string& b, const Place& place) {
        if (a != b) place.invalid(a, "field is immutable");
    };
    stands(spec.pool().name(), had.pool().name(), at / "pool" / "name");
    stands(spec.driver(), had.driver(), at / "driver");
    stands(spec.nodename(), had.nodename(), at / "nodeName");
}

Cells slice_cells(const devices::ResourceSlice& object, const CellContext& c) {
    const auto& spec = object.spec();
    return {object.metadata().name(), or_else(spec.nodename(), "<unset>"), spec.driver(),
            spec.pool().name(), age_of(object, c)};
}

}  // namespace

void check_device_taint(const devices::DeviceTaint& taint, const Place& at) {
    (at / "key").obeys(taint.key(), api::bad_qualified_name);
    (at / "value").obeys(taint.value(), api::bad_label_value);
    (at / "effect").needs_one_of(taint.effect(), {"NoExecute", "NoSchedule", "None"});
}

void check_binding(const Listed<std::string>& conditions, const Listed<std::string>& failures,
                   const Place& at) {
    constexpr int kMost = 4;
    if (conditions.empty() && failures.empty()) return;
    const auto check = [&at](const Listed<std::string>& all, const char* field, const char* other) {
        const Place list = at / field;
        if (all.empty())
            list.invalid_json("null", fmt::format("{} are required to use {}", field, other));
        if (!list.has_at_most(all, kMost)) return;
        for (int i = 0; i < all.size(); ++i) {
            list[i].obeys(all[i], api::bad_qualified_name);
            if (std::count(all.begin(), all.begin() + i, all[i]) > 0) list[i].duplicate(all[i]);
        }
    };
    check(conditions, "bindingConditions", "bindingFailureConditions");
    check(failures, "bindingFailureConditions", "bindingConditions");
}

BuiltIn resource_slice_rules() {
    return {.facts = {.generation = true, .counts_dropped_fields = true, .returns_deleted = true},
            .check = typed<check_slice>,
            .check_update = typed<check_slice_update>,
            .cells = typed<slice_cells>};
}

}  // namespace kinds
