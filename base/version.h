#pragma once
// The release that this program was built from. Any thread.

#include <string_view>

namespace base {

struct Version {
    // "0.1.0+20301231235959.g0123abcd": the project's version, and the commit's time and hash.
    // Package managers sort later commits later. Uncommitted changes append ".dirty".
    std::string_view text;
    // The full hash, and the commit's time in RFC 3339. Empty if the source does not tell them.
    std::string_view commit;
    std::string_view time;
};

extern const Version kVersion;

}  // namespace base
