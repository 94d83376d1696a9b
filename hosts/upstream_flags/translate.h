#pragma once
// Translates the command lines of kube-apiserver, kube-controller-manager and kube-scheduler into
// settings of `coxswain server`, by the table in flags.tsv. Pure: no file is read, so the contents
// of the files that flags name are not checked. Any thread.

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "api/release.h"
#include "base/result.h"

namespace hosts::upstream_flags {

enum class Component { kApiServer, kControllerManager, kScheduler, kEtcd };

// "kube-apiserver", and so on.
std::string_view component_name(Component component);

struct Translation {
    // The flag of `coxswain` without dashes, and its value. Empty if no setting is needed.
    std::string key;
    std::string value;
    bool is_file = false;  // `value` names a file that the server reads
    std::string note;      // why no setting is needed
};

// `flag` has no dashes. InvalidArgument, as "--flag=value: reason", if the flag is unknown or
// rejected, or if the value asks for behavior that Coxswain does not have in `release`.
// kube-apiserver's
// --bind-address and --secure-port both return the key "listen-api", with their part of it.
base::Result<Translation> translate(Component component, std::string_view flag,
                                    std::string_view value, api::Release release);

// The gates that the values of --feature-gates set, if they have an effect. The last one wins.
// Fails as translate() does.
base::Result<api::GateSettings> parse_feature_gates(const std::vector<std::string>& values,
                                                    api::Release release);

struct TranslatedSetting {
    std::vector<std::string> values;  // several only for flags that can be repeated
    bool is_file = false;
};

struct TranslatedControlPlane {
    api::Release release;
    // By config.yaml key. "listen-api" is present if kube-apiserver is. The key "store"
    // (--etcd-servers) applies only to `coxswain apiserver`.
    std::map<std::string, TranslatedSetting> settings;
    // Lines such as "kube-apiserver --profiling=false: reason".
    std::vector<std::string> notes;
    std::vector<std::string> blockers;
};

// Each command line is a component's arguments without the program name, in any form that upstream
// accepts. It also covers omitted flags whose upstream default differs from Coxswain's, and reports
// components that disagree about a setting which they share in Coxswain. `release` applies
// unless a component names another.
TranslatedControlPlane translate_control_plane(
    const std::map<Component, std::vector<std::string>>& command_lines, api::Release release);

}  // namespace hosts::upstream_flags
