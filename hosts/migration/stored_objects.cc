// KubeadmNode::check_objects().

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "api/beta_versions.h"
#include "api/codec/envelope.h"
#include "api/proto/core_v1_node.pb.h"
#include "api/scheme.h"
#include "base/ascii.h"
#include "base/bytes.h"
#include "base/counted.h"
#include "base/pem.h"
#include "hosts/migration/kubeadm_node.h"

namespace tools {
namespace {

// Why Coxswain could not decode the value, or "".
std::string problem_of(std::string_view value) {
    if (!api::is_envelope(value)) {
        const auto type = api::peek_type(value);
        return type && api::is_convertible_beta(*type)
                   ? "stored as JSON of a beta version; rewrite them with kubectl replace"
                   : "";
    }
    const auto envelope = api::decode_envelope(value);
    if (!envelope) return "corrupt; delete them";
    const auto& [version, kind] = envelope->type;
    if (kind == "RangeAllocation" || api::find_kind(version, kind) != nullptr ||
        api::is_convertible_beta(envelope->type))
        return "";
    return fmt::format(
        "stored as {} {}, which Coxswain does not serve; rewrite them with kubectl replace, or "
        "delete them",
        version, kind);
}

void note_kubelet(std::string_view value, std::map<std::string, std::string>* kubelets) {
    const auto envelope = api::decode_envelope(value);
    k8s::io::api::core::v1::Node node;
    if (envelope && node.ParseFromString(std::string(envelope->raw)))
        kubelets->emplace(node.status().nodeinfo().kubeletversion(), node.metadata().name());
}

// Whether `object`, which is in any encoding, contains the certificate as PEM text.
bool contains_certificate(std::string_view object, std::string_view certificate) {
    return std::ranges::any_of(base::pem_blocks(certificate), [object](const base::PemBlock& one) {
        return base::contains(object, base::trim(one.text, " \t\r\n"));
    });
}

}  // namespace

base::Status KubeadmNode::check_objects(ImportSource& source) {
    std::map<std::string, std::pair<std::size_t, std::string>> problems;  // count and example
    std::string published_cas;
    for (;;) {
        TRY(const auto page, source.next());
        if (page.empty()) break;
        for (const auto& kv : page) {
            if (kv.key() == "/registry/configmaps/kube-system/extension-apiserver-authentication")
                published_cas = kv.value();
            if (kv.key().starts_with("/registry/minions/")) note_kubelet(kv.value(), &kubelets);
            const std::string problem = problem_of(kv.value());
            if (!problem.empty() && problems[problem].first++ == 0)
                problems[problem].second = kv.key();
        }
    }
    if (!published_cas.starts_with("k8s:enc:") &&
        !contains_certificate(published_cas, keyring.api_cas().front().pair.certificate))
        blockers.push_back("the data does not belong to the cluster of " +
                           api_server.value("client-ca-file") + "; use that cluster's own files");
    for (const auto& [problem, found] : problems)
        blockers.push_back(fmt::format("{}, such as {}, {} {}",
                                       base::counted(found.first, "object"), found.second,
                                       found.first == 1 ? "is" : "are", problem));
    return {};
}

}  // namespace tools
