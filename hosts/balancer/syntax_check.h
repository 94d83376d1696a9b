#pragma once
// Has the installed HAProxy or keepalived check a generated configuration, because their releases
// differ in what they accept. Nothing is started or bound. Blocking; any thread.

#include <string>
#include <vector>

#include "base/result.h"

namespace tools {

// A program's command line that checks the file which a further `-f FILE` names.
struct SyntaxCheck {
    std::vector<std::string> command;
    const char* oldest_release = "";  // that the generated files support
};

// `peer_name` is HAProxy's own name in the `peers` section; "": the hostname.
SyntaxCheck haproxy_check(const std::string& program, const std::string& peer_name = "");
// keepalived also checks that the network interface exists.
SyntaxCheck keepalived_check(const std::string& program);

// InvalidArgument, with the program's output on one line, if it rejects `config`. The temporary
// file goes into the directory `scratch`; "": the system's temporary directory.
base::Status check_syntax(SyntaxCheck check, const std::string& config, const std::string& scratch);

}  // namespace tools
