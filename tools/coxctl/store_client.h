#pragma once
// What the store's commands share: where the store is, one blocking call of it, and how answers are
// printed. Main thread; the flags are the process's.

#include <boost/json/object.hpp>
#include <functional>
#include <string>
#include <vector>

#include "base/result.h"
#include "kvstore/admin/store_call.h"

namespace CLI {
class App;
}

namespace tools {

// Of the command line: --cluster or --endpoints, and --user, who is signed in at the first call.
// InvalidArgument when neither of the first two was given.
base::Result<Target> target();
// For what each member is asked alone: the same, or where only this host's master is known, with
// all members that it knows.
base::Result<Target> every_member();
// The same of other flags. `user`: "name:password", or a name whose password is asked for at the
// terminal.
base::Result<Target> make_target(const std::vector<std::string>& endpoints,
                                 const net::TlsFiles& tls, const std::string& user);
bool as_json();
const std::string& host_directory();
base::Millis call_timeout();

template <class Response, class Request>
base::Result<Response> call(const char* path, const Request& request) {
    TRY(const Target t, target());
    return call_at<Response>(t, path, request);
}

void print_json(const boost::json::value& value);
// Leases go by their id in hexadecimal, as etcdctl shows them.
base::Result<std::int64_t> lease_id(const std::string& text);

// A command with the flags that all have; `run` is called while the line is parsed.
CLI::App* store_command(CLI::App& parent, int* exit_code, const char* name, const char* help,
                        std::function<base::Status()> run);
// The same for one that asks no store: its only flag is --output.
CLI::App* file_command(CLI::App& parent, int* exit_code, const char* name, const char* help,
                       std::function<base::Status()> run);

}  // namespace tools
