#include "api/schema/cel/functions.h"

#include <unordered_map>

#include "base/check.h"

namespace api::cel {
namespace {

struct Named {
    std::string name;
    Overload overload;
};

// Splits at commas that are not within parentheses.
std::vector<TypePtr> parse_params(std::string_view text) {
    std::vector<TypePtr> out;
    while (!text.empty()) {
        std::size_t end = 0;
        for (int depth = 0; end < text.size() && (depth > 0 || text[end] != ','); ++end)
            depth += text[end] == '(' ? 1 : text[end] == ')' ? -1 : 0;
        out.push_back(parse_type(text.substr(0, end)));
        text.remove_prefix(std::min(end + 2, text.size()));
    }
    return out;
}

Named parse_signature(const Function& f) {
    std::string_view rest = f.signature;
    Named out;
    if (rest.starts_with('(')) {
        const auto end = rest.find(").");
        out.overload.member = true;
        out.overload.params.push_back(parse_type(rest.substr(1, end - 1)));
        rest.remove_prefix(end + 2);
    }
    const auto open = rest.find('('), close = rest.rfind("): ");
    CHECK(open != std::string_view::npos && close != std::string_view::npos, "{}", f.signature);
    out.name = rest.substr(0, open);
    for (auto& param : parse_params(rest.substr(open + 1, close - open - 1)))
        out.overload.params.push_back(std::move(param));
    out.overload.result = parse_type(rest.substr(close + 3));
    out.overload.run = f.run;
    out.overload.cost = f.cost;
    return out;
}

}  // namespace

const std::vector<Overload>* find_function(std::string_view name) {
    static const auto* const kAll = [] {
        auto* out = new std::unordered_map<std::string, std::vector<Overload>>;
        for (const auto library :
             {operator_functions(), conversion_functions(), string_functions(), regex_functions(),
              list_functions(), time_functions(), optional_functions(), url_functions(),
              address_functions(), quantity_functions(), semver_functions(), format_functions(),
              authorizer_functions()})
            for (const auto& f : library) {
                Named parsed = parse_signature(f);
                (*out)[parsed.name].push_back(std::move(parsed.overload));
            }
        return out;
    }();
    const auto it = kAll->find(std::string(name));
    return it == kAll->end() ? nullptr : &it->second;
}

}  // namespace api::cel
