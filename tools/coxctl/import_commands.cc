// `coxctl import`: the content of an etcd, or of another Coxswain, into this store.

#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <chrono>

#include "base/counted.h"
#include "hosts/coordination/presence.h"
#include "kvstore/admin/import.h"
#include "tools/coxctl/store_client.h"
#include "tools/coxctl/commands.h"

namespace tools {

namespace {

struct ImportFlags {
    std::vector<std::string> from;
    std::string snapshot;
    net::TlsFiles tls;
    std::string user;
    ImportOptions options{.presence_prefix = std::string(hosts::kPresencePrefix)};
};

base::Status import_all(const ImportFlags& flags) {
    TRY(const Target to, target());
    if (flags.from.empty() == flags.snapshot.empty())
        return base::invalid_argument("specify exactly one of --from and --from-snapshot");
    std::optional<StoreSession> source;
    std::unique_ptr<ImportSource> reader;
    if (flags.snapshot.empty()) {
        TRY(auto from, in_context(make_target(flags.from, flags.tls, flags.user), "--from"));
        source.emplace(from);
        reader = make_api_source(*source, flags.options.prefix);
    } else {
        TRY(reader, open_snapshot_source(flags.snapshot, flags.options.prefix));
    }
    StoreSession destination(to);
    // On a terminal a line that changes; in a log one every few seconds.
    const bool is_terminal = ::isatty(STDERR_FILENO) != 0;
    base::SteadyTime told;
    const auto done =
        run_import(*reader, destination, flags.options, [&](const ImportCounts& counts) {
            const auto now = std::chrono::steady_clock::now();
            if (now - told < base::Millis(is_terminal ? 200 : 5000)) return;
            told = now;
            fmt::print(stderr, "{}{}, {} bytes, {}{}",
                       is_terminal ? "\r" : "import: ", base::counted(counts.keys, "key"),
                       counts.bytes, base::counted(counts.leases, "lease"),
                       is_terminal ? "" : "\n");
        });
    if (is_terminal) fmt::print(stderr, "\n");
    if (!done) return done.error();
    if (!flags.options.users)
        if (const auto accounts = reader->accounts(); accounts && !accounts->users.empty())
            fmt::print(stderr, "import: skipping the source's {}; add --users to copy users\n",
                       base::counted(accounts->users.size(), "user"));
    if (as_json())
        return print_json(json::object{{"revision", done->revision},
                                       {"keys", done->keys},
                                       {"bytes", done->bytes},
                                       {"leases", done->leases},
                                       {"expired", done->expired},
                                       {"roles", done->roles},
                                       {"users", done->users},
                                       {"locked", done->locked}}),
               base::Status();
    fmt::print("imported {} ({} bytes) and {} as of revision {}{}\n",
               base::counted(done->keys, "key"), done->bytes, base::counted(done->leases, "lease"),
               done->revision,
               done->expired > 0
                   ? "; skipped " + base::counted(done->expired, "key") + " whose lease expired"
                   : "");
    if (flags.options.users) {
        fmt::print("imported {} and {}\n", base::counted(done->roles, "role"),
                   base::counted(done->users, "user"));
        if (done->locked > 0)
            fmt::print(
                "{} of the users {} a new password: a running source does not expose password "
                "hashes\n",
                done->locked, done->locked == 1 ? "needs" : "need");
    }
    return {};
}

}  // namespace

void add_import_command(CLI::App& app) {
    static ImportFlags flags;
    auto* command = store_command(app, "import",
                                  "Copy the keys of a running etcd or Coxswain cluster, or of an "
                                  "etcd snapshot, into this datastore.",
                                  [] { return import_all(flags); });
    add_list(command, "--from", flags.from, "Endpoints (host:port) of the source cluster.");
    command->add_option("--from-snapshot", flags.snapshot,
                        "Read from this etcdctl snapshot save file instead of a running cluster.");
    command->add_option("--from-cacert", flags.tls.ca,
                        "CA file (PEM) that verifies the source's serving certificates.");
    command->add_option("--from-cert", flags.tls.certificate,
                        "Client certificate (PEM) to present to the source.");
    command->add_option("--from-key-file", flags.tls.key, "Private key (PEM) for --from-cert.");
    command->add_option("--from-user", flags.user, "Credentials for the source, as name:password.");
    command->add_option("--prefix", flags.options.prefix,
                        "Import only the keys that have this prefix.");
    command->add_flag("--users", flags.options.users,
                      "Also import users and roles. Passwords are imported only from a snapshot.");
    command->add_flag("--force", flags.options.force,
                      "Import even if the target already has keys in the range, overwriting those "
                      "that the source also has.");
    command
        ->add_option("--ops-per-txn", flags.options.ops_per_txn,
                     "Maximum number of keys per transaction. It must not exceed the target's "
                     "--max-txn-ops.")
        ->check(CLI::Range(1, 100'000))
        ->capture_default_str();
}

}  // namespace tools
