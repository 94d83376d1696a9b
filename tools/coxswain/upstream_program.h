#pragma once
// Called as etcd, kube-apiserver, kube-controller-manager or kube-scheduler, the binary is that
// program (docs/launchers.md). Main thread.

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "tools/coxswain/config.h"

namespace tools {

struct UpstreamProgram {
    hosts::upstream_flags::Component component;
    const char* command;  // of `coxswain`, which does its job

    // By argv[0], which is a path or a name.
    static std::optional<UpstreamProgram> find(std::string_view argv0);

    // Parses its arguments into `config`, and sets up the log. `app` has the command's flags.
    // Returns false after --help or --version. InvalidArgument names the flag.
    base::Result<bool> configure(std::span<const std::string> arguments, CLI::App& app,
                                 Config* config) const;

    // A test that is killed must not leave its etcd and kube-apiserver behind, so these two get
    // SIGTERM when their parent exits, unless they were detached. Block the signal first.
    void follow_parent() const;
};

}  // namespace tools
