#pragma once
// Called as etcd, kube-apiserver, kube-controller-manager or kube-scheduler, the binary is that
// program (docs/launchers.md). Main thread.

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "tools/coxswain/flags.h"

namespace tools {

struct UpstreamProgram {
    hosts::upstream_flags::Component component;
    const char* command;     // of `coxswain`, which does its job
    Commands own_flags = 0;  // which that command lacks

    // By argv[0], which is a path or a name.
    static std::optional<UpstreamProgram> find(std::string_view argv0);

    // Parses its arguments with `app`, and reads `flags`, which are those of `app`.
    // Returns false after --help or --version. InvalidArgument names the flag.
    base::Result<bool> configure(std::span<const std::string> arguments, CLI::App& app,
                                 CommandFlags& flags) const;

    // For a test fixture, which a killed test must not leave behind: the process gets SIGTERM when
    // its parent exits, unless it was started to run in the background. Block the signal first.
    static void follow_parent();
};

}  // namespace tools
