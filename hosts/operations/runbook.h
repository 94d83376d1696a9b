#pragma once
// The recovery procedures of one cluster, written for its members, its endpoint and its bucket.
// Operators save them before an outage, so a page that follows a loss assumes nothing about which
// node has printed it. No page has a credential. Pure.

#include <cstdint>
#include <string>
#include <vector>

#include "hosts/settings/s3_options.h"

namespace tools {

struct RunbookFacts {
    struct Node {
        std::string name;  // empty if only its address is known
        std::string url;
        bool is_arbiter = false;
        bool is_worker = false;  // it runs pods too
    };
    std::string host;          // the name of the node that prints the runbook
    std::vector<Node> voters;  // not empty
    std::vector<Node> standbys;
    std::string cluster_id;  // in hex; empty if it is unknown
    std::string directory;   // of the host's files
    std::string state;       // the directory of its data and snapshots
    std::string api_ca;      // the file that verifies its API server
    std::uint16_t api_port = 6443;
    std::string vip;       // the one that the nodes serve themselves, if any
    std::string balancer;  // the URL of a load balancer on other hosts, if there is no VIP
    S3Options s3;          // without a URL, snapshots are not uploaded
    // Files outside the specification, which a new host needs before it restores a snapshot.
    std::vector<std::string> outside_files;
};

struct RunbookStep {
    std::string where;    // a node's name, or a description of hosts
    std::string command;  // for a shell, with placeholders in capitals; "": `text` says what to do
    std::string prints;   // a part of the output after a success
    std::string text;
    std::string only_if;  // a clause; "": the step always applies
};

struct RunbookPage {
    std::string name;  // for `coxctl runbook NAME`
    std::string title;
    std::string signs;  // the symptoms
    std::vector<RunbookStep> steps;
    std::string after;
    std::vector<std::string> aliases;  // other names that select this page
};

std::vector<RunbookPage> runbook(const RunbookFacts& facts);
// Markdown.
std::string to_text(const RunbookPage& page);

}  // namespace tools
