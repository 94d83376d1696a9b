// Signing requests: whose they are, and who may approve and sign them.

#include <fmt/format.h>

#include <algorithm>

#include "api/proto/certificates_v1.pb.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/admission/plugin.h"
#include "apiserver/auth/authorizer.h"
#include "apiserver/auth/gc_fields.h"
#include "api/kinds/pem.h"

namespace apiserver {

using SigningRequest = api::certificates::CertificateSigningRequest;

namespace {

// By the signer's name, or by all of its domain.
bool may(const Admitting& write, const char* verb, const std::string& signer) {
    AccessRequest request;
    request.verb = verb;
    request.api_group = "certificates.k8s.io";
    request.resource = "signers";
    for (const std::string& name : {signer, signer.substr(0, signer.find('/')) + "/*"}) {
        request.name = name;
        if (write.access.authorize(write.context.user, request).allowed) return true;
    }
    return false;
}

base::Status check(const Admitting& write, const char* verb) {
    const std::string& signer = write.old_as<SigningRequest>()->spec().signername();
    if (may(write, verb, signer)) return {};
    return write.refuse(
        fmt::format("user not permitted to {} requests with signerName \"{}\"", verb, signer));
}

}  // namespace

// Who signs goes by who asked.
base::Status sign_request(const Admitting& write) {
    auto* spec = write.object_as<SigningRequest>()->mutable_spec();
    const User& user = write.context.user;
    spec->set_username(user.name);
    spec->set_uid(user.uid);
    if (user.uid.empty()) spec->clear_uid();
    spec->mutable_groups()->Assign(user.groups.begin(), user.groups.end());
    spec->clear_extra();
    for (const auto& [key, values] : user.extra)
        (*spec->mutable_extra())[key].mutable_items()->Assign(values.begin(), values.end());
    return {};
}

base::Status check_attester(const Admitting& write) {
    using Bundle = api::certificates::ClusterTrustBundle;
    const auto& spec = write.object_as<Bundle>()->spec();
    const bool is_same = only_gc_fields_differ(write.subject(), write.write.old.get());
    if (spec.signername().empty() || is_same || may(write, "attest", spec.signername())) return {};
    return write.refuse(
        fmt::format("user not permitted to attest for signerName \"{}\"", spec.signername()));
}

// Administrators are not made by signing.
base::Status check_request_subject(const Admitting& write) {
    constexpr std::string_view kClients = "kubernetes.io/kube-apiserver-client";
    const auto& spec = write.object_as<SigningRequest>()->spec();
    if (spec.signername() != kClients) return {};
    const auto asked = kinds::read_signing_request(spec.request());
    if (asked &&
        std::ranges::find(asked->organizations, kMastersGroup) != asked->organizations.end())
        return write.refuse(
            fmt::format("use of {} signer with {} group is not allowed", kClients, kMastersGroup));
    return {};
}

base::Status check_approval(const Admitting& write) {
    return check(write, "approve");
}

base::Status check_signature(const Admitting& write) {
    const auto& now = *write.object_as<SigningRequest>();
    const auto& old = *write.old_as<SigningRequest>();
    if (now.status().certificate() == old.status().certificate() &&
        std::ranges::equal(now.status().conditions(), old.status().conditions(), api::equivalent))
        return {};
    return check(write, "sign");
}

base::Status check_pod_certificate_signer(const Admitting& write) {
    using PodRequest = api::certificates::PodCertificateRequest;
    constexpr std::int64_t kSkewS = 300;
    const auto& now = *write.object_as<PodRequest>();
    if (api::equivalent(now.status(), write.old_as<PodRequest>()->status())) return {};
    const auto refuse = [&](api::FieldError error) {
        return api::invalid(write.resource, write.write.name, {std::move(error)});
    };
    const auto& begins = now.status().notbefore();
    if (now.status().has_notbefore() &&
        std::abs(begins.seconds() - api::to_time(api::wall_now()).seconds()) >= kSkewS)
        return refuse(api::FieldError::invalid_raw(
            "status.notBefore", api::to_json(begins),
            "must be set to within 5 minutes of kube-apiserver's current time"));
    const std::string& signer = now.spec().signername();
    if (may(write, "sign", signer)) return {};
    return refuse(api::FieldError::forbidden(
        "spec.signerName", fmt::format(R"(User "{}" is not permitted to "sign" for signer "{}")",
                                       write.context.user.name, signer)));
}

}  // namespace apiserver
