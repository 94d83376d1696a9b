#include "hosts/balancer/syntax_check.h"

#include <fmt/format.h>

#include <boost/algorithm/string/replace.hpp>
#include <boost/algorithm/string/trim.hpp>

#include "base/file.h"
#include "base/program.h"
#include "hosts/system/temporary_directory.h"

namespace tools {

SyntaxCheck haproxy_check(const std::string& program, const std::string& peer_name) {
    SyntaxCheck out{.command = {program, "-c"}, .oldest_release = "HAProxy 2.4"};
    if (!peer_name.empty()) out.command.insert(out.command.end(), {"-L", peer_name});
    return out;
}

SyntaxCheck keepalived_check(const std::string& program) {
    return {.command = {program, "-t"}, .oldest_release = "keepalived 2.2"};
}

base::Status check_syntax(SyntaxCheck check, const std::string& config,
                          const std::string& scratch) {
    constexpr std::chrono::seconds kTimeout{30};
    constexpr std::size_t kMaxOutputBytes = 2000;
    TRY(const TemporaryDirectory directory, make_temporary_directory(scratch));
    const std::string file = *directory + "/config";
    TRY_VOID(base::write_file_atomic(file, config, 0600));
    const std::string name = check.command.at(0) + " " + check.command.at(1);
    check.command.insert(check.command.end(), {"-f", file});
    TRY(auto run,
        base::run_program({.command = std::move(check.command), .merges_errors = true}, kTimeout));
    if (run.exit.is_success()) return {};
    boost::trim(run.output);
    boost::replace_all(run.output, *directory + "/", "");
    boost::replace_all(run.output, "\n", "; ");
    return base::invalid_argument(fmt::format(
        "{} rejects the new configuration, which needs {} or later: {}", name, check.oldest_release,
        run.output.empty() ? run.exit.text() : run.output.substr(0, kMaxOutputBytes)));
}

}  // namespace tools
