#include "kvstore/admin/etcd_directory.h"

#include <fmt/format.h>
#include <google/protobuf/unknown_field_set.h>

#include <algorithm>
#include <boost/algorithm/string/join.hpp>
#include <boost/endian/conversion.hpp>
#include <boost/json/parse.hpp>
#include <filesystem>
#include <map>

#include "base/file.h"
#include "base/log.h"
#include "base/shell_word.h"
#include "kvstore/admin/member_id.h"

namespace tools {

namespace fs = std::filesystem;

namespace {

using google::protobuf::UnknownField;

// A protobuf message of etcd's log. A field that is absent or unreadable is 0 or empty.
class LogMessage {
  public:
    explicit LogMessage(std::string_view bytes) {
        (void)fields_.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
    }
    std::uint64_t number(int field) const {
        const UnknownField* found = find(field, UnknownField::TYPE_VARINT);
        return found != nullptr ? found->varint() : 0;
    }
    std::string bytes(int field) const {
        const UnknownField* found = find(field, UnknownField::TYPE_LENGTH_DELIMITED);
        return found != nullptr ? found->length_delimited() : "";
    }

  private:
    const UnknownField* find(int field, UnknownField::Type type) const {
        for (int i = 0; i < fields_.field_count(); ++i)
            if (fields_.field(i).number() == field && fields_.field(i).type() == type)
                return &fields_.field(i);
        return nullptr;
    }
    google::protobuf::UnknownFieldSet fields_;
};

// What the first segment of etcd's log says. A restore writes one entry for each member, whose
// context is that member as JSON. The database's own list is outdated before etcd 3.5.
struct EtcdLog {
    std::uint64_t last_term = 0;
    std::uint64_t member = 0;
    std::uint64_t cluster = 0;
    std::map<std::uint64_t, std::string> members;  // JSON by ID

    // A frame is a 7-byte length, a byte with the padding, and a record of a type and data.
    static EtcdLog parse(std::string_view segment) {
        constexpr std::size_t kHeaderBytes = 8;
        EtcdLog out;
        while (segment.size() >= kHeaderBytes) {
            const auto* header = reinterpret_cast<const unsigned char*>(segment.data());
            const std::size_t size = boost::endian::load_little_u56(header);
            if (size == 0) break;
            const LogMessage record(segment.substr(kHeaderBytes, size));
            out.add(record.number(1), LogMessage(record.bytes(3)));
            segment.remove_prefix(std::min(segment.size(), kHeaderBytes + size + (header[7] % 8)));
        }
        return out;
    }

    void add(std::uint64_t record_type, const LogMessage& data) {
        constexpr std::uint64_t kMetadataRecord = 1;
        constexpr std::uint64_t kEntryRecord = 2;
        constexpr std::uint64_t kStateRecord = 3;
        constexpr std::uint64_t kConfChangeEntry = 1;
        if (record_type == kMetadataRecord) {
            member = data.number(1);
            cluster = data.number(2);
        } else if (record_type == kStateRecord) {
            last_term = data.number(1);
        } else if (record_type == kEntryRecord && data.number(1) == kConfChangeEntry) {
            const LogMessage change(data.bytes(4));
            members[change.number(3)] = change.bytes(4);
        }
    }
};

// As in etcd, the restore has chosen the members, and the flags no longer do.
base::Status take_members(const EtcdLog& log, RestoreRequest* member) {
    base::Error unreadable =
        base::data_loss(member->data_dir + "/member/wal does not list the restored members");
    if (!log.members.contains(log.member)) return unreadable;
    member->advertise_peer.clear();
    member->initial_cluster.clear();
    for (const auto& [id, text] : log.members) {
        try {
            const auto one = boost::json::parse(text);
            const std::string name(one.at("name").as_string());
            for (const auto& url : one.at("peerURLs").as_array())
                member->initial_cluster.push_back(name + "=" + std::string(url.as_string()));
            if (id == log.member) member->name = name;
        } catch (const std::exception& error) {
            return base::data_loss(unreadable.message + ": " + error.what());
        }
    }
    return {};
}

// The files of one restore differ in their pages from host to host, so only the content counts.
base::Result<std::uint64_t> imported_cluster_id(const RestoreRequest& member, const EtcdLog& log) {
    TRY(const auto file, kvstore::SnapshotFile::open(member.file));
    TRY(const auto content, file->summary());
    return cluster_id(member.token, {fmt::format("etcd cluster {} at revision {} with hash {}",
                                                 log.cluster, content.revision, content.hash)});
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
        base::shell_word(path.string()), base::shell_word(path.string() + ".etcd"),
        base::shell_word(member.name), base::shell_word(peers),
        has_token ? R"( --initial-cluster-token "${ETCD_INITIAL_CLUSTER_TOKEN:?}")" : "");
}

base::Result<EtcdLog> read_restored_log(const RestoreRequest& member) {
    // A restore writes term 1, and the first election begins term 2.
    const auto log =
        base::read_file(member.data_dir + "/member/wal/0000000000000000-0000000000000000.wal");
    if (!log && log.error().code != base::Code::kNotFound) return log.error();
    if (log)
        if (EtcdLog parsed = EtcdLog::parse(*log); parsed.last_term == 1) return parsed;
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
        TRY(const EtcdLog log, read_restored_log(member));
        TRY_VOID(take_members(log, &member));
        member.file = directory / "member/snap/db";
        TRY(member.cluster_id, imported_cluster_id(member, log));
        member.data_dir = directory / "import";
        member.skip_hash_check = true;  // etcdutl has verified and removed it
        TRY(const auto restored, restore_member(member));
        LOG_INFO("store", "imported {} at revision {}, as the member {} of {}", member.file,
                 restored.revision, member.name, boost::join(member.initial_cluster, ","));
    }
    TRY_VOID(move_durably(directory / "member", directory / "member.imported"));
    for (const char* name : {"db", "log", "identity"})
        TRY_VOID(move_durably(directory / "import" / name, directory / name));
    fs::remove(directory / "import", ec);
    return {};
}

}  // namespace tools
