#include "api/kinds/shared.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/names.h"
#include "api/proto/core_v1_reference.pb.h"
#include "api/proto/intstr.pb.h"
#include "api/proto/meta_v1.pb.h"
#include "api/quantity.h"
#include "api/kinds/addresses.h"

namespace kinds {

namespace {

// What follows an operator, where there are values.
template <class Requirement>
void check_values(const Requirement& r, const Place& at, bool compares) {
    const bool wants = r.operator_() == "In" || r.operator_() == "NotIn";
    const bool wants_none = r.operator_() == "Exists" || r.operator_() == "DoesNotExist";
    if (wants && r.values().empty())
        (at / "values").required("must be specified when `operator` is 'In' or 'NotIn'");
    else if (wants_none && !r.values().empty())
        (at / "values")
            .forbidden("may not be specified when `operator` is 'Exists' or 'DoesNotExist'");
    else if (compares && (r.operator_() == "Gt" || r.operator_() == "Lt")) {
        if (r.values_size() != 1)
            (at / "values")
                .required("must be specified single value when `operator` is 'Lt' or 'Gt'");
    } else if (!wants && !wants_none) {
        (at / "operator").invalid(r.operator_(), "not a valid selector operator");
    }
}

void check_field_requirement(const api::core::NodeSelectorRequirement& r, const Place& at) {
    if (r.operator_() != "In" && r.operator_() != "NotIn")
        (at / "operator").invalid(r.operator_(), "not a valid selector operator");
    else if (r.values_size() != 1)
        (at / "values")
            .required(
                "must be only one value when `operator` is 'In' or 'NotIn' for node field "
                "selector");
    if (r.key() != "metadata.name") {
        (at / "key").invalid(r.key(), "not a valid field selector key");
        return;
    }
    for (int i = 0; i < r.values_size(); ++i)
        (at / "values")[i].obeys(r.values(i), api::bad_dns1123_subdomain);
}

}  // namespace

void check_labels(const api::Labels& labels, const Place& at) {
    for (const auto& [key, value] : labels) {
        at.obeys(key, api::bad_qualified_name);
        at.obeys(value, api::bad_label_value);
    }
}

void check_selector(const api::meta::LabelSelector& selector, const Place& at) {
    check_labels(selector.matchlabels(), at / "matchLabels");
    for (int i = 0; i < selector.matchexpressions_size(); ++i) {
        const auto& r = selector.matchexpressions(i);
        const Place one = (at / "matchExpressions")[i];
        check_values(r, one, false);
        (one / "key").obeys(r.key(), api::bad_qualified_name);
        for (int k = 0; k < r.values_size(); ++k)
            (one / "values")[k].obeys(r.values(k), api::bad_label_value);
    }
}

void check_node_selector_term(const api::core::NodeSelectorTerm& term, const Place& at,
                              bool preferred) {
    for (int i = 0; i < term.matchexpressions_size(); ++i) {
        const auto& r = term.matchexpressions(i);
        const Place one = (at / "matchExpressions")[i];
        check_values(r, one, true);
        (one / "key").obeys(r.key(), api::bad_qualified_name);
        for (int k = 0; k < r.values_size() && !preferred; ++k)
            (one / "values")[k].obeys(r.values(k), api::bad_label_value);
    }
    for (int i = 0; i < term.matchfields_size(); ++i)
        check_field_requirement(term.matchfields(i), (at / "matchFields")[i]);
}

void check_node_selector(const api::core::NodeSelector& selector, const Place& at) {
    if (selector.nodeselectorterms().empty())
        (at / "nodeSelectorTerms").required("must have at least one node selector term");
    for (int i = 0; i < selector.nodeselectorterms_size(); ++i)
        check_node_selector_term(selector.nodeselectorterms(i), (at / "nodeSelectorTerms")[i],
                                 false);
}

bool check_share(const api::IntOrString& value, const Place& at) {
    if (value.type() == 0) return at.is_not_negative(value.intval());
    const std::string& text = value.strval();
    const bool is_percent = text.size() > 1 && text.back() == '%' &&
                            text.find_first_not_of("0123456789") == text.size() - 1;
    if (!is_percent)
        at.invalid(text,
                   "a valid percent string must be a numeric string followed by an ending '%' "
                   "(e.g. '1%',  or '93%', regex used for validation is '[0-9]+%')");
    return is_percent;
}

bool check_part(const api::IntOrString& value, const Place& at) {
    if (!check_share(value, at)) return false;
    if (value.type() == 0 || api::scaled_value(value, 100, true).value_or(101) <= 100) return true;
    at.invalid(value.strval(), "must not be greater than 100%");
    return false;
}

bool is_none(const api::IntOrString& value) {
    return api::scaled_value(value, 100, true).value_or(0) == 0;
}

std::string shown(const google::protobuf::RepeatedPtrField<std::string>& list) {
    return fmt::format("[\"{}\"]", fmt::join(list, "\",\""));
}

std::string shown(const api::IntOrString& value) {
    const std::string text = api::to_string(value);
    return value.type() == 1 ? '"' + text + '"' : text;
}

void check_port(const api::IntOrString& port, const Place& at) {
    if (port.type() == 0)
        at.is_port(port.intval());
    else
        at.obeys(port.strval(), api::bad_port_name);
}

bool OnlyOne::takes(bool is_set, const char* field) {
    if (!is_set) return false;
    if (++count_ == 1) return true;
    (at_ / field).forbidden(refusal_);
    return false;
}

void check_mode(std::int64_t mode, const Place& at) {
    if (mode < 0 || mode > 0777)
        at.invalid_number(mode, "must be a number between 0 and 0777 (octal), both inclusive");
}

std::string bad_back_steps(std::string_view path) {
    for (std::size_t at = 0; at <= path.size();) {
        const auto end = std::min(path.find('/', at), path.size());
        if (path.substr(at, end - at) == "..") return "must not contain '..'";
        at = end + 1;
    }
    return {};
}

std::string bad_local_path(std::string_view path) {
    if (path.starts_with('/')) return "must be a relative path";
    return bad_back_steps(path);
}

std::string bad_free_path(std::string_view path) {
    if (auto wrong = bad_local_path(path); !wrong.empty()) return wrong;
    return path.starts_with("..") ? "must not start with '..'" : std::string();
}

std::string bad_ip(std::string_view text) {
    const auto ip = read_ip(text);
    if (!ip) return "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)";
    if (ip->has_zeros) return "must not have leading 0s";
    return ip->is_mapped ? "must not be an IPv4-mapped IPv6 address" : std::string();
}

void check_counts(Counts counts, const Place& at) {
    for (const auto& [field, value] : counts)
        (at / field).is_not_negative(value);
}

}  // namespace kinds
