// What claims to devices ask for.

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "api/codec/json.h"
#include "api/names.h"
#include "api/proto/resource_v1.pb.h"
#include "api/release.h"
#include "api/kinds/devices.h"
#include "api/kinds/expressions.h"
#include "api/kinds/storage.h"
#include "base/split.h"

namespace kinds {

namespace {

std::string bad_identifier(std::string_view text) {
    const auto is_word = [](unsigned char c) { return std::isalnum(c) != 0 || c == '_'; };
    const bool is_right = !text.empty() && std::isdigit(static_cast<unsigned char>(text[0])) == 0 &&
                          std::all_of(text.begin(), text.end(), is_word);
    return is_right ? ""
                    : "a valid C identifier must start with alphabetic character or '_', followed "
                      "by a string of alphanumeric characters or '_' (e.g. 'my_name',  or "
                      "'MY_NAME',  or 'MyName', regex used for validation is "
                      "'[A-Za-z_][A-Za-z0-9_]*')";
}

void check_toleration(const devices::DeviceToleration& t, const Place& at) {
    if (!t.key().empty()) (at / "key").obeys(t.key(), api::bad_qualified_name);
    const Place value = at / "value";
    if (t.operator_() == "Exists") {
        if (!t.value().empty()) value.invalid(t.value(), "must be empty for operator `Exists`");
    } else if (t.operator_().empty() ||
               (at / "operator").is_one_of(t.operator_(), {"Equal", "Exists"})) {
        value.obeys(t.value(), api::bad_label_value);
    }
    if (!t.effect().empty())
        (at / "effect").is_one_of(t.effect(), {"NoExecute", "NoSchedule", "None"});
}

// An exact request, or one of several that would do. If a request has both, and is rejected for
// that, upstream does not report the selectors and counts of its alternatives.
template <class Request>
void check_wish(const Request& request, const Place& at, bool is_ambiguous = false) {
    (at / "deviceClassName").needs(request.deviceclassname(), api::bad_dns1123_subdomain);
    if (!is_ambiguous) check_selectors(request.selectors(), at / "selectors");
    const Place count = at / "count";
    if (request.allocationmode() == "All") {
        if (request.count() != 0)
            count.invalid_number(request.count(),
                                 "must not be specified when allocationMode is 'All'");
    } else if ((at / "allocationMode").is_one_of(request.allocationmode(), {"All", "ExactCount"})) {
        if (!is_ambiguous) count.is_positive(request.count());
    }
    for (int i = 0; i < request.tolerations_size(); ++i)
        check_toleration(request.tolerations(i), (at / "tolerations")[i]);
}

template <class List>
void check_unique_names(const List& list, const Place& at) {
    std::set<std::string_view> names;
    for (int i = 0; i < list.size(); ++i)
        if (!names.insert(list[i].name()).second) at[i].duplicate_json(api::to_json(list[i]));
}

void check_request(const devices::DeviceRequest& request, const Place& at) {
    constexpr int kMostChoices = 8;
    const auto& choices = request.firstavailable();
    const Place list = at / "firstAvailable";
    (at / "name").obeys(request.name(), api::bad_dns1123_label);
    if (list.has_at_most(choices, kMostChoices)) {
        for (int i = 0; i < choices.size(); ++i) {
            if (!request.has_exactly())
                (list[i] / "name").obeys(choices[i].name(), api::bad_dns1123_label);
            check_wish(choices[i], list[i], request.has_exactly());
        }
        check_unique_names(choices, list);
    }
    if (request.has_exactly()) check_wish(request.exactly(), at / "exactly");
    if (!request.has_exactly() && choices.empty())
        at.required("exactly one of `exactly` or `firstAvailable` is required");
    if (request.has_exactly() && !choices.empty())
        at.invalid_json("null",
                        "exactly one of `exactly` or `firstAvailable` is required, but multiple "
                        "fields are set");
}

void check_full_name(const std::string& name, const Place& at) {
    // Upstream accepts such a name, so stored claims and templates may have one.
    if (std::ranges::count(name, '/') > 1) return;
    if (name.starts_with('/')) return at.invalid("", "prefix must not be empty");
    if (name.ends_with('/')) return at.invalid("", "name must not be empty");
    check_attribute_name(name, at);
    if (name.find('/') == name.npos)
        at.invalid(name, "a fully qualified name must be a domain and a name separated by a slash");
}

void check_constraint(const devices::DeviceConstraint& constraint,
                      const std::set<std::string>& requests, const Place& at) {
    check_request_names(constraint.requests(), requests, at / "requests");
    if (constraint.has_matchattribute())
        check_full_name(constraint.matchattribute(), at / "matchAttribute");
    if (constraint.has_distinctattribute())
        check_full_name(constraint.distinctattribute(), at / "distinctAttribute");
    // Whatever the text says, both may be set: then matchAttribute counts.
    if (constraint.has_matchattribute() || constraint.has_distinctattribute()) return;
    if (!api::is_enabled("DRAConsumableCapacity"))
        (at / "matchAttribute").required();
    else
        at.required(
            "exactly one of \"matchAttribute\" or \"distinctAttribute\" is required, but multiple "
            "fields are set");
}

}  // namespace

std::set<std::string> requests_of(const devices::DeviceClaim& claim) {
    std::set<std::string> out;
    for (const auto& request : claim.requests()) {
        out.insert(request.name());
        for (const auto& choice : request.firstavailable())
            out.insert(request.name() + "/" + choice.name());
    }
    return out;
}

void check_request_name(const std::string& name, const std::set<std::string>& known,
                        const Place& at) {
    if (known.contains(name)) return;
    if (const auto parts = base::split(name, '/'); parts.size() <= 2)
        for (const auto& part : parts)
            at.obeys(part, api::bad_dns1123_label);
    at.invalid(name,
               "must be the name of a request in the claim or the name of a request and a "
               "subrequest separated by '/'");
}

void check_request_names(const Listed<std::string>& names, const std::set<std::string>& known,
                         const Place& at) {
    at.has_at_most(names, kMostDeviceEntries);
    std::set<std::string_view> seen;
    for (int i = 0; i < names.size(); ++i) {
        check_request_name(names[i], known, at[i]);
        if (!seen.insert(names[i]).second) at[i].duplicate(names[i]);
    }
}

void check_selectors(const Listed<devices::DeviceSelector>& selectors, const Place& at) {
    constexpr std::size_t kLongest = 10 * 1024;
    at.has_at_most(selectors, kMostDeviceEntries);
    for (int i = 0; i < selectors.size(); ++i) {
        const Place cel = at[i] / "cel";
        if (!selectors[i].has_cel())
            cel.required();
        else if (selectors[i].cel().expression().size() > kLongest)
            (cel / "expression").too_long(kLongest);
        else
            check_device_selector(selectors[i].cel().expression(), cel / "expression");
    }
}

void check_configuration(const devices::DeviceConfiguration& configuration, const Place& at) {
    const Place opaque = at / "opaque";
    if (!configuration.has_opaque()) return opaque.required();
    check_caseless_name(configuration.opaque().driver(), opaque / "driver");
    check_device_data(configuration.opaque().parameters(), opaque / "parameters");
}

void check_device_data(const api::runtime::RawExtension& data, const Place& at) {
    constexpr std::size_t kLongest = 10 * 1024;
    if (data.raw().empty())
        at.required();
    else if (data.raw().size() > kLongest)
        at.too_long(kLongest);
    else if (data.raw()[0] != '{')
        at.invalid("<value omitted>", "must be a valid JSON object");
}

void check_attribute_name(std::string_view name, const Place& at) {
    constexpr std::size_t kLongest = 32;
    if (std::ranges::count(name, '/') > 1) return;  // upstream does not check these
    const auto slash = name.find('/');
    const auto id = slash == name.npos ? name : name.substr(slash + 1);
    if (slash == 0)
        at.invalid(name, "the domain must not be empty");
    else if (slash != name.npos)
        check_driver_name(name.substr(0, slash), at);
    if (slash != name.npos && id.empty()) return at.invalid(name, "the name must not be empty");
    if (id.size() > kLongest) at.too_long(kLongest);
    at.obeys(id, bad_identifier);
}

void check_pool_name(const std::string& name, const Place& at, bool numbered) {
    constexpr std::size_t kLongest = 253;
    if (!at.needs(name)) return;
    if (name.size() > kLongest) at.too_long(kLongest);
    const auto parts = base::split(name, '/');
    for (std::size_t i = 0; i < parts.size(); ++i)
        at.obeys(parts[i], api::bad_dns1123_subdomain,
                 numbered ? fmt::format("segment {}: ", i) : "");
}

void check_device_claim(const devices::DeviceClaim& claim, const Place& at) {
    const auto requests = requests_of(claim);
    (at / "requests").has_at_most(claim.requests(), kMostDeviceEntries);
    for (int i = 0; i < claim.requests_size(); ++i)
        check_request(claim.requests(i), (at / "requests")[i]);
    check_unique_names(claim.requests(), at / "requests");
    (at / "constraints").has_at_most(claim.constraints(), kMostDeviceEntries);
    for (int i = 0; i < claim.constraints_size(); ++i)
        check_constraint(claim.constraints(i), requests, (at / "constraints")[i]);
    (at / "config").has_at_most(claim.config(), kMostDeviceEntries);
    for (int i = 0; i < claim.config_size(); ++i) {
        const Place one = (at / "config")[i];
        check_request_names(claim.config(i).requests(), requests, one / "requests");
        check_configuration(claim.config(i).deviceconfiguration(), one);
    }
}

}  // namespace kinds
