// A local cluster in another directory than its own. Its members' ports are in their Raft logs, so
// it becomes a new cluster that is restored from a snapshot or a checkpoint of the old one.

#include <absl/cleanup/cleanup.h>
#include <fmt/format.h>

#include <boost/algorithm/string/replace.hpp>
#include <filesystem>

#include "api/codec/quote.h"
#include "base/file.h"
#include "hosts/local/cluster.h"
#include "hosts/settings/config_lines.h"
#include "hosts/settings/settings.h"
#include "kvstore/admin/identity.h"
#include "kvstore/admin/snapshots.h"
#include "kvstore/backup/checkpoint.h"
#include "kvstore/backup/salvage.h"

namespace tools {

namespace {

// While it exists in a moved directory, it holds the data, and the members' directories do not.
constexpr const char* kRelocationSnapshot = "/relocation.db";

// As it begins a quoted path in a config file.
std::string quoted_prefix(const std::string& directory) {
    std::string out = api::json_quote(directory + "/");
    out.pop_back();
    return out;
}

}  // namespace

bool Cluster::has_moved() const {
    std::error_code ec;
    return !fs::equivalent(origin_, options_.directory, ec);
}

base::Status Cluster::write_config(const std::string& what, const std::string& placement,
                                   const std::string& rest) const {
    TRY_VOID(base::make_directories(path(what, ""), 0700));
    const std::string file = path(what, "config.yaml");
    if (!has_moved()) return base::write_file_atomic(file, placement + rest);
    TRY(std::string kept, base::read_file(file));
    for (const std::string& line : lines_of(placement))
        kept = without_key(kept, line.substr(0, line.find(':')));
    boost::replace_all(kept, quoted_prefix(origin_), quoted_prefix(options_.directory));
    boost::replace_all(kept, " " + origin_ + "/", " " + options_.directory + "/");
    return base::write_file_atomic(file, placement + kept);
}

base::Status Cluster::salvage_into(const std::string& file) const {
    std::vector<kvstore::Salvaged> found;
    for (const ClusterMember& member : members_) {
        const std::string data = path(member.name, "data");
        const auto text = base::read_file(data + "/identity");
        if (!text && text.error().code == base::Code::kNotFound) continue;
        if (!text) return text.error();
        TRY(const Identity identity, decode_identity(*text));
        TRY(found.emplace_back(),
            kvstore::salvage({.directory = data,
                              .cluster_id = identity.cluster,
                              .id = raft::NodeId(identity.id),
                              .snapshots = {.directory = data, .name = "relocation"}}));
    }
    if (2 * found.size() <= members_.size())
        return base::data_loss(fmt::format("{} has the data of only {} of its {} members",
                                           options_.directory, found.size(), members_.size()));
    const auto newest = std::ranges::max_element(found, {}, &kvstore::Salvaged::last_entry);
    if (std::rename(newest->file.c_str(), file.c_str()) != 0)
        return base::errno_error(errno, "rename " + newest->file);
    return base::sync_directory(options_.directory);
}

base::Status Cluster::relocate(std::uint16_t base_port) {
    const std::string snapshot = options_.directory + kRelocationSnapshot;
    std::error_code ec;
    if (has_moved()) {
        TRY_VOID(check_storable_path("--cluster", options_.directory));
        TRY(const auto lock, base::PlaceInUse::claim(options_.directory));
        for (const std::string& name : daemon_names())
            if (daemon(name).pid() != 0)
                return base::invalid_argument(
                    "the cluster was moved while it was running; run coxctl cluster down first");
        TRY_VOID(save());  // records the origin, before the config files change
        if (!fs::exists(snapshot, ec)) TRY_VOID(salvage_into(snapshot));
        options_.base_port = base_port;
        TRY_VOID(choose_ports());
        TRY_VOID(make_configurations());
        // No watch resumes in a clone, so it starts faster without the history.
        const bool is_clone = fs::is_directory(snapshot, ec);
        for (const ClusterMember& member : members_) {
            fs::remove_all(path(member.name, "data"), ec);
            TRY_VOID(restore_member({.file = snapshot,
                                     .data_dir = path(member.name, "data"),
                                     .name = member.name,
                                     .token = token(),
                                     .initial_cluster = initial_cluster(),
                                     .bump_revision = is_clone ? 1 : 0,
                                     .mark_compacted = is_clone,
                                     .is_checkpoint = is_clone}));
        }
        origin_ = options_.directory;
        TRY_VOID(save());
    }
    fs::remove_all(snapshot, ec);
    return {};
}

base::Status Cluster::copy_to(const std::string& directory) const {
    // Without one, all members' data is copied, and relocate() takes the newest.
    const ClusterMember* leader = nullptr;
    if (is_running()) {
        TRY_VOID(open(options_.directory));
        TRY(const auto found, in_context(find("leader"), "start all members, or stop them all"));
        leader = found;
    }
    TRY_VOID(base::make_directories(directory, 0700));
    TRY(const auto lock, base::PlaceInUse::claim(directory));
    std::error_code ec;
    if (!fs::is_empty(directory, ec))
        return ec ? base::errno_error(ec.value(), "--to " + directory)
                  : base::invalid_argument("--to " + directory + " is not empty");
    // The list is complete before anything is written, which may be inside the source.
    std::vector<fs::path> files;
    for (fs::recursive_directory_iterator it(options_.directory, ec), end; !ec && it != end;
         it.increment(ec)) {
        const fs::path name = it->path().filename();
        const bool is_other_cluster = fs::exists(it->path() / "cluster.yaml", ec);
        if (is_other_cluster || (it.depth() == 1 && ((name == "data" && leader) || name == "log" ||
                                                     name.string().starts_with("pid"))))
            it.disable_recursion_pending();
        else if (it->is_regular_file(ec) && name != "cluster.yaml")
            files.push_back(it->path());
    }
    if (ec) return base::errno_error(ec.value(), "list " + options_.directory);
    if (leader)
        TRY_VOID(store(*leader)
                     .within(std::chrono::minutes(1))
                     .call_bytes("/coxswainpb.Members/Flush", ""));
    // Without cluster.yaml, no command could complete or remove a partial copy.
    absl::Cleanup discard = [&] {
        for (const auto& entry : fs::directory_iterator(directory, ec))
            fs::remove_all(entry.path(), ec);
    };
    if (leader)
        TRY_VOID(kvstore::write_checkpoint(
            {.from = path(leader->name, "data/db"), .to = directory + kRelocationSnapshot}));
    for (const fs::path& file : files) {
        const fs::path target = directory / file.lexically_relative(options_.directory);
        TRY_VOID(base::make_directories(target.parent_path(), 0700));
        if (!fs::copy_file(file, target, ec))
            return base::errno_error(ec.value(), "copy " + file.string());
    }
    if (!leader && is_running())
        return base::unavailable(options_.directory + " was started while it was being copied");
    Cluster copy = *this;
    copy.options_.directory = directory;
    TRY_VOID(copy.save());
    std::move(discard).Cancel();
    return {};
}

}  // namespace tools
