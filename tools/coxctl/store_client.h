#pragma once
// What coxctl's commands share: their common flags, the datastore or local cluster that those
// select, and one blocking call of it. Main thread; the flags are the process's.

#include <boost/json/object.hpp>
#include <functional>
#include <string>
#include <vector>

#include "hosts/coordination/requests.h"
#include "hosts/system/aliases.h"
#include "hosts/system/errors.h"
#include "kvstore/admin/store_call.h"
#include "tools/coxctl/output.h"

namespace CLI {
class App;
class Option;
}

namespace tools {

class Cluster;

// The datastore of the running command, with its user logged in. The first of these selects it:
// --cluster, --endpoints, --host-dir, COXCTL_CLUSTER_DIR, COXCTL_ENDPOINTS, this host's control
// plane, ETCDCTL_ENDPOINTS, and for an etcdctl_command() a listener on 127.0.0.1:2379.
// InvalidArgument if there is none.
base::Result<Target> target();
// Whether target() has selected this host's control plane.
bool targets_host();
// All members of a local cluster, with its administrator's certificate.
Target target_of(const Cluster& cluster);
// For what each member is asked alone: the same, or where only this host's master is known, with
// all members that it knows.
base::Result<Target> every_member();
// The same of other flags. `user`: "name:password", or a name whose password is asked for at the
// terminal.
base::Result<Target> make_target(const std::vector<std::string>& endpoints,
                                 const net::TlsFiles& tls, const std::string& user);
// True for -o json, and for -o yaml, with which print_json() prints YAML.
bool as_json();
bool as_yaml();
// The value of --host-dir, or of a host_command()'s --dir.
std::string& host_directory();
base::Millis call_timeout();
// Prints whichever of the two -o selects.
base::Status print_result(const boost::json::object& json, const std::string& text);

// 0, or 1 after a command has returned an error, unless the command has set another code.
int exit_code();
void set_exit_code(int code);

// Whether the running command has this flag on its command line, and not only from a variable.
bool has_flag(const std::string& name);

// A command that needs one of its own commands.
CLI::App* add_group(CLI::App& parent, const char* name, const char* help);
// A flag or an argument that must be given.
CLI::Option* add_required(CLI::App* command, const char* name, std::string& value,
                          const char* help);
// One whose default is `value`. Unless `choices` is empty, it takes only those.
CLI::Option* add_text(CLI::App* command, const char* name, std::string& value, const char* help,
                      const std::vector<std::string>& choices = {});
// A flag with bounds. Its default is `value`.
CLI::Option* add_number(CLI::App* command, const char* name, int& value, const char* help,
                        int least, int most);
// A flag whose values may also be separated by commas.
CLI::Option* add_list(CLI::App* command, const char* name, std::vector<std::string>& values,
                      const char* help);
// A flag with a duration such as 5s.
CLI::Option* add_duration(CLI::App* app, const char* name, const char* help,
                          const std::function<void(base::Millis)>& set);

// Adds --cluster and its variable.
CLI::Option* add_cluster_option(CLI::App* command);
// The directory that those name. Empty if neither does, or if a flag selects another target.
std::string local_cluster_directory();
// Opens it. Errors name the flag or the variable.
base::Result<Cluster> open_local_cluster();
// The path of its kubeconfig, or "" if no local cluster is named.
base::Result<std::string> local_kubeconfig();

// The flags of an etcdctl_command(). Zero and "" mean that the flag was not given.
struct EtcdctlFlags {
    std::string write_out;
    bool is_hex = false;
    bool is_debug = false;
    base::Millis dial_timeout{0};
    base::Millis keepalive_time{0};
    base::Millis keepalive_timeout{0};
};
const EtcdctlFlags& etcdctl_flags();

// Target::call() on target().
template <class Request>
base::Result<ResponseTo<Request>> call(const Request& request) {
    TRY(const Target store, target());
    return store.call(request);
}

// Leases go by their id in hexadecimal, as etcdctl shows them.
base::Result<std::int64_t> lease_id(const std::string& text);
// Prompts on the terminal, without echo. InvalidArgument with `hint` if there is none.
base::Result<std::string> read_password(const std::string& prompt, const std::string& hint);

// A command without flags. `run` is called while the line is parsed, and its error is printed.
CLI::App* plain_command(CLI::App& parent, const char* name, const char* help,
                        std::function<base::Status()> run);
// The same with the flags that select a datastore.
CLI::App* store_command(CLI::App& parent, const char* name, const char* help,
                        std::function<base::Status()> run);
// The same with etcdctl's global flags, for a command that prints through responses.h.
CLI::App* etcdctl_command(CLI::App& parent, const char* name, const char* help,
                          std::function<base::Status()> run);
// The same for one that asks no store: its only flag is --output.
CLI::App* file_command(CLI::App& parent, const char* name, const char* help,
                       std::function<base::Status()> run);

}  // namespace tools
