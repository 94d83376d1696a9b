#include "api/kinds/pod_certificates.h"

#include <fmt/format.h>

#include "api/proto/certificates_v1.pb.h"
#include "api/util.h"
#include "api/kinds/conditions.h"
#include "api/kinds/core/signer_name.h"
#include "api/kinds/go_json.h"
#include "api/kinds/pem.h"

namespace kinds {
namespace {

using Request = api::certificates::PodCertificateRequest;
using Status = api::certificates::PodCertificateRequestStatus;

// An error whose value is not shown.
void refuse(const Place& at, std::string why) {
    at.invalid_json("", std::move(why));
}

void check_key(const std::string& stub, const Place& at) {
    constexpr std::size_t kLongest = 10 << 10;
    if (stub.size() > kLongest) return at.too_long(kLongest);
    const auto key = key_of_request(stub);
    if (!key)
        refuse(at, "must be a valid PKCS#10 CSR");
    else if (key->type == "RSA" && key->bits != 3072 && key->bits != 4096)
        at.invalid(fmt::format("{}-bit modulus", key->bits),
                   "RSA keys must have modulus size 3072 or 4096");
    else if (key->type == "EC" && key->curve != "P-256" && key->curve != "P-384" &&
             key->curve != "P-521")
        at.invalid("curve " + key->curve,
                   "elliptic public keys must use curve P256, P384, or P521");
    else if (key->type != "RSA" && key->type != "EC" && key->type != "ED25519")
        refuse(at, "unknown public key type; supported types are Ed25519, ECDSA, and RSA");
    else if (!bad_signing_request(stub).empty())
        refuse(at, "invalid signature");
}

void check_new(const Request& request, const Place& root) {
    constexpr std::size_t kLongestUid = 128;
    const auto& spec = request.spec();
    const Place at = root / "spec";
    check_signer(spec.signername(), at / "signerName");
    check_user_annotations(spec.unverifieduserannotations(), at / "unverifiedUserAnnotations");
    const auto names = [&](const std::string& what, const std::string& name,
                           const std::string& uid) {
        (at / (what + "Name")).obeys(name, api::bad_dns1123_subdomain);
        if (uid.empty()) (at / (what + "UID")).invalid(uid, "must not be empty");
        if (uid.size() > kLongestUid) (at / (what + "UID")).too_long(kLongestUid);
    };
    names("pod", spec.podname(), spec.poduid());
    names("serviceAccount", spec.serviceaccountname(), spec.serviceaccountuid());
    names("node", spec.nodename(), spec.nodeuid());
    const auto asked = spec.maxexpirationseconds(),
               most = longest_pod_certificate_s(spec.signername());
    if (asked < kShortestPodCertificateS || asked > most)
        (at / "maxExpirationSeconds")
            .invalid_number(asked, fmt::format("must be in the range [{}, {}]",
                                               kShortestPodCertificateS, most));
    if (spec.stubpkcs10request().empty())
        refuse(
            at,
            "exactly one of (stubPKCS10Request) or (pkixPublicKey, proofOfPossession) must be set");
    else
        check_key(spec.stubpkcs10request(), at / "stubPKCS10Request");
}

void check_update(const Request& now, const Request& old, const Place& at) {
    if (!api::equivalent(now.spec(), old.spec()))
        (at / "spec").invalid_json(go_json(now.spec()), "field is immutable");
}

// --- the answer

std::string state_of(const Request& request) {
    const auto& all = request.status().conditions();
    return all.empty() ? "Pending" : all[0].type();
}

void check_decision(const Status& status, const Place& at) {
    bool is_decided = false;
    for (int i = 0; i < status.conditions_size(); ++i) {
        const auto& c = status.conditions(i);
        // Upstream has a dot before it here.
        const std::string index = fmt::format("[{}]", i);
        if (!(at / index / "type").is_one_of(c.type(), {"Issued", "Denied", "Failed"})) continue;
        if (std::exchange(is_decided, true))
            (at / index / "type")
                .invalid(
                    c.type(),
                    R"(There may be at most one condition with type "Issued", "Denied", or "Failed")");
        (at / index / "status").is_one_of(c.status(), {"True"});
    }
    check_conditions(status.conditions(), at);
}

// The first certificate of the chain, if that is one for this request.
base::Result<CertificateFacts> leaf_of(const Request& request) {
    const auto blocks = pem_blocks(request.status().certificatechain());
    if (blocks.empty())
        return base::invalid_argument(
            "issued certificate chain must contain at least one certificate");
    for (const auto& block : blocks) {
        if (block.type != "CERTIFICATE")
            return base::invalid_argument(
                "issued certificate chain must consist entirely of CERTIFICATE PEM blocks");
        if (!bad_certificate(block.bytes).empty())
            return base::invalid_argument(
                fmt::format("{} certificate does not parse as valid X.509",
                            &block == blocks.data() ? "leaf" : "intermediate"));
    }
    auto leaf = facts_of_certificate(blocks[0].bytes);
    if (leaf && leaf->key == key_of_request(request.spec().stubpkcs10request()))
        return std::move(*leaf);
    return base::invalid_argument("leaf certificate was not issued to the requested public key");
}

void check_names(const SigningRequest& names, const Place& at) {
    for (const auto& name : names.dns_names) {
        if (name.empty()) at.invalid(name, "leaf certificate should not contain empty DNSName");
        if (name.find("..") != name.npos)
            at.invalid(name, "leaf certificate's DNSName should not contain '..'");
        if (name.starts_with('.') || name.ends_with('.'))
            at.invalid(name, "leaf certificate's DNSName should not start or end with '.'");
    }
    for (const auto& address : names.emails)
        if (std::ranges::count(address, '@') != 1 || address.starts_with('@') ||
            address.ends_with('@'))
            at.invalid(address, "leaf certificate should not contain invalid EmailAddress");
}

// That it begins now is admission's to check, which has a clock.
void check_times(const Request& request, const CertificateFacts& leaf, const Place& at) {
    constexpr std::int64_t kMarginS = 600;
    const Status& s = request.status();
    const char* const kAsIssued = "must be present and consistent with the issued certificate";
    if (!s.has_notbefore()) (at / "notBefore").required(kAsIssued);
    if (!s.has_notafter()) (at / "notAfter").required(kAsIssued);
    if (!s.has_beginrefreshat())
        (at / "beginRefreshAt")
            .required("must be present and in the range [notbefore+10min, notafter-10min]");
    if (!at.errors()->empty()) return;
    const auto life = leaf.not_after_s - leaf.not_before_s, refresh = s.beginrefreshat().seconds();
    const auto most = request.spec().maxexpirationseconds();
    const std::string life_ns = life == 0 ? "0" : fmt::format("{}000000000", life);
    if (s.notbefore().seconds() != leaf.not_before_s)
        (at / "notBefore")
            .invalid_json(api::to_json(s.notbefore()),
                          "must be set to the NotBefore time encoded in the leaf certificate");
    else if (s.notafter().seconds() != leaf.not_after_s)
        (at / "notAfter")
            .invalid_json(api::to_json(s.notafter()),
                          "must be set to the NotAfter time encoded in the leaf certificate");
    else if (life < kShortestPodCertificateS)
        (at / "certificateChain")
            .invalid_json(life_ns, "leaf certificate lifetime must be >= 1 hour");
    else if (life > most)
        (at / "certificateChain")
            .invalid_json(
                life_ns,
                fmt::format("leaf certificate lifetime must be <= spec.maxExpirationSeconds ({})",
                            most));
    else if (refresh < leaf.not_before_s + kMarginS)
        (at / "beginRefreshAt")
            .invalid_json(api::to_json(s.beginrefreshat()),
                          "must be at least 10 minutes after status.notBefore");
    else if (refresh > leaf.not_after_s - kMarginS)
        (at / "beginRefreshAt")
            .invalid_json(api::to_json(s.beginrefreshat()),
                          "must be at least 10 minutes before status.notAfter");
}

void check_issued(const Request& request, const Place& at) {
    constexpr std::size_t kLongest = 100 << 10;
    const std::string& chain = request.status().certificatechain();
    if (chain.size() > kLongest) return (at / "certificateChain").too_long(kLongest);
    const auto leaf = leaf_of(request);
    if (!leaf) return (at / "certificateChain").invalid(chain, leaf.error().message);
    check_names(leaf->names, at / "certificateChain");
    check_times(request, *leaf, at);
}

void check_status(const Request& now, const Request& old, const Place& root) {
    const Place at = root / "status";
    const Status& s = now.status();
    check_decision(s, at / "conditions");
    if (!at.errors()->empty() || api::equivalent(s, old.status())) return;
    if (state_of(old) != "Pending")
        refuse(at, "immutable after PodCertificateRequest is issued, denied, or failed");
    else if (state_of(now) == "Pending")
        refuse(at,
               R"(status is immutable unless transitioning to "Issued", "Denied", or "Failed")");
    else if (state_of(now) == "Issued")
        check_issued(now, at);
    else if (!s.certificatechain().empty() || s.has_notbefore() || s.has_notafter() ||
             s.has_beginrefreshat())
        refuse(at,
               "non-condition status fields must be empty when denying or failing the "
               "PodCertificateRequest");
}

Cells cells(const Request& request, const CellContext& /*context*/) {
    const auto& spec = request.spec();
    return {request.metadata().name(),
            spec.podname(),
            spec.serviceaccountname(),
            spec.nodename(),
            spec.signername(),
            state_of(request),
            or_none(selector_text(spec.unverifieduserannotations()))};
}

}  // namespace

BuiltIn pod_certificate_rules() {
    return {.facts = {.unconditional_update = false},
            .check_new = typed<check_new>,
            .check_update = typed<check_update>,
            .check_status = typed<check_status>,
            .defaults = {.constants = {{"certificates.v1.PodCertificateRequestSpec",
                                        "maxExpirationSeconds", "86400"}}},
            .cells = typed<cells>};
}

}  // namespace kinds
