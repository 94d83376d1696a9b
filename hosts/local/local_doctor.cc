#include "hosts/local/local_doctor.h"

#include <boost/json.hpp>
#include <filesystem>
#include <future>
#include <set>

#include "api/client/kubeconfig.h"
#include "base/file.h"
#include "hosts/doctor/api_facts.h"
#include "hosts/doctor/checks.h"
#include "hosts/local/cluster.h"
#include "hosts/node/last_exit.h"
#include "hosts/node/member_warning.h"
#include "hosts/supervisor/quarantine.h"
#include "hosts/system/log_evidence.h"
#include "hosts/system/process_probes.h"
#include "hosts/system/shell.h"
#include "kvstore/admin/key_calls.h"

namespace tools {

namespace {

struct LocalMember {
    std::string name;
    bool is_running = false;
    Target store;
    Fact<pb::StatusResponse> status;
    Fact<std::string> quorum;  // a linearizable read
    Fact<std::string> ready;   // /readyz
    Fact<base::ProcessStatus> process;
};

std::string cluster_cure(const std::string& words, const std::string& directory) {
    return fmt::format("coxctl cluster {} --dir {}", words, shell_word(directory));
}

class LocalDoctor {
  public:
    LocalDoctor(const Cluster& cluster, std::string directory, base::Millis timeout)
        : cluster_(cluster),
          directory_(std::move(directory)),
          up_(cluster_cure("up", directory_)),
          prober_{{"", cluster.admin_tls().value_or(net::ClientTls())},
                  std::chrono::steady_clock::now() + timeout} {}

    Diagnosis run() {
        if (!cluster_.is_running()) {
            checks_.add(Checks::kError, Check::kQuorum, "", "No member is running",
                        "Run " + up_ + ".");
            return out_;
        }
        std::vector<std::future<LocalMember>> probes;
        for (const ClusterMember& m : cluster_.members())
            probes.push_back(std::async(std::launch::async, [this, &m] { return probe(m); }));
        for (auto& one : probes)
            members_.push_back(one.get());
        check_members();
        check_alarms();
        check_daemons();
        if (!prober_.server.url.empty()) {
            check_kubeconfig();
            check_api();
        } else {
            out_.skipped.emplace_back(kApiChecks);
        }
        check_conditions();
        check_hashes();
        std::ranges::stable_partition(out_.findings, &Finding::is_error);
        return out_;
    }

  private:
    LocalMember probe(const ClusterMember& m) const {
        LocalMember out{.name = m.name, .is_running = cluster_.daemon(m.name).pid() != 0};
        if (!out.is_running) return out;
        const std::string url = cluster_.member_url(m, "client");
        const base::Millis timeout = prober_.time_left() * 3 / 10;
        out.store = cluster_.store(m).within(timeout);
        // With authentication on, this may be rejected by a healthy member.
        out.status = out.store.call(pb::StatusRequest());
        if (!responds(out)) return out;
        out.process = fetch_process_status(out.store);
        out.quorum = http_get(url + "/readyz/linearizable_read", prober_.server.tls, timeout);
        if (out.quorum)
            out.ready =
                http_get(cluster_.member_url(m, "api") + "/readyz", prober_.server.tls, timeout);
        return out;
    }

    static bool responds(const LocalMember& m) {
        return m.is_running && !m.status.failed(base::Code::kUnavailable) &&
               !m.status.failed(base::Code::kDeadlineExceeded);
    }

    // For the end of a sentence.
    std::string last_error_of(const std::string& name) const {
        const std::string error = fatal_error_in_log(read_tail(cluster_.daemon(name).log()));
        return error.empty() ? "" : "; it has exited: " + with_port_holders(error);
    }

    std::string restart_cure(const std::string& name) const {
        return fmt::format("Run {} && {}. If that does not help, read {}.",
                           cluster_cure("kill-member " + name, directory_), up_,
                           shell_word(cluster_.daemon(name).log()));
    }

    // The name of the process that serves the API for the member with this index.
    std::string api_server_of(std::size_t index) const {
        const auto separate = cluster_.processes();
        return separate.empty() ? members_[index].name : separate[index].name;
    }

    void check_members() {
        const bool has_quorum =
            std::ranges::any_of(members_, [](auto& m) { return bool(m.quorum); });
        // coxctl cluster up waits for every member, so all that hang must be killed before it.
        std::string kills;
        for (const LocalMember& m : members_)
            if (m.is_running && !responds(m))
                kills += cluster_cure("kill-member " + m.name, directory_) + " && ";
        const std::string cure = "Run " + kills + up_ + ".";
        for (std::size_t i = 0; i < members_.size(); ++i) {
            const LocalMember& m = members_[i];
            if (!m.is_running)
                checks_.add(Checks::kError, Check::kMember, m.name,
                            m.name + " is not running" + last_error_of(m.name),
                            fmt::format("{} If it exits again, read {}.", cure,
                                        shell_word(cluster_.daemon(m.name).log())));
            else if (!responds(m))
                checks_.add(Checks::kError, Check::kMember, m.name,
                            m.name + " runs, but does not respond: " + m.status.error(), cure);
            else if (const auto repair = m.process ? member_repair(*m.process) : "";
                     !repair.empty())
                checks_.add(Checks::kError, Check::kRepair, m.name,
                            fmt::format("{} {}", m.name, repair), cure);
            else if (has_quorum && !m.quorum)
                checks_.add(Checks::kError, Check::kIsolated, m.name,
                            m.name + " runs, but is not in contact with the leader",
                            restart_cure(m.name));
            else if (m.ready.failed() && cluster_.daemon(api_server_of(i)).pid() != 0)
                checks_.add(
                    Checks::kError, Check::kApiServer, m.name,
                    fmt::format("The API server of {} is not ready: {}", m.name, m.ready.error()),
                    restart_cure(api_server_of(i)));
            if (m.ready) prober_.server.url = cluster_.member_url(cluster_.members()[i], "api");
        }
        if (!has_quorum)
            checks_.add(Checks::kError, Check::kQuorum, "", "The datastore has no quorum", cure);
    }

    void check_alarms() const {
        const std::string& cluster = checks_.coxctl_flags;
        // The API servers are not ready during the alarm, so coxctl cluster up would wait in vain.
        std::string restart = cluster_cure("down", directory_);
        for (const LocalMember& m : members_)
            restart += " && " + cluster_cure("start-member " + m.name, directory_);
        const std::string raise = fmt::format(
            "Raise quota-backend-bytes in each member's settings in {}/m*/. Run {} && coxctl alarm "
            "disarm{} "
            "--timeout-ms 30000 && {}.",
            shell_word(directory_), restart, cluster, up_);
        for (const LocalMember& m : members_) {
            if (!responds(m) || !checks_.has(m.status, "the datastore of " + m.name)) continue;
            const std::string own =
                fmt::format("memberID:{} alarm:", m.status->header().member_id());
            for (const std::string& text : m.status->errors()) {
                if (!text.starts_with(own)) continue;
                const std::string alarm =
                    text.substr(own.size(), text.find(' ', own.size()) - own.size());
                checks_.add(Checks::kError, Check::kAlarm, m.name,
                            fmt::format("{} has raised the alarm {}", m.name, alarm),
                            alarm == "NOSPACE"
                                ? raise
                                : fmt::format("Read {}. Run coxctl alarm disarm{}.",
                                              shell_word(cluster_.daemon(m.name).log()), cluster));
            }
            if (const std::int64_t quota = m.status->dbsizequota();
                quota > 0 && m.status->dbsize() > quota / 5 * 4)
                checks_.add(Checks::kWarning, Check::kQuota, m.name,
                            fmt::format("The database of {} fills {}% of its quota", m.name,
                                        100 * m.status->dbsize() / quota),
                            raise);
        }
    }

    void check_conditions() {
        for (LocalMember& m : members_) {
            if (!responds(m)) out_.skipped.push_back("the data and the conditions of " + m.name);
            if (!checks_.has(m.process, "the conditions of " + m.name)) continue;
            // All local clusters of a host share the ports of the controllers and the scheduler.
            std::erase_if(m.process->conditions,
                          [](auto& c) { return c.is(base::ConditionType::kPort); });
            checks_.add_conditions(m.name, *m.process);
        }
        if (!cluster_.processes().empty())
            out_.skipped.emplace_back("the conditions of the processes other than the members");
    }

    // Each process has a directory with its configuration.
    void check_daemons() const {
        std::set<std::string> names;
        std::error_code unreadable;
        for (const auto& entry : std::filesystem::directory_iterator(directory_, unreadable))
            if (std::filesystem::exists(entry.path() / "config.yaml", unreadable))
                names.insert(entry.path().filename());
        if (cluster_.has_haproxy()) names.insert("haproxy");
        for (const LocalMember& m : members_)
            names.erase(m.name);
        for (const std::string& name : names)
            if (cluster_.daemon(name).pid() == 0)
                checks_.add(Checks::kError, Check::kProcess, name,
                            name + " is not running" + last_error_of(name), "Run " + up_ + ".");
    }

    void check_kubeconfig() const {
        if (!out_.findings.empty()) return;  // those may be the cause
        const auto use = [&]() -> base::Status {
            TRY(const auto admin, api::read_kubeconfig(cluster_.kubeconfig_path()));
            const ApiEndpoint server{
                (admin.client.tls ? "https://" : "http://") + admin.client.endpoint.to_string(),
                admin.client.tls.value_or(net::ClientTls()), prober_.time_left() / 3};
            TRY_VOID(server.call("GET", "/api/v1/namespaces/kube-system"));
            return {};
        };
        if (const base::Status used = use(); !used)
            checks_.add(
                Checks::kError, Check::kEndpoint, "",
                "admin.kubeconfig does not work: " + used.error().message,
                fmt::format("Run {} --to {}. That copy has a new kubeconfig.",
                            cluster_cure("clone", directory_), shell_word(directory_ + "-copy")));
    }

    base::Result<std::vector<std::string>> activities_under(const char* prefix) const {
        const auto member = std::ranges::find_if(members_, [](auto& m) { return bool(m.quorum); });
        StoreSession session(member->store.within(prober_.time_left()));
        TRY(const KeyValues found, read_prefix(session, prefix));
        std::vector<std::string> out;
        for (const auto& [name, kv] : found)
            out.push_back(name);
        return out;
    }

    // The checks of hosts, with cures for this cluster.
    void check_api() {
        auto scheduler =
            std::async(std::launch::async, [this] { return prober_.scheduler_canary(); });
        auto controllers =
            std::async(std::launch::async, [this] { return prober_.controllers_canary(); });
        facts_.kubelets = prober_.kubelets();
        facts_.apiservices = prober_.api_services();
        facts_.webhooks = prober_.webhooks();
        facts_.quarantine = activities_under(kQuarantinePrefix);
        facts_.crashes = activities_under(kCrashPrefix);
        facts_.scheduler = scheduler.get();
        facts_.controllers = controllers.get();
        // Those checks compare the holder with the names of hosts.
        for (Fact<Canary>* canary : {&facts_.scheduler, &facts_.controllers})
            if (*canary) (*canary)->lease_holder.clear();
        diagnose_api(checks_);
        if (facts_.webhooks && !facts_.webhooks->servers.empty())
            out_.skipped.emplace_back("the routes to the admission webhooks");
    }

    void check_hashes() {
        std::int64_t revision = INT64_MAX;
        for (const LocalMember& m : members_)
            if (m.quorum && m.status) revision = std::min(revision, m.status->header().revision());
        pb::HashKVRequest request;
        request.set_revision(revision);
        Groups hashes;
        std::set<std::int64_t> compactions;
        for (LocalMember& m : members_) {
            if (!m.quorum || !m.status) continue;
            m.store.timeout = prober_.time_left();
            Fact<pb::HashKVResponse> hash;
            hash = m.store.call(request);
            if (!checks_.has_scan(hash, "the data of " + m.name)) continue;
            hashes[std::to_string(hash->hash())].push_back(m.name);
            compactions.insert(hash->compact_revision());
        }
        if (compactions.size() > 1)
            out_.unfinished.emplace_back("the members' data, which is being compacted");
        else if (hashes.size() > 1)
            checks_.add(
                Checks::kError, Check::kHash, "",
                "The members' data has different hashes: " + Checks::groups_text(hashes),
                fmt::format("Run {} --to {}. In that copy, all members have the same data.",
                            cluster_cure("clone", directory_), shell_word(directory_ + "-copy")));
    }

    const Cluster& cluster_;
    const std::string directory_;
    const std::string up_;
    ApiProber prober_;  // its URL is that of a ready API server, or ""
    std::vector<LocalMember> members_;
    Facts facts_;
    Diagnosis out_;
    const Checks checks_{
        facts_, out_, "kubectl --kubeconfig " + shell_word(cluster_.kubeconfig_path()),
        " --cluster " + shell_word(directory_),
        fmt::format("Run {} && {}. If that does not help, read {}/*/log.",
                    cluster_cure("down", directory_), up_, shell_word(directory_))};
};

}  // namespace

base::Result<Diagnosis> diagnose_local_cluster(const std::string& directory, base::Millis timeout) {
    TRY(const Cluster cluster, Cluster::open_even_if_moved(directory));
    const std::string path = std::filesystem::path(cluster.kubeconfig_path()).parent_path();
    if (!cluster.has_moved()) return LocalDoctor(cluster, path, timeout).run();
    return Diagnosis{.findings = {{.is_error = true,
                                   .check = Check::kHost,
                                   .problem = "The cluster was moved or copied to this directory.",
                                   .cure = "Run " + cluster_cure("up", path) + "."}}};
}

base::Status write_local_support_bundle(const std::string& directory, const Diagnosis& diagnosis,
                                        const std::string& path) {
    constexpr std::size_t kLogBytes = std::size_t{1} << 20;
    TRY(const Cluster cluster, Cluster::open_even_if_moved(directory));
    SupportFiles files{{"findings.json", boost::json::serialize(diagnosis_json(diagnosis))}};
    for (const ClusterMember& m : cluster.members()) {
        const std::string log = base::read_file(cluster.daemon(m.name).log()).value_or("");
        files.emplace_back(m.name + ".log",
                           log.substr(log.size() - std::min(log.size(), kLogBytes)));
    }
    return write_support_archive(files, path);
}

}  // namespace tools
