#pragma once
// What upstream has changed in a release without a feature gate (api/facts/ungated.tsv). Any
// thread.

#include "api/release.h"

namespace api {

// kUngatedChanges.
#include "api/ungated.inc"

// A name in that table. An unknown name does not compile.
struct UngatedChange {
    const ReleaseFact* fact = kUngatedChanges;

    consteval UngatedChange(const char* name) {
        while (fact->name != name)
            ++fact;
    }
};

// Of the emulated release.
inline bool has_change(UngatedChange change) {
    return change.fact->releases.contains(emulated_release());
}

}  // namespace api
