#pragma once
// Cases that stand in files: "== KIND: what it is about", and so many lines that follow it.

#include <array>
#include <fstream>
#include <string>
#include <vector>

#include "test/support/source_root.h"

namespace api_test {

template <std::size_t count>
struct Case {
    std::string title;  // with all that names it
    std::string kind;
    std::array<std::string, count> lines;
};

// `name`: below test/data/.
template <std::size_t count>
std::vector<Case<count>> read_cases(const std::string& name) {
    std::ifstream in(source_root() + "/test/data/" + name);
    std::vector<Case<count>> out;
    for (std::string line; std::getline(in, line);) {
        if (!line.starts_with("== ")) continue;
        Case<count> one{line, line.substr(3, line.find(':') - 3), {}};
        for (auto& more : one.lines)
            std::getline(in, more);
        out.push_back(std::move(one));
    }
    return out;
}

}  // namespace api_test
