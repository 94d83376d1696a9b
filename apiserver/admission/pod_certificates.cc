// NodeRestriction of PodCertificateRequests. Signers believe what a request says, so a node asks
// only for its own pods, as they are.

#include <fmt/format.h>

#include <algorithm>

#include "api/proto/certificates_v1.pb.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/status.h"
#include "apiserver/admission/plugin.h"
#include "apiserver/auth/authorizer.h"

namespace apiserver {
namespace {

namespace core = api::core;

// What does not fit is no refusal, which kubelets take as final: the cache may be behind.
template <class T>
base::Result<api::Ptr<T>> named(const Admitting& write, const std::string& name,
                                const std::string& uid) {
    const auto& resource = api::resource_of<T>();
    const auto found = write.caches().of(resource).find(
        resource.storage_key(resource.namespaced ? write.write.namespace_name : "", name));
    if (found && api::meta_of(*found->object()).uid() == uid) return api::as<T>(found->object());
    return api::internal(
        fmt::format(R"(there is no {} "{}" with the UID "{}" named in the PodCertificateRequest)",
                    resource.kind, name, uid));
}

bool may_ask(const Admitting& write, const core::Pod& pod, std::string signer) {
    for (const auto& volume : pod.spec().volumes())
        for (const auto& source : volume.volumesource().projected().sources())
            if (source.podcertificate().signername() == signer) return true;
    std::ranges::replace(signer, '/', ':');
    const AccessRequest right{.verb = "request-serviceaccounts-podcertificate-signer",
                              .api_group = "certificates.k8s.io",
                              .resource = signer,
                              .name = pod.spec().serviceaccountname(),
                              .namespace_name = pod.metadata().namespace_()};
    return write.access.authorize(write.context.user, right).allowed;
}

}  // namespace

base::Status check_pod_certificate_asker(const Admitting& write) {
    const auto node = node_of(write.context.user);
    if (!node) return {};
    const auto& spec = write.object_as<api::certificates::PodCertificateRequest>()->spec();
    if (spec.nodename() != *node)
        return write.refuse(fmt::format(
            R"(PodCertificateRequest.Spec.NodeName="{}", which is not the requesting node "{}")",
            spec.nodename(), *node));
    TRY_VOID(named<core::Node>(write, *node, spec.nodeuid()));
    TRY(const auto pod, named<core::Pod>(write, spec.podname(), spec.poduid()));
    const auto refuse = [&](const std::string& why) {
        return write.refuse(fmt::format(R"(pod "{}" {})", api::key_of(*pod), why));
    };
    if (pod->spec().nodename() != *node)
        return refuse(fmt::format(
            R"(is not running on node "{}" named in the PodCertificateRequest)", *node));
    if (pod->metadata().annotations().contains("kubernetes.io/config.mirror"))
        return refuse("is a mirror pod");
    if (pod->spec().serviceaccountname() != spec.serviceaccountname())
        return refuse(
            fmt::format(R"(does not have the serviceAccountName "{}")", spec.serviceaccountname()));
    TRY_VOID(
        named<core::ServiceAccount>(write, spec.serviceaccountname(), spec.serviceaccountuid()));
    if (may_ask(write, *pod, spec.signername())) return {};
    return refuse(fmt::format(R"(does not mount a podCertificate projected volume for signer "{}")",
                              spec.signername()));
}

}  // namespace apiserver
