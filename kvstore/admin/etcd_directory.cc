#include "kvstore/admin/etcd_directory.h"

#include <fmt/format.h>
#include <google/protobuf/unknown_field_set.h>

#include <algorithm>
#include <boost/algorithm/string/join.hpp>
#include <boost/algorithm/string/replace.hpp>
#include <boost/endian/conversion.hpp>
#include <cctype>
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
    // Of a malformed message, it uses the fields that could be read.
    (void)fields.ParseFromArray(message.data(), static_cast<int>(message.size()));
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

std::string shell_word(const std::string& text) {
    const auto is_plain = [](unsigned char c) {
        return std::isalnum(c) != 0 ||
               std::string_view("/.:,=_-").find(char(c)) != std::string::npos;
    };
    if (!text.empty() && std::ranges::all_of(text, is_plain)) return text;
    return "'" + boost::replace_all_copy(text, "'", "'\\''") + "'";
}

// The commands that give this member the data of a snapshot, and keep etcd's directory.
std::string conversion_commands(const RestoreRequest& member) {
    fs::path path = fs::absolute(member.data_dir).lexically_normal();
    if (!path.has_filename()) path = path.parent_path();
    const std::string peers = member.initial_cluster.empty()
                                  ? member.name + "=" + member.advertise_peer.front()
                                  : boost::join(member.initial_cluster, ",");
    // The token is a secret, and this text goes to the log.
    const bool has_token = member.token != RestoreRequest().token;
    return fmt::format(
        "    mv -T {0} {1}\n"
        "    coxctl snapshot restore etcd.db --data-dir {0} --name {2} --initial-cluster {3}{4}\n"
        "    chown -R --reference={1} {0}",
        shell_word(path), shell_word(path.string() + ".etcd"), shell_word(member.name),
        shell_word(peers),
        has_token ? R"( --initial-cluster-token "${ETCD_INITIAL_CLUSTER_TOKEN:?}")" : "");
}

base::Status check_never_ran(const RestoreRequest& member) {
    // A restore writes term 1, and the first election begins term 2.
    const auto log =
        base::read_file(member.data_dir + "/member/wal/0000000000000000-0000000000000000.wal");
    if (!log && log.error().code != base::Code::kNotFound) return log.error();
    if (log && last_term_in(*log) == 1) return {};
    return base::Error(
        base::Code::kFailedPrecondition,
        fmt::format(
            "{}/member is not a newly restored etcd directory, so its database may lack the "
            "last writes. It is unchanged. Start etcd itself on all members, stop its "
            "clients, and run etcdctl snapshot save etcd.db. Then stop etcd everywhere, "
            "copy that one file to each member, and on this one run:\n{}",
            member.data_dir, conversion_commands(member)));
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
        TRY_VOID(check_never_ran(member));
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
