#include "hosts/node/host_record.h"

#include <unistd.h>

#include <cerrno>

#include "base/file.h"
#include "kvstore/admin/known_peers.h"

namespace tools {

std::string HostRecord::cure() const {
    return is_prepared && !adds_worker ? "Unless it is still running, run coxctl start."
                                       : "Unless it is still running, repeat that command.";
}

base::Error HostRecord::error() const {
    return {base::Code::kFailedPrecondition, command + " has not finished on this host. " + cure()};
}

std::optional<HostRecord> read_host_record(const std::string& directory) {
    const auto text = base::read_file(directory + "/" + kHostRecordFile);
    auto record = text ? decode_json_text<HostRecord>(*text, kHostRecordFile) : text.error();
    if (!record) return std::nullopt;
    if (record->has_incomplete_files() && base::read_file(directory + "/" + kKnownPeersFile))
        record->is_prepared = true;
    return std::move(*record);
}

base::Status write_host_record(const std::string& directory, const HostRecord& record) {
    TRY_VOID(base::make_directories(directory, 0700));
    return base::write_file_atomic(directory + "/" + kHostRecordFile, json_of(record), 0600);
}

base::Status remove_host_record(const std::string& directory) {
    const std::string file = directory + "/" + kHostRecordFile;
    if (::unlink(file.c_str()) == 0) return base::sync_directory(directory);
    return errno == ENOENT ? base::Status() : base::errno_error(errno, "remove " + file);
}

}  // namespace tools
