#pragma once
// The text of `coxctl top`: a Sample as lines of printable ASCII. Pure.

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "tools/coxctl/top/sample.h"

namespace top {

struct SortChoice {
    SortKey key;
    char letter;  // that selects it in the live view
    const char* name;
};

inline constexpr std::array<SortChoice, 7> kSortChoices{
    {{nullptr, 'l', "load"},
     {&Row::cpu_cores, 'c', "cpu"},
     {&Row::requests_per_second, 'n', "requests"},
     {&Row::bytes_per_second, 'b', "bytes"},
     {&Row::rejected_per_second, '4', "429s"},
     {&Row::watches, 'w', "watches"},
     {&Row::held_bytes, 'm', "memory"}}};

struct View {
    // Applies a key of the live view. Other keys change nothing.
    void press(char letter);

    SortKey sort = nullptr;
    bool shows_resources = false;
};

struct Size {
    std::size_t columns = SIZE_MAX;
    std::size_t lines = SIZE_MAX;
    friend bool operator==(const Size&, const Size&) = default;
};

struct Line {
    enum class Style { kPlain, kHeading, kWarning };
    std::string text;
    Style style = Style::kPlain;
};

// The lines fit into `size`. If its lines are limited, the last one explains the keys.
std::vector<Line> render(const Sample& sample, const View& view, Size size);

}  // namespace top
