#include "hosts/backup/snapshot_contents.h"

#include <algorithm>

#include "hosts/keys/join.h"
#include "kvstore/backup/restore.h"
#include "kvstore/backup/snapshot_file.h"

namespace tools {

base::Result<std::string> value_in(const std::string& path, std::string_view key) {
    TRY(const auto file, kvstore::SnapshotFile::open(path));
    std::string out;
    TRY_VOID(file->for_each_version([&](const kvstore::SnapshotFile::Version& version) {
        if (version.record.key == key)
            out = version.is_deletion ? std::string() : std::string(version.record.value);
        return base::Status();
    }));
    return out;
}

base::Result<std::string> keyring_in(const std::string& path) {
    TRY(std::string out, value_in(path, hosts::kKeyringKey));
    if (out.empty())
        return base::invalid_argument(path +
                                      " contains no cluster CAs or keys, because coxctl init did "
                                      "not create its cluster; use coxctl snapshot restore, or "
                                      "coxctl init --from-snapshot for a kubeadm cluster");
    return out;
}

base::Result<kvstore::SnapshotSummary> verify_snapshot(const std::string& path) {
    TRY(const auto file, kvstore::SnapshotFile::open(path));
    if (!file->has_checksum()) return base::data_loss(path + " is truncated: it has no checksum");
    return file->summary();
}

base::Result<kvstore::SnapshotTail> replacing_tail(const std::string& path,
                                                   const std::vector<std::string_view>& prefixes,
                                                   const std::map<std::string, std::string>& values,
                                                   std::int64_t revision) {
    TRY(const auto file, kvstore::SnapshotFile::open(path));
    kvstore::SnapshotTail tail{.revision = revision};
    std::map<std::string, bool> is_live;
    TRY_VOID(file->for_each_version([&](const auto& version) {
        const std::string key(version.record.key);
        const auto is_below = [&](std::string_view prefix) { return key.starts_with(prefix); };
        if (std::ranges::any_of(prefixes, is_below) || values.contains(key))
            is_live[key] = !version.is_deletion;
        return base::Status();
    }));
    TRY_VOID(file->for_each_lease([&](std::int64_t id, const auto& lease) {
        tail.lease_ttl_seconds[id] = lease.ttl_seconds();
        return base::Status();
    }));
    const auto add = [&tail](mvccpb::Event::EventType type, const std::string& key) {
        mvccpb::Event& event = tail.events.emplace_back();
        event.set_type(type);
        event.mutable_kv()->set_key(key);
        event.mutable_kv()->set_mod_revision(++tail.revision);
        return event.mutable_kv();
    };
    for (const auto& [key, live] : is_live)
        if (live) add(mvccpb::Event::DELETE, key);
    for (const auto& [key, value] : values) {
        mvccpb::KeyValue* kv = add(mvccpb::Event::PUT, key);
        kv->set_create_revision(tail.revision);
        kv->set_version(1);
        kv->set_value(value);
    }
    return tail;
}

}  // namespace tools
