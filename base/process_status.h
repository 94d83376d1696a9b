#pragma once
// ProcessStatus: what a process says about itself, for /statusz and for coxctl's decisions. Unlike
// the metrics, no setting hides a part of it. api/client/diagnostics/status_json.h has its JSON.
//
// An absent part is unknown. A reader must not take it for a healthy one.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/conditions.h"
#include "base/guarded.h"

namespace base {

// What a datastore member has lost, and waits to get from the others.
struct MemberRepair {
    bool lacks_log = false;
    bool lacks_database = false;
};

struct AppliedKeyring {
    std::int64_t serial = 0;  // the number of revocation steps
    std::string public_key;   // of the node's node.key
};

struct ProcessStatus {
    std::string release;  // as kVersion.text; empty if it is unknown
    std::optional<MemberRepair> member;
    std::optional<AppliedKeyring> keyring;
    std::optional<std::int64_t> secret_keys;  // how many keys for Secrets its keyring has
    std::vector<Condition> conditions;
};

// This process's status, without the conditions. Each component writes its own part. Any thread.
inline Guarded<ProcessStatus>& published_status() {
    static auto* status = new Guarded<ProcessStatus>;
    return *status;
}

// A copy of that, with the standing conditions. Any thread.
inline ProcessStatus process_status() {
    ProcessStatus out = *published_status().lock();
    out.conditions = standing_conditions();
    return out;
}

}  // namespace base
