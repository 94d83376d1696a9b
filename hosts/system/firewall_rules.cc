#include "hosts/system/firewall_rules.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <boost/algorithm/string/trim.hpp>

#include "base/ascii.h"
#include "base/file.h"
#include "base/program.h"
#include "hosts/system/log_evidence.h"
#include "hosts/system/text.h"

namespace tools {

namespace {

bool mentions_any(std::string_view text, const std::vector<std::string>& words) {
    return std::ranges::any_of(words, [&](auto& word) { return text.find(word) != text.npos; });
}

bool drops_packets(const std::string& rule) {
    return mentions_any(" " + base::to_lower(rule), {" drop", " reject", "\"reject\""});
}

// Counters would make each report differ from the last.
std::string without_counter(std::string rule) {
    const std::size_t at = rule.find("counter packets "), bytes = rule.find(" bytes ", at);
    if (bytes == rule.npos) return rule;
    const std::size_t end = rule.find(' ', bytes + std::string_view(" bytes ").size());
    return rule.erase(at, end == rule.npos ? end : end + 1 - at);
}

std::string output_of(std::vector<std::string> command) {
    const auto run = base::run_program({.command = std::move(command), .merges_errors = true},
                                       std::chrono::seconds(2));
    return run && run->exit.is_success() ? run->output : "";
}

}  // namespace

std::vector<std::string> dropping_rules_in(std::string_view ruleset) {
    std::vector<std::string> out;
    std::string table, chain;
    for (std::string& line : lines_of(ruleset)) {
        boost::trim(line);
        const std::string heading = line.substr(0, line.find(" {"));
        if (line.starts_with("table "))
            table = heading;
        else if (line.starts_with("chain "))
            chain = heading;
        else if (drops_packets(line) &&
                 !mentions_any(table, {" kube-", " coxswain", " flannel-", " cni_"}))
            out.push_back(as_clause(fmt::format("{} {}: {}", table, chain, without_counter(line))));
    }
    return out;
}

std::vector<std::string> dropping_rules(const std::string& nft) {
    std::vector<std::string> out = dropping_rules_in(output_of({nft, "list", "ruleset"}));
    // Listing a table that does not exist would create it.
    for (const auto& table : lines_of(base::read_file("/proc/net/ip_tables_names").value_or("")))
        for (const auto& line : lines_of(output_of({"iptables-legacy", "-t", table, "-S"})))
            if (drops_packets(line)) out.push_back(as_clause("iptables-legacy " + line));
    return out;
}

std::string rules_about(const std::vector<std::string>& rules,
                        const std::vector<std::string>& words) {
    constexpr std::size_t kShown = 3;
    std::vector<std::string> out;
    for (const std::string& rule : rules)
        if (mentions_any(rule, words) ||
            !mentions_any(rule, {"addr ", "port ", " -s ", " -d ", "ct state invalid"}))
            out.push_back(rule);
    std::ranges::stable_partition(out, [&](auto& rule) { return mentions_any(rule, words); });
    out.resize(std::min(out.size(), kShown));
    return out.empty() ? "" : fmt::format("[{}]", fmt::join(out, "], ["));
}

}  // namespace tools
