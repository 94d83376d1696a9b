#include "tools/coxctl/deletion_guard.h"

#include <fmt/format.h>

#include "hosts/coordination/presence.h"
#include "hosts/engine/operation.h"
#include "kvstore/mvcc/schema.h"
#include "tools/coxctl/store_client.h"

namespace tools {

namespace {

// As the start of a range, it precedes all keys. As its end, it follows them.
constexpr std::string_view kUnbounded{"\0", 1};

bool overlaps(const pb::DeleteRangeRequest& range, const std::string& prefix) {
    return range.key() < kvstore::schema::prefix_end(prefix) && range.range_end() > prefix;
}

base::Result<bool> has_keys_below(const std::string& directory) {
    pb::RangeRequest request = hosts::range_below(directory);
    request.set_count_only(true);
    TRY(const auto response, call(request));
    return response.count() > 0;
}

// Each running API server has a key below PREFIX/masterleases/, where PREFIX is its --etcd-prefix.
base::Result<bool> has_control_plane_keys(const pb::DeleteRangeRequest& range) {
    TRY_VOID(target());
    if (overlaps(range, "/registry/") || overlaps(range, "/coxswain/")) {
        if (targets_host()) return true;
        for (const char* directory : {hosts::kPresencePrefix, "/registry/masterleases/"}) {
            const auto found = has_keys_below(directory);
            if (!found)
                return found.error().with_context(
                    "cannot tell whether a control plane runs, which --force would skip");
            if (*found) return true;
        }
    }
    // A user who may delete only some keys may not read those of other prefixes.
    const std::string path = range.key() + (range.key().ends_with('/') ? "" : "/");
    for (auto end = path.find('/', 1); path[0] == '/' && end != path.npos;
         end = path.find('/', end + 1))
        if (has_keys_below(path.substr(0, end) + "/masterleases/").value_or(false)) return true;
    return false;
}

}  // namespace

base::Status check_deletion(const pb::DeleteRangeRequest& deletion) {
    const std::string& end = deletion.range_end();
    if (end.empty()) return {};
    if (deletion.key() <= kUnbounded && (end == kUnbounded || end >= "\xff"))
        return refuse_hazards({"This would delete all keys of the datastore."}, false);
    // Whether that leaves a key depends on the data, so a script would work only until it does not.
    if (end == kUnbounded)
        return refuse_hazards({fmt::format("The range from {} has no end, so it may hold all keys "
                                           "of the datastore. Give its end, or use --prefix.",
                                           go_quoted(deletion.key()))},
                              false);
    TRY(const bool is_in_use, has_control_plane_keys(deletion));
    if (!is_in_use) return {};
    return refuse_hazards(
        {fmt::format("The range from {} has keys of a running control plane. Delete Kubernetes "
                     "objects with kubectl, or save a snapshot first.",
                     go_quoted(deletion.key()))},
        false);
}

}  // namespace tools
