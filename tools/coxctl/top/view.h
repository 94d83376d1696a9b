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

inline constexpr std::array<SortChoice, 7> kSortChoices{{{SortKey::kLoad, 'l', "load"},
                                                         {SortKey::kCpu, 'c', "cpu"},
                                                         {SortKey::kRequests, 'n', "requests"},
                                                         {SortKey::kBytes, 'b', "bytes"},
                                                         {SortKey::kRejections, '4', "429s"},
                                                         {SortKey::kWatches, 'w', "watches"},
                                                         {SortKey::kMemory, 'm', "memory"}}};

struct View {
    // Applies a key of the live view. Other keys change nothing.
    void press(char letter);

    SortKey sort = SortKey::kLoad;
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
