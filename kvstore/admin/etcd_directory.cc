#include "kvstore/admin/etcd_directory.h"

#include <google/protobuf/unknown_field_set.h>

#include <boost/endian/conversion.hpp>
#include <filesystem>

#include "base/file.h"
#include "base/log.h"

namespace tools {

namespace fs = std::filesystem;

namespace {

using google::protobuf::UnknownField;

// Of a protobuf message: the varint in field 1, and the bytes in field 3.
std::pair<std::uint64_t, std::string> first_and_third(std::string_view message) {
    google::protobuf::UnknownFieldSet fields;
    fields.ParseFromArray(message.data(), static_cast<int>(message.size()));
    std::pair<std::uint64_t, std::string> out;
    for (int i = 0; i < fields.field_count(); ++i) {
        const UnknownField& field = fields.field(i);
        if (field.number() == 1 && field.type() == UnknownField::TYPE_VARINT)
            out.first = field.varint();
        if (field.number() == 3 && field.type() == UnknownField::TYPE_LENGTH_DELIMITED)
            out.second = field.length_delimited();
    }
    return out;
}

// The last Raft term in a segment of etcd's log, or 0. A frame is a 7-byte length, a byte with the
// padding, and a record of a type and data. The data of a state record begins with the term.
std::uint64_t last_term_in(std::string_view segment) {
    constexpr std::uint64_t kStateRecord = 3;
    constexpr std::size_t kHeaderBytes = 8;
    std::uint64_t term = 0;
    while (segment.size() >= kHeaderBytes) {
        const auto* header = reinterpret_cast<const unsigned char*>(segment.data());
        const std::size_t size = boost::endian::load_little_u56(header);
        if (size == 0) break;
        const auto [type, data] = first_and_third(segment.substr(kHeaderBytes, size));
        if (type == kStateRecord) term = first_and_third(data).first;
        segment.remove_prefix(std::min(segment.size(), kHeaderBytes + size + (header[7] % 8)));
    }
    return term;
}

base::Status check_never_ran(const fs::path& files) {
    // A restore writes term 1, and the first election begins term 2.
    const auto log = base::read_file(files / "wal/0000000000000000-0000000000000000.wal");
    if (!log && log.error().code != base::Code::kNotFound) return log.error();
    if (log && last_term_in(*log) == 1) return {};
    return base::Error(base::Code::kFailedPrecondition,
                       files.string() +
                           " is not a newly restored etcd directory, so its database may lack the "
                           "last writes. Save a snapshot with etcdctl while etcd runs, and restore "
                           "it into a new directory with etcdutl or coxctl");
}

// Does nothing if `from` has moved already.
base::Status move_durably(const fs::path& from, const fs::path& to) {
    if (std::rename(from.c_str(), to.c_str()) != 0 && errno != ENOENT)
        return base::errno_error(errno, "rename " + from.string());
    return base::sync_directory(to.parent_path());
}

}  // namespace

base::Status import_etcd_directory(RestoreRequest member) {
    const fs::path directory = member.data_dir;
    // open_data_directory() reports a directory that cannot be examined.
    std::error_code ec;
    const auto has = [&](const char* name) { return fs::exists(directory / name, ec); };
    if (!has("member") && !has("import")) return {};
    TRY(const auto lock, base::PlaceInUse::claim(directory));
    if (!has("import")) {
        if (has("identity") || has("identity.new") || has("log") || has("db")) {
            LOG_WARN("store",
                     "ignoring etcd's files in {}/member; to import them, move them into an empty "
                     "directory",
                     member.data_dir);
            return {};
        }
        TRY_VOID(check_never_ran(directory / "member"));
        member.file = directory / "member/snap/db";
        member.data_dir = directory / "import";
        member.skip_hash_check = true;  // etcdutl has verified and removed it
        TRY(const auto restored, restore_member(member));
        LOG_INFO("store", "imported {} at revision {}", member.file, restored.revision);
    }
    TRY_VOID(move_durably(directory / "member", directory / "member.imported"));
    for (const char* name : {"db", "log", "identity"})
        TRY_VOID(move_durably(directory / "import" / name, directory / name));
    fs::remove(directory / "import", ec);
    return {};
}

}  // namespace tools
