#include "api/lease_term.h"

#include "base/ascii.h"

namespace api {

std::string LeaseTerm::to_string() const {
    return namespace_name + "/" + name + "/" + std::to_string(transitions) + "/" + holder;
}

std::optional<LeaseTerm> LeaseTerm::parse(std::string_view text) {
    LeaseTerm out;
    const auto take = [&text](std::string* part) {
        const auto slash = text.find('/');
        if (slash == text.npos || slash == 0) return false;
        *part = text.substr(0, slash);
        text.remove_prefix(slash + 1);
        return true;
    };
    std::string number;
    if (!take(&out.namespace_name) || !take(&out.name) || !take(&number) || text.empty())
        return std::nullopt;
    const auto transitions = base::parse_number<std::int32_t>(number);
    if (!transitions) return std::nullopt;
    out.transitions = *transitions;
    out.holder = text;
    return out;
}

}  // namespace api
