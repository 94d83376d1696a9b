#include "test/fuzz/api/examples.h"

#include <boost/algorithm/string/finder.hpp>
#include <boost/algorithm/string/iter_find.hpp>
#include <boost/algorithm/string/replace.hpp>
#include <boost/json.hpp>
#include <filesystem>
#include <fstream>
#include <set>

#include "api/codec/json.h"
#include "api/patch/patch.h"
#include "base/check.h"
#include "test/support/source_root.h"

namespace fuzz {
namespace {

namespace json = boost::json;

// What a test case adds to its object, as a JSON patch. test/kinds/rules_test.cc has the format.
json::array additions_of(std::string line) {
    line.erase(std::min(line.find(" => "), line.size())).erase(0, line.find('/'));
    boost::replace_all(line, " -> ", " & ");
    std::vector<std::string> changes;
    json::array out;
    for (const std::string& change : boost::iter_split(changes, line, boost::first_finder(" & "))) {
        const std::size_t space = change.find(' ');
        if (const auto value = api::parse_json(change.substr(space + 1)))
            out.push_back({{"op", "add"}, {"path", change.substr(0, space)}, {"value", *value}});
    }
    return out;
}

}  // namespace

std::map<std::string, std::vector<json::value>> read_examples() {
    const std::filesystem::directory_iterator files(source_root() + "/test/data/kinds");
    std::map<std::string, std::vector<json::value>> out;
    for (const auto& path : std::set<std::filesystem::path>(begin(files), end(files))) {
        if (path.extension() != ".txt") continue;
        std::ifstream in(path);
        std::string kind;
        json::value valid;
        for (std::string line; std::getline(in, line);) {
            if (line.starts_with("== ")) {
                kind = line.substr(3);
            } else if (line.starts_with('{')) {
                valid = out[kind].emplace_back(json::parse(line));
            } else if (const json::array patch = additions_of(line); !patch.empty()) {
                if (auto changed = api::json_patch(valid, patch)) out[kind].push_back(*changed);
            }
        }
    }
    CHECK(out.size() > 30 && out["v1 Pod"].size() > 100, "test/data/kinds has too few objects");
    return out;
}

}  // namespace fuzz
