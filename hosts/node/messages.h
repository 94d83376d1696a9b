#pragma once
// The responses of a node's agent (operations.h). Member names are the wire format
// (described_json.h), and a default is what the previous release means, which lacks a field.

#include <boost/describe/class.hpp>

#include "hosts/settings/spec.h"

namespace tools {

using TextByName = std::map<std::string, std::string>;

struct DiskReport {
    std::string path;  // the data directory
    double free = 0;   // bytes
    double total = 0;
    bool lacks_inodes = false;
    bool lacks_data = false;  // its log or database was deleted while the member runs
    bool is_read_only = false;
};
BOOST_DESCRIBE_STRUCT(DiskReport, (), (path, free, total, lacks_inodes, lacks_data, is_read_only))

struct CertificateReport {
    std::string file;
    std::string error;
    bool ca = false;
    bool managed = false;     // the server renews it
    std::int64_t issued = 0;  // Unix time
    std::int64_t expires = 0;
};
BOOST_DESCRIBE_STRUCT(CertificateReport, (), (file, error, ca, managed, issued, expires))

struct TrialReport {
    bool active = false;
    std::string failure;
};
BOOST_DESCRIBE_STRUCT(TrialReport, (), (active, failure))

// The IDs of restores, or "".
struct RestoreState {
    std::string staged;
    std::string committed;  // the last one, also once it is in place
};
BOOST_DESCRIBE_STRUCT(RestoreState, (), (staged, committed))

// Values of NodeReport::settings. They are shown, and other releases compare them.
inline constexpr const char* kFileWithDigest = "a file with digest ";  // the digest follows
inline constexpr const char* kOnOneAddress = "one address";            // of listen-api

struct NodeReport {
    std::uint32_t cluster_version = 1;  // base/cluster_version.h
    std::string process;                // changes with each start
    std::string api;                    // its URL
    double time = 0;
    double clock_offset = 0;  // seconds; the caller sets it
    DiskReport disk;
    std::vector<CertificateReport> certificates;
    TextByName settings;                 // equal on nodes that behave the same
    std::vector<std::string> overrides;  // the keys of overrides.yaml
    std::vector<std::string> edited;     // the keys whose change needs a restart
    std::string behind;                  // why it cannot follow the specification
    TrialReport trial;
    RestoreState restore;
    std::string vip;  // why it cannot serve the VIP
    bool holds_vip = false;
    bool starts_at_boot = true;
    std::string full_audit_disk;       // the audit log's directory, if it has almost no space
    std::vector<std::string> exposed;  // files with keys that are open to all users

    std::string setting(const std::string& key) const {
        return settings.contains(key) ? settings.at(key) : "";
    }
};
BOOST_DESCRIBE_STRUCT(NodeReport, (),
                      (cluster_version, process, api, time, clock_offset, disk, certificates,
                       settings, overrides, edited, behind, trial, restore, vip, holds_vip,
                       starts_at_boot, full_audit_disk, exposed))

struct BackupReport {
    bool scheduled = true;
    bool overdue = false;
    std::string file;      // the newest snapshot
    std::string next;      // the path for one that is saved now
    std::int64_t age = 0;  // seconds
    std::string damage;    // why `file` would not restore
    std::string save_error;
    std::string upload_error;
    bool is_bucket_unchecked = false;
};
BOOST_DESCRIBE_STRUCT(BackupReport, (),
                      (scheduled, overdue, file, next, age, damage, save_error, upload_error,
                       is_bucket_unchecked))

// Each value is an error, or "".
struct ProbeReport {
    std::vector<std::string> webhooks;  // in the order of the request
    TextByName issuers;
};
BOOST_DESCRIBE_STRUCT(ProbeReport, (), (webhooks, issuers))

// The only response that may contain secrets.
struct NodeConfig {
    std::string config;
    std::string confirmed;  // the last config.yaml that is not on trial
    std::string directory;
    std::string state;
    std::vector<Spec> bases;  // as in AppliedSpec
    Spec overrides;
    bool reloads_manifests = false;  // as in SpecFollower
};
BOOST_DESCRIBE_STRUCT(NodeConfig, (),
                      (config, confirmed, directory, state, bases, overrides, reloads_manifests))

}  // namespace tools
