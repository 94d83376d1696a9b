#pragma once
// What to do when something of a cluster is lost, for this cluster: its masters' names and
// addresses, this host's paths. Pure.

#include <string>
#include <vector>

namespace tools {

struct RunbookFacts {
    struct Master {
        std::string name;
        std::string url;  // of its peers' port
    };
    std::string host;  // the master that is asked
    std::vector<Master> masters;
    std::vector<Master> standbys;
    std::string directory;  // its files
    std::string state;      // its data and snapshots
    std::string api_ca;     // the file that verifies its API server
    bool has_vip = false;
};

struct RunbookStep {
    std::string where;    // a master's name, or a description of a host
    std::string command;  // as a shell takes it; "": `text` says what is to be done
    std::string prints;   // a part of what it prints when all is well
    std::string text;
};

struct RunbookPage {
    std::string name;  // for `coxctl runbook NAME`
    std::string title;
    std::string signs;  // by which one knows
    std::vector<RunbookStep> steps;
    std::string after;
};

std::vector<RunbookPage> runbook(const RunbookFacts& facts);
// Markdown.
std::string to_text(const RunbookPage& page);

}  // namespace tools
