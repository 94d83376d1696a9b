// `coxctl doctor`, for hosts and for a local cluster.

#include <CLI/CLI.hpp>
#include <boost/json.hpp>

#include "base/file.h"
#include "hosts/local/cluster.h"
#include "hosts/local/local_doctor.h"
#include "hosts/worker/worker_host.h"
#include "tools/coxctl/host_commands.h"
#include "tools/coxctl/store_client.h"

namespace tools {
namespace {

struct DoctorFlags {
    DoctorOptions options{.allows_for_latency = true};
    std::string bundle;
};

// Without them, every member would seem unreachable.
base::Status check_own_certificates(const hosts::HostFiles& files) {
    for (const std::string& file : {files.authority(), files.master()})
        if (!net::parse_certificate(base::read_file(file).value_or("")))
            return base::data_loss(file +
                                   " has no readable certificate; coxctl certs renew replaces it");
    return {};
}

// Returns the exit code.
int print_diagnosis(const Diagnosis& diagnosis, bool is_only_worker) {
    const auto& [findings, unfinished, skipped] = diagnosis;
    const auto errors = std::ranges::count(findings, true, &Finding::is_error);
    if (!as_json() && !unfinished.empty())
        fmt::print("Not checked in full: {}.\n", fmt::join(unfinished, "; "));
    if (as_json())
        print_json(diagnosis_json(diagnosis));
    else if (findings.empty() && is_only_worker)
        fmt::print("This worker is healthy. A control-plane node can check the whole cluster.\n");
    else if (findings.empty())
        fmt::print("{}\n", unfinished.empty() ? "The cluster is healthy."
                                              : "The other checks found no fault.");
    else
        fmt::print("{}Errors: {}. Warnings: {}.\n", findings_text(findings), errors,
                   std::ssize(findings) - errors);
    if (!as_json() && !skipped.empty()) fmt::print("Not checked: {}.\n", fmt::join(skipped, "; "));
    if (!findings.empty()) return errors > 0 ? 1 : 2;
    return unfinished.empty() ? 0 : 3;
}

base::Status report_bundle(const base::Status& written, const std::string& path) {
    if (!written) return written.error().with_context("--bundle");
    say("wrote {}", path);
    return {};
}

base::Status examine_local_cluster(const std::string& directory, const DoctorFlags& given) {
    const auto diagnosis = diagnose_local_cluster(directory, given.options.timeout);
    if (!diagnosis) {
        TRY_VOID(open_local_cluster());  // its error names the flag
        return diagnosis.error();
    }
    set_exit_code(print_diagnosis(*diagnosis, false));
    if (given.bundle.empty()) return {};
    return report_bundle(write_local_support_bundle(directory, *diagnosis, given.bundle),
                         given.bundle);
}

base::Status run_doctor(const DoctorFlags& given) {
    if (const std::string local = local_cluster_directory(); !local.empty())
        return examine_local_cluster(local, given);
    const auto host = MasterHost::open(host_directory());
    if (!host && Cluster::open_even_if_moved(host_directory()))
        return examine_local_cluster(host_directory(), given);
    const base::Status usable = host ? check_own_certificates(host->files()) : host.error();
    Facts facts =
        usable ? gather_facts(*host, given.options) : Facts{.host_error = usable.error().message};
    if (has_worker(host_directory())) {
        facts.is_only_worker = !host && host.error().code == base::Code::kNotFound;
        for (const std::string& line : worker_problems())
            if (!facts.kubelets || !facts.kubelets->problems.contains(line))
                facts.worker_problems.push_back(line);
    }
    set_exit_code(print_diagnosis(diagnose(facts), facts.is_only_worker));
    if (given.bundle.empty() || !host) return {};
    return report_bundle(write_support_bundle(*host, facts, given.bundle), given.bundle);
}

}  // namespace

void add_doctor_command(CLI::App& app) {
    static DoctorFlags given;
    auto* doctor = host_command(
        app, "doctor",
        "Check the whole cluster, and print each fault with its cure. The exit code is 1 for "
        "errors, 2 if there are only warnings, and 3 if a check did not finish.",
        [] { return run_doctor(given); });
    add_cluster_option(doctor);
    add_timeout_option(doctor, &given.options.timeout,
                       "Time for all checks together. On a slow control-plane node, the default "
                       "grows to at most 60s.")
        ->each([](const std::string&) { given.options.allows_for_latency = false; });
    doctor->add_option("--bundle", given.bundle,
                       "Also write a support archive (.tar.gz) without secrets to this path.");
}

}  // namespace tools
