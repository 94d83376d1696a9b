// What drivers say of the devices that they have.

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "api/names.h"
#include "api/proto/core_v1_reference.pb.h"
#include "api/proto/resource_v1.pb.h"
#include "api/quantity.h"
#include "api/kinds/cells.h"
#include "api/kinds/devices.h"
#include "api/kinds/go_json.h"
#include "api/kinds/shared.h"
#include "api/kinds/storage.h"

namespace kinds {

namespace {

using api::Quantity;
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
        names.emplace_back(field->name());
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
    constexpr bool kIsDevice = std::is_same_v<T, Device>;
    std::vector<std::string> said;
    if (from.has_nodename() && from.nodename().empty()) {
        (at / "nodeName")
            .invalid("", kIsDevice ? "must not be empty"
                                   : "must be either unset or set to a non-empty string");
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
        // Upstream accepts more terms on a device, but then fails to allocate it.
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

// `what`: such as "min is larger than max".
void check_bound(bool is_broken, const Quantity& amount, std::string_view what,
                 const Quantity& bound, const Place& at) {
    if (is_broken) at.invalid(amount.to_string(), fmt::format("{}: {}", what, bound.to_string()));
}

void check_valid_values(const devices::CapacityRequestPolicy& policy, const Quantity& capacity,
                        const Place& at) {
    constexpr int kMost = 10;
    const auto& values = policy.validvalues();
    const int count = at.has_at_most(values, kMost) ? values.size() : 0;
    std::set<Quantity> seen;
    for (int i = 0; i < count; ++i) {
        const auto value = Quantity::from(values[i]);
        if (i > 0 && value < Quantity::from(values[i - 1]))
            at[i].invalid(value.to_string(), "values must be sorted in ascending order");
        check_bound(value > capacity, value, "option is larger than capacity value", capacity,
                    at[i]);
        if (!seen.insert(value).second) at[i].duplicate(std::to_string(value.value()));
    }
    if (!seen.contains(Quantity::from(policy.default_())))
        at.invalid(policy.default_().string(),
                   "default value is not valid according to the requestPolicy");
}

void check_steps(const devices::CapacityRequestPolicy& policy, const Quantity& capacity,
                 const Place& at) {
    const auto& range = policy.validrange();
    const auto min = Quantity::from(range.min());
    const auto step = Quantity::from(range.step());
    if (step.sign() <= 0)
        return (at / "step").invalid(step.to_string(), "must be greater than zero");
    check_bound(min + step > capacity, step,
                fmt::format("one step {} is larger than capacity value", (min + step).to_string()),
                capacity, at / "step");
    if (min.sign() < 0)
        return (at / "min").invalid(min.to_string(), "must be greater than or equal to 0");
    const auto check = [&](const Quantity& amount) {
        // Upstream counts whole units, or thousandths with DRAFractionalCapacityRange.
        if (amount.sign() < 0 || (amount.value() - min.value()) % step.value() == 0 ||
            (amount.milli_value() < INT64_MAX &&
             (amount - min).milli_value() % step.milli_value() == 0))
            return;
        (at / "step")
            .invalid(amount.to_string(),
                     fmt::format("value is not a multiple of a given step ({}) from ({})",
                                 step.to_string(), min.to_string()));
    };
    check(Quantity::from(policy.default_()));
    if (range.has_max()) check(Quantity::from(range.max()));
}

void check_valid_range(const devices::CapacityRequestPolicy& policy, const Quantity& capacity,
                       const Place& at) {
    const auto& range = policy.validrange();
    if (!range.has_min()) return (at / "min").required("required when validRange is defined");
    const auto preset = Quantity::from(policy.default_());
    const auto min = Quantity::from(range.min());
    check_bound(min > capacity, min, "min is larger than capacity value", capacity, at / "min");
    check_bound(preset < min, preset, "default is less than min", min, at / "default");
    if (range.has_max()) {
        const auto max = Quantity::from(range.max());
        check_bound(min > max, min, "min is larger than max", max, at / "max");
        check_bound(max > capacity, max, "max is larger than capacity value", capacity, at / "max");
        check_bound(preset > max, preset, "default is more than max", max, at / "default");
    }
    if (range.has_step()) check_steps(policy, capacity, at);
}

// How much of a capacity one claim may ask for.
void check_request_policy(const devices::DeviceCapacity& capacity, bool is_shared,
                          const Place& at) {
    const auto& policy = capacity.requestpolicy();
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
    else if (has_values)
        check_valid_values(policy, Quantity::from(capacity.value()), at / "validValues");
    else
        check_valid_range(policy, Quantity::from(capacity.value()), at / "validRange");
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
            check_request_policy(capacity, device.allowmultipleallocations(),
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

Warnings resource_slice_warnings(const ResourceSlice& slice, const ResourceSlice* /*old*/) {
    const std::string& driver = slice.spec().driver();
    if (std::ranges::none_of(driver, [](unsigned char c) { return std::isupper(c) != 0; }))
        return {};
    return {fmt::format(
        "spec.driver: driver names should be lowercase; \"{}\" contains uppercase characters",
        driver)};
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
    for (int i = 0; i < std::min(failures.size(), kMost); ++i)
        if (std::ranges::count(conditions, failures[i]) > 0)
            (at / "bindingFailureConditions")[i].invalid(
                failures[i], "bindingFailureConditions must not overlap with bindingConditions");
}

BuiltIn resource_slice_rules() {
    return {.facts = {.generation = true, .counts_dropped_fields = true, .returns_deleted = true},
            .check = typed<check_slice>,
            .check_update = typed<check_slice_update>,
            .warnings = typed<resource_slice_warnings>,
            .cells = typed<slice_cells>};
}

}  // namespace kinds
