#pragma once
// The examples of coxswain's help, manual pages and reference, in the format of add_examples().
// command_line_test.py checks that each command has one, and that each is a valid command line.

#include <string_view>

namespace tools {

inline constexpr std::string_view kCoxswainExamples = R"(
# Run the node that coxctl init or coxctl join has configured, as its systemd unit does.
coxswain server --config /etc/coxswain/config.yaml
# Run one member on loopback, without TLS or authentication.
coxswain server --insecure --data-dir /tmp/server
# Run one member on loopback, without TLS or authentication.
coxswain store --insecure --data-dir /tmp/store
# Run from a directory of coxctl separate issue.
coxswain apiserver --config /etc/coxswain-apiserver/config.yaml
coxswain controllers --config /etc/coxswain-controllers/config.yaml
coxswain scheduler --config /etc/coxswain-scheduler/config.yaml
# Add nodes to a server that runs with --insecure.
coxswain hollow-nodes --count 100 --server http://127.0.0.1:6443 --insecure
coxswain simulate scenario.yaml --html report.html
# Find out what the loss of a zone or a node, or an upgrade, takes down.
coxswain simulate check --kubeconfig ~/.kube/config
coxswain simulate size scenario.yaml
coxswain translate-flags kube-apiserver --audit-log-maxage=30 -- kube-scheduler --v=2
)";

}  // namespace tools
