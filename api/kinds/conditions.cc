#include "api/kinds/conditions.h"

#include <cctype>
#include <set>

#include "api/names.h"
#include "api/proto/meta_v1.pb.h"

namespace kinds {

namespace {

std::string bad_reason(std::string_view text) {
    const auto is_word = [](char c) {
        return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '_';
    };
    bool is_right = std::isalpha(static_cast<unsigned char>(text[0])) != 0 && is_word(text.back());
    for (const char c : text)
        is_right = is_right && (is_word(c) || c == ',' || c == ':');
    return is_right ? ""
                    : "a condition reason must start with alphabetic character, optionally "
                      "followed by a string of alphanumeric characters or '_,:', and must end "
                      "with an alphanumeric character or '_' (e.g. 'my_name',  or 'MY_NAME',  or "
                      "'MyName',  or 'ReasonA,ReasonB',  or 'ReasonA:ReasonB', regex used for "
                      "validation is '[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?')";
}

void check_condition(const api::meta::Condition& c, const Place& at) {
    constexpr std::size_t kMostReason = 1024;
    constexpr std::size_t kMostMessage = 32 * 1024;
    if (c.type().empty())
        (at / "type").required("is required");
    else
        (at / "type").obeys(c.type(), api::bad_qualified_name);
    (at / "status").needs_one_of(c.status(), {"False", "True", "Unknown"});
    if (c.observedgeneration() < 0)
        (at / "observedGeneration")
            .invalid_number(c.observedgeneration(), "must be greater than or equal to zero");
    if (!c.has_lasttransitiontime()) (at / "lastTransitionTime").required();
    if ((at / "reason").needs(c.reason(), bad_reason) && c.reason().size() > kMostReason)
        (at / "reason").too_long(kMostReason);
    if (c.message().size() > kMostMessage) (at / "message").too_long(kMostMessage);
}

}  // namespace

void check_conditions(const google::protobuf::RepeatedPtrField<api::meta::Condition>& conditions,
                      const Place& at) {
    std::set<std::string_view> types;
    for (int i = 0; i < conditions.size(); ++i) {
        if (!types.insert(conditions[i].type()).second) at[i].duplicate(conditions[i].type());
        check_condition(conditions[i], at[i]);
    }
}

}  // namespace kinds
