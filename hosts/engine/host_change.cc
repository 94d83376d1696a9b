#include "hosts/engine/host_change.h"

#include <fmt/format.h>
#include <unistd.h>

#include <ctime>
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

std::string subject_of(const HostOptions& o, const std::string& arguments) {
    return base::hex_encode(
        base::sha256(fmt::format("{} {} {} {} {} {} {} {}", o.name, o.address, o.state, o.api_port,
                                 o.client_port, o.peer_port, int(o.role), arguments)));
}

// Since the interruption, someone may have put real data there.
base::Status discard_interrupted(const std::string& directory, const HostRecord& record) {
    const std::string data = record.state + "/data";
    const std::string kept = fmt::format("{}-{}", data, std::time(nullptr));
    if (std::error_code ec; std::filesystem::exists(data + "/db", ec)) {
        if (std::rename(data.c_str(), kept.c_str()) != 0)
            return base::errno_error(errno, data + " has a database; empty it, or move it away");
        say("moved {} to {}; delete it unless you have put that data there", data, kept);
    }
    return MasterHost::discard(directory, record.state);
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

base::Result<std::optional<MasterHost>> run_host_change(const HostOptions& options,
                                                        const HostChange& change, bool dry_run) {
    const std::string& directory = options.directory;
    TRY(const auto lock, dry_run ? nullptr : lock_host(directory));
    const HostRecord record{.command = change.command,
                            .subject = change.creates ? subject_of(options, *change.creates) : "",
                            .adds_worker = change.adds_worker};
    const HostRecord earlier = read_host_record(directory).value_or(HostRecord());
    const bool resumes = change.creates && earlier.is_prepared && MasterHost::open(directory) &&
                         earlier.command == record.command && earlier.subject == record.subject;
    const bool discards = earlier.has_incomplete_files();
    if (discards && !change.creates) return earlier.error();
    if (resumes || discards) {
        say("an interrupted {} has {}", earlier.command,
            resumes ? "prepared this node, so only its start remains"
                    : "left incomplete files, which are removed first");
        if (dry_run) return {std::nullopt};
    }
    if (discards) TRY_VOID(discard_interrupted(directory, earlier));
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
