#include "hosts/engine/host_change.h"

#include <unistd.h>

#include <filesystem>

#include "base/bytes.h"
#include "base/sha256.h"
#include "hosts/node/host_api.h"
#include "hosts/node/host_record.h"
#include "hosts/system/progress.h"

namespace tools {

namespace {

base::Status prepare_host(MasterHost& host, const HostChange& change, HostRecord record) {
    const std::string& directory = host.files().directory();
    record.state = host.state();
    TRY_VOID(write_host_record(directory, record));
    if (const auto prepared = change.prepare(host); !prepared) {
        (void)(change.creates ? MasterHost::discard(directory, record.state)
                              : remove_host_record(directory));
        return prepared;
    }
    record.is_prepared = true;
    return write_host_record(directory, record);
}

}  // namespace

base::Result<std::unique_ptr<base::PlaceInUse>> lock_host(const std::string& directory) {
    std::error_code ec;
    auto lock = base::PlaceInUse::claim(std::filesystem::weakly_canonical(directory, ec));
    if (lock) return lock;
    // No command can be working below a parent that is missing or unreadable.
    if (lock.error().code != base::Code::kUnavailable) return {nullptr};
    return base::unavailable("another coxctl command is changing " + directory +
                             "; wait for it to end");
}

base::Result<std::optional<MasterHost>> run_host_change(const std::string& directory,
                                                        const HostChange& change, bool dry_run) {
    TRY(const auto lock, dry_run ? nullptr : lock_host(directory));
    const HostRecord record{change.command,
                            change.creates ? base::hex_encode(base::sha256(*change.creates)) : ""};
    const HostRecord earlier = read_host_record(directory).value_or(HostRecord());
    const bool resumes = change.creates && earlier.is_prepared && MasterHost::open(directory) &&
                         earlier.command == record.command && earlier.subject == record.subject;
    const bool discards = change.creates && earlier.has_incomplete_files();
    if (resumes || discards) {
        say("an interrupted {} has {}", earlier.command,
            resumes ? "prepared this node, so only its start remains"
                    : "left incomplete files, which are removed first");
        if (dry_run) return {std::nullopt};
    }
    if (discards) TRY_VOID(MasterHost::discard(directory, earlier.state));
    TRY(MasterHost planned, resumes ? MasterHost::open(directory) : change.plan());
    if (dry_run) return {std::nullopt};
    if (!resumes) TRY_VOID(prepare_host(planned, change, record));
    TRY(MasterHost host, MasterHost::open(directory));
    TRY_VOID(change.finish(host, resumes));
    TRY_VOID(conclude_host_change(host));
    return {std::move(host)};
}

base::Status conclude_host_change(const MasterHost& host) {
    const auto record = read_host_record(host.files().directory());
    if (!record) return {};
    if (record->command == kInitCommand) bind_administrators(host);
    ::unlink(host.files().path(kJoining).c_str());
    return remove_host_record(host.files().directory());
}

}  // namespace tools
