#pragma once
// The cluster specification: the settings that all control-plane nodes share, and the files that
// they name. It is stored as Keyring::settings, so it is sealed and part of every snapshot.
//
// The key "$FILES/NAME" holds a file's content. In values and in files, "$FILES/" stands for the
// directory in which a node has installed the files. That directory is named after their digest, so
// replacing config.yaml switches settings and files at once. Any thread.

#include <map>
#include <string>
#include <vector>

#include "api/codec/yaml_file.h"
#include "api/release.h"
#include "base/result.h"

namespace tools {

using api::kInstalledFiles;

inline constexpr std::string_view kSpecFiles = "$FILES/";

// The text by key, of a specification or of a config.yaml. config_of() tells what it means.
using Spec = std::map<std::string, std::vector<std::string>>;

// InvalidArgument names `source` and the line.
base::Result<Spec> parse_spec(std::string_view text, std::string_view source);
// From and to Keyring::settings. New input must pass check_settings_text() first.
base::Result<Spec> spec_from_lines(const std::vector<std::string>& lines);
std::vector<std::string> spec_lines(const Spec& spec);
// YAML for people, which parse_spec() reads back.
std::string spec_text(const Spec& spec);

// Reads an operator's file. A $FILES/NAME that it uses but does not define comes from the file NAME
// beside it. InvalidArgument for unknown, repeated or per-host keys, bad values or file names, more
// than 256 KiB, and a file beside it that differs from the one that it defines. Blocking.
base::Result<Spec> read_spec(const std::string& path);
base::Result<Spec> read_spec(const std::string& path, const std::string& text);
// InvalidArgument if a YAML file of `spec` has a key, a document or an admission plugin's entry
// that a node would ignore.
base::Status check_spec_files(const Spec& spec);

// In the host directory. Its settings take precedence over config.yaml, and no rollout changes
// them.
inline constexpr const char* kOverridesFile = "overrides.yaml";
// Empty without that file. InvalidArgument for a setting that all nodes must share. Blocking.
base::Result<Spec> read_overrides(const std::string& directory);

// Whether the setting is a node's identity or address, which a specification cannot hold.
bool is_per_host(std::string_view key);
// Whether nodes may differ in it without a warning. That includes is_per_host().
bool may_differ(std::string_view key);
// The setting's values for people, without credentials. "unset" if `spec` lacks it.
std::string show_setting(const Spec& spec, const std::string& key);
// The text of the file `key`, which begins with kSpecFiles. Empty if `spec` lacks it.
std::string spec_file(const Spec& spec, const std::string& key);
// Whether both have the same values for it, or both lack it.
bool agree_on(const Spec& a, const Spec& b, const std::string& key);
// Makes `to` agree with `from` on it.
void copy_setting(const Spec& from, const std::string& key, Spec* to);
// The keys that only one has, or whose values differ.
std::vector<std::string> differing_keys(const Spec& a, const Spec& b);
// Whether a server that runs `a` also runs `b`: they differ at most in their manifests, which it
// reads again for each use.
bool differ_only_in_manifests(Spec a, Spec b);

// If it is set, coxctl can add workers, and Nodes get pod CIDRs by default.
inline constexpr const char* kPodNetworkKey = "pod-network";
inline constexpr const char* kReleaseKey = "emulated-version";
// The Kubernetes version. InvalidArgument names kReleaseKey.
base::Result<api::Release> release_of(const Spec& spec);

struct NodePaths {
    std::string directory;  // --host-dir
    std::string state;
    bool is_adopted = false;  // from kubeadm, with further files in `directory`
};
// What coxctl puts into a config.yaml unless the specification has the key.
Spec default_settings(const NodePaths& node);
// What `spec` means for that node's config.yaml: with defaults and real paths, and without files.
Spec resolve_spec(const Spec& spec, const NodePaths& node);

// Writes the files below the host directory. Blocking.
base::Status install_spec_files(const Spec& spec, const std::string& directory);
// Deletes the installed files that the text `config` does not refer to. Blocking.
void remove_unused_spec_files(const std::string& directory, std::string_view config);

struct SpecChange {
    Spec from;  // both resolved
    Spec to;
};
// The text `config` after the change. A setting that does not have its value in `from` is an
// override, and stays. So do comments. Applying a change again has no effect.
base::Result<std::string> merge_spec(std::string config, const SpecChange& change);

}  // namespace tools
