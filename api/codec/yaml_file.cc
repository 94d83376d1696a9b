#include "api/codec/yaml_file.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/codec/yaml_located.h"

namespace api {

namespace {

base::Error error_in_file(std::string_view name, std::size_t line, std::string_view problem) {
    return base::invalid_argument(fmt::format("{}:{}: {}", name, line, problem));
}

base::Error syntax_error(std::string_view name, const codec::YamlFault& fault) {
    const auto has = [&](std::string_view words) {
        return fault.problem.find(words) != std::string::npos;
    };
    std::string problem = fault.problem;
    // The parser would name the alias, which may be a password.
    if (has("scanning an alias") || has("unknown anchor"))
        problem = "no anchor has this name; put a value that begins with * in quotes";
    if (has("cannot start any token"))
        problem += "; indent with spaces, and put a value that begins with @, ` or % in quotes";
    return error_in_file(name, fault.line, "invalid YAML: " + problem);
}

base::Status check_nothing_dropped(const codec::LocatedYaml& found, std::string_view name,
                                   YamlRules rules) {
    for (const codec::RepeatedKey& repeat : found.repeats)
        if (repeat.is_top_level && repeat.key == "kind")
            return error_in_file(
                name, repeat.line,
                "a second kind in one document; put a line with --- between objects");
    for (const codec::RepeatedKey& repeat : found.repeats)
        if (!repeat.has_same_value || !rules.allows_equal_repeats)
            return error_in_file(
                name, repeat.line,
                fmt::format("the key {:?} is repeated; merge or remove one of the two",
                            repeat.key));
    if (rules.keeps_text && found.line_of_local_tag != 0)
        return error_in_file(name, found.line_of_local_tag,
                             "put a value that begins with ! in quotes");
    return {};
}

base::Result<std::vector<YamlDocument>> read_located(std::string_view text, std::string_view name,
                                                     YamlRules rules, bool is_single) {
    codec::LocatedYaml found{.keeps_text = rules.keeps_text, .records_lines = is_single};
    codec::parse_located_yaml(text, &found);
    const bool is_stored = name.find(kInstalledFiles) != name.npos;
    if (is_stored && is_single && !found.documents.empty()) return std::move(found.documents);
    if (found.fault) return syntax_error(name, *found.fault);
    if (is_single && found.documents.size() > 1)
        return error_in_file(name, found.documents[1].line_of(""),
                             "a second YAML document begins here; merge it into the first one");
    if (!is_stored) TRY_VOID(check_nothing_dropped(found, name, rules));
    return std::move(found.documents);
}

}  // namespace

std::size_t YamlDocument::line_of(std::string path) const {
    while (!path.empty() && !lines.contains(path))
        path.resize(std::min(path.find_last_of(".["), path.size() - 1));
    return lines.contains(path) ? lines.at(path) : 1;
}

base::Result<YamlDocument> read_yaml_file(std::string_view text, std::string_view name,
                                          YamlRules rules) {
    TRY(auto documents, read_located(text, name, rules, true));
    return documents.empty() ? YamlDocument() : std::move(documents.front());
}

base::Result<std::vector<boost::json::value>> read_yaml_documents(std::string_view text,
                                                                  std::string_view name,
                                                                  YamlRules rules) {
    TRY(auto documents, read_located(text, name, rules, false));
    std::vector<boost::json::value> out;
    out.reserve(documents.size());
    for (YamlDocument& document : documents)
        out.push_back(std::move(document.root));
    return out;
}

}  // namespace api
