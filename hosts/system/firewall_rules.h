#pragma once
// The rules of this host's firewall that drop or reject packets. They are evidence for a connection
// that a probe has seen fail.

#include <string>
#include <string_view>
#include <vector>

namespace tools {

// Those in the output of `nft list ruleset`, each as "TABLE CHAIN: RULE". It omits the tables of
// the node programs and of coxctl. Pure.
std::vector<std::string> dropping_rules_in(std::string_view ruleset);

// Those of nftables and of legacy iptables. Empty without root, or without those programs.
// Blocking; any thread.
std::vector<std::string> dropping_rules(const std::string& nft = "nft");

// The first few of `rules` that contain one of `words`, or that name no address and no port, as a
// list for a sentence. Empty if there is none. Pure.
std::string rules_about(const std::vector<std::string>& rules,
                        const std::vector<std::string>& words);

}  // namespace tools
