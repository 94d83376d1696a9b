// The findings as text, as JSON, and in a support bundle.

#include <boost/json.hpp>
#include <numeric>

#include "base/file.h"
#include "hosts/doctor/doctor.h"
#include "hosts/node/node_call.h"
#include "hosts/system/progress.h"
#include "hosts/system/retry.h"
#include "net/gzip.h"

namespace tools {

namespace {

constexpr std::size_t kTarBlock = 512;

// A regular file in POSIX's ustar format.
std::string tar_entry(const std::string& name, const std::string& content) {
    constexpr std::size_t kModeAt = 100, kChecksumAt = 148, kMagicAt = 257;
    std::string out = "coxswain-support/" + name;
    out.resize(kModeAt);
    // Mode, owner, group, size, time, a blank checksum and the type.
    out += fmt::format("0000600 0000000 0000000 {:011o} {:011o} {:8}0", content.size(),
                       std::time(nullptr), "");
    out.resize(kMagicAt);
    out += std::string("ustar") + '\0' + "00";
    out.resize(kTarBlock);
    out.replace(kChecksumAt, 7, fmt::format("{:07o}", std::accumulate(out.begin(), out.end(), 0)));
    out += content;
    out.resize((out.size() + kTarBlock - 1) / kTarBlock * kTarBlock);
    return out;
}

}  // namespace

std::string findings_text(const std::vector<Finding>& findings) {
    std::string out;
    for (const Finding& f : findings) {
        // It may quote another server.
        std::string problem = f.problem;
        std::ranges::replace_if(
            problem, [](unsigned char c) { return c < ' '; }, ' ');
        out += fmt::format("{:<8}{}\n{:<8}{}\n", f.is_error ? "ERROR" : "WARNING", problem, "",
                           f.cure);
    }
    return out;
}

json::value diagnosis_json(const Diagnosis& diagnosis) {
    const auto& [findings, unfinished, skipped] = diagnosis;
    const char* clean = unfinished.empty() ? "healthy" : "incomplete";
    const auto severity = [](const Finding& f) { return f.is_error ? "error" : "warning"; };
    json::array list;
    for (const Finding& f : findings)
        list.push_back(json::object{{"severity", severity(f)},
                                    {"check", f.name()},
                                    {"subject", f.subject},
                                    {"problem", f.problem},
                                    {"cure", f.cure}});
    return json::object{{"verdict", findings.empty() ? clean : severity(findings.front())},
                        {"findings", std::move(list)},
                        {"unfinished", json::value_from(unfinished)},
                        {"skipped", json::value_from(skipped)}};
}

std::vector<MemberState> print_checkup(const std::string& directory, std::string_view when) {
    const auto host = MasterHost::open(directory);
    if (!host || !host->runs()) return {};
    // A member that has just started publishes its client URL a moment later.
    retry_for(base::Millis(3000), [&] {
        const auto nodes = list_nodes(*host, host->client_url(), base::Millis(500));
        return !nodes ||
               std::ranges::none_of(*nodes, [](auto& node) { return node.client_url.empty(); });
    });
    const Facts facts = gather_facts(*host, {base::Millis(3000), true, true});
    auto findings = diagnose(facts).findings;
    // That is the usual reason for a restart.
    std::erase_if(findings, [&](const Finding& f) {
        return f.check == Check::kEdited && f.subject == host->name();
    });
    if (!findings.empty())
        fmt::print(stderr, "coxctl doctor reports {}:\n{}", when, findings_text(findings));
    return member_states(facts);
}

base::Status write_support_bundle(const MasterHost& host, Facts facts, const std::string& path) {
    for (MemberFacts& m : facts.members)
        if (m.process)
            m.metrics =
                http_get(m.node.client_url + "/metrics", host.tls().client(), base::Millis(5000));
    const auto log = host.recent_log();
    if (!log) say("the bundle lacks this node's log: {}", log.error().message);
    SupportFiles files{{"findings.json", json::serialize(diagnosis_json(diagnose(facts)))},
                       {"facts.json", json_of(facts)}};
    if (log) files.emplace_back("log", *log);
    return write_support_archive(files, path);
}

base::Status write_support_archive(const SupportFiles& files, const std::string& path) {
    std::string archive;
    for (const auto& [name, content] : files)
        archive +=
            tar_entry(name, name.ends_with("log") ? base::without_url_paths(content) : content);
    archive += std::string(2 * kTarBlock, '\0');
    net::Gzip gzip;
    gzip.add(net::Gzip::checksum(archive), archive.size());
    return base::write_file_atomic(
        path, std::string(net::Gzip::kHeader) + net::Gzip::compress(archive) + gzip.trailer(),
        0600);
}

}  // namespace tools
