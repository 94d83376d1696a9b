// The group certificates: signing requests.

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "api/human_duration.h"
#include "api/names.h"
#include "api/proto/certificates_v1.pb.h"
#include "api/util.h"
#include "base/bytes.h"
#include "api/kinds/cells.h"
#include "api/kinds/core/signer_name.h"
#include "api/kinds/groups.h"
#include "api/kinds/pem.h"
#include "api/kinds/pod_certificates.h"

namespace kinds {

namespace {

using Request = api::certificates::CertificateSigningRequest;
using Condition = api::certificates::CertificateSigningRequestCondition;

// --- what was asked for

std::string bad_request(const std::string& text) {
    const auto blocks = pem_blocks(text);
    if (blocks.empty() || blocks[0].type != "CERTIFICATE REQUEST")
        return "PEM block type must be CERTIFICATE REQUEST";
    return bad_signing_request(blocks[0].bytes);
}

void check_usages(const Request& request, const Place& at) {
    std::set<std::string_view> seen;
    const auto& all = request.spec().usages();
    if (all.empty()) at.required();
    for (int i = 0; i < all.size(); ++i)
        at[i].is_one_of(all[i], {"any",
                                 "cert sign",
                                 "client auth",
                                 "code signing",
                                 "content commitment",
                                 "crl sign",
                                 "data encipherment",
                                 "decipher only",
                                 "digital signature",
                                 "email protection",
                                 "encipher only",
                                 "ipsec end system",
                                 "ipsec tunnel",
                                 "ipsec user",
                                 "key agreement",
                                 "key encipherment",
                                 "microsoft sgc",
                                 "netscape sgc",
                                 "ocsp signing",
                                 "s/mime",
                                 "server auth",
                                 "signing",
                                 "timestamping"});
    for (int i = 0; i < all.size(); ++i)
        if (!seen.insert(all[i]).second) at[i].duplicate(all[i]);
}

void check_request(const Request& request, const Place& root) {
    constexpr std::int32_t kShortest = 600;
    const auto& spec = request.spec();
    const Place at = root / "spec";
    if (auto wrong = bad_request(spec.request()); !wrong.empty())
        (at / "request").invalid(base::base64_encode(spec.request()), std::move(wrong));
    check_usages(request, at / "usages");
    if (spec.signername() == "kubernetes.io/legacy-unknown")
        (at / "signerName")
            .invalid(spec.signername(),
                     "the legacy signerName is not allowed via this API version");
    else
        check_signer(spec.signername(), at / "signerName");
    if (spec.has_expirationseconds() && spec.expirationseconds() < kShortest)
        (at / "expirationSeconds")
            .invalid_number(spec.expirationseconds(),
                            "may not specify a duration less than 600 seconds (10 minutes)");
}

// --- what was answered

bool is_decision(std::string_view type) {
    return type == "Approved" || type == "Denied";
}

void check_conditions(const Request& request, const Place& at) {
    const auto& all = request.status().conditions();
    std::set<std::string_view> seen;
    for (int i = 0; i < all.size(); ++i) {
        const Condition& c = all[i];
        (at[i] / "type").needs(c.type());
        if (is_decision(c.type()) || c.type() == "Failed")
            (at[i] / "status").needs_one_of(c.status(), {"True"});
        else
            (at[i] / "status").needs_one_of(c.status(), {"False", "True", "Unknown"});
        if (is_decision(c.type()) && seen.contains(c.type() == "Approved" ? "Denied" : "Approved"))
            at.invalid(R"({conditions[{"type": "Approved"}], conditions[{"type": "Denied"}]})",
                       R"(must specify at most one of: `conditions[{"type": "Approved"}]`, )"
                       R"(`conditions[{"type": "Denied"}]`)");
        if (!seen.insert(c.type()).second) (at[i] / "type").duplicate(c.type());
    }
}

std::vector<const Condition*> of_type(const Request& request, std::string_view type) {
    std::vector<const Condition*> out;
    for (const auto& c : request.status().conditions())
        if (c.type() == type) out.push_back(&c);
    return out;
}

bool same(const std::vector<const Condition*>& a, const std::vector<const Condition*>& b) {
    return std::ranges::equal(a, b, [](const auto* x, const auto* y) { return api::same(*x, *y); });
}

// What was decided stands.
void check_decisions(const Request& now, const Request& old, bool may_decide, const Place& at) {
    for (const char* type : {"Approved", "Denied", "Failed"})
        if (of_type(now, type).size() < of_type(old, type).size())
            at.forbidden(fmt::format("updates may not remove a condition of type \"{}\"", type));
    if (may_decide) return;
    for (const char* type : {"Approved", "Denied"}) {
        const auto has = of_type(now, type), had = of_type(old, type);
        if (has.size() > had.size())
            at.forbidden(fmt::format("updates may not add a condition of type \"{}\"", type));
        else if (has.size() == had.size() && !same(has, had))
            at.forbidden(fmt::format("updates may not modify a condition of type \"{}\"", type));
    }
}

std::string bad_chain(const std::string& text) {
    const auto blocks = pem_blocks(text);
    for (const auto& block : blocks) {
        if (block.type != "CERTIFICATE")
            return fmt::format("only CERTIFICATE PEM blocks are allowed, found \"{}\"", block.type);
        if (block.has_headers) return "no PEM block headers are permitted";
        if (block.bytes.empty()) return "found CERTIFICATE PEM block containing 0 certificates";
        if (auto wrong = bad_certificate(block.bytes); !wrong.empty()) return wrong;
    }
    return blocks.empty() ? "must contain at least one CERTIFICATE PEM block" : std::string();
}

void check_request_status(const Request& now, const Request& old, const Place& root) {
    const Place at = root / "status";
    const std::string& certificate = now.status().certificate();
    const bool is_changed = certificate != old.status().certificate();
    check_conditions(now, at / "conditions");
    if (is_changed && !certificate.empty())
        if (auto wrong = bad_chain(certificate); !wrong.empty())
            (at / "certificate").invalid("<certificate data>", std::move(wrong));
    check_decisions(now, old, false, at / "conditions");
    if (is_changed && !old.status().certificate().empty())
        (at / "certificate").forbidden("updates may not modify existing certificate content");
}

void check_approval(const Request& now, const Request& old, std::string_view subresource,
                    const Place& root) {
    if (subresource != "approval") return;
    check_conditions(now, root / "status" / "conditions");
    check_decisions(now, old, true, root / "status" / "conditions");
}

// Who writes another part of the status need not repeat the decisions' times.
void keep_decisions(Request* now, const Request& old) {
    for (const char* type : {"Approved", "Denied"}) {
        const auto had = of_type(old, type);
        if (of_type(*now, type).size() != had.size()) continue;
        auto next = had.begin();
        for (auto& c : *now->mutable_status()->mutable_conditions())
            if (c.type() == type) c = **next++;
    }
}

// What was asked for, and by whom, stands. An approval says nothing of the certificate.
void prepare_request_update(Request* request, const Request& old, std::string_view subresource) {
    *request->mutable_spec() = old.spec();
    if (subresource == "status") keep_decisions(request, old);
    if (subresource != "approval") return;
    request->mutable_status()->clear_certificate();
    if (old.status().has_certificate())
        request->mutable_status()->set_certificate(old.status().certificate());
}

Cells signing_request_cells(const api::certificates::CertificateSigningRequest& r,
                            const CellContext& c) {
    bool approved = false;
    bool denied = false;
    bool failed = false;
    for (const auto& condition : r.status().conditions()) {
        approved = approved || condition.type() == "Approved";
        denied = denied || condition.type() == "Denied";
        failed = failed || condition.type() == "Failed";
    }
    std::string state = denied ? "Denied" : approved ? "Approved" : "Pending";
    if (failed) state += ",Failed";
    if (!r.status().certificate().empty()) state += ",Issued";
    return {r.metadata().name(),
            age_of(r, c),
            r.spec().signername(),
            r.spec().username(),
            r.spec().has_expirationseconds()
                ? api::human_duration(std::chrono::seconds(r.spec().expirationseconds()))
                : "<none>",
            state};
}

using Bundle = api::certificates::ClusterTrustBundle;

// Its name begins with that of its signer.
void check_bundle_name(const Bundle& bundle, const Place& at) {
    const std::string& name = bundle.metadata().name();
    const std::string& signer = bundle.spec().signername();
    std::string prefix = signer.empty() ? "" : signer + ":";
    std::ranges::replace(prefix, '/', ':');
    if (signer.empty() && name.find(':') != std::string::npos)
        at.invalid(name, "ClusterTrustBundle without signer name must not have \":\" in its name");
    else if (!name.starts_with(prefix))
        at.invalid(name,
                   fmt::format("ClusterTrustBundle for signerName {} must be named with prefix {}",
                               signer, prefix));
    else if (auto wrong = api::bad_dns1123_subdomain(name.substr(prefix.size())); !wrong.empty())
        at.invalid(name, std::move(wrong));
}

void check_bundle(const Bundle& bundle, const Place& at) {
    constexpr std::size_t kLongest = 1 << 20;
    const auto& spec = bundle.spec();
    if (!bundle.metadata().name().empty()) check_bundle_name(bundle, at / "metadata" / "name");
    if (!spec.signername().empty()) check_signer(spec.signername(), at / "spec" / "signerName");
    const Place anchors = at / "spec" / "trustBundle";
    if (spec.trustbundle().size() > kLongest) return anchors.too_long(kLongest);
    const auto refuse = [&](std::string why) {
        anchors.invalid("<value omitted>", std::move(why));
    };
    const auto blocks = pem_blocks(spec.trustbundle());
    if (blocks.empty()) refuse("at least one trust anchor must be provided");
    std::map<std::string_view, std::vector<std::size_t>> places;
    for (std::size_t i = 0; i < blocks.size(); ++i) {
        const auto facts = facts_of_certificate(blocks[i].bytes);
        if (blocks[i].type != "CERTIFICATE")
            refuse(fmt::format("entry {} has bad block type: {}", i, blocks[i].type));
        else if (blocks[i].has_headers)
            refuse(fmt::format("entry {} has PEM block headers", i));
        else if (!facts)
            refuse(fmt::format("entry {} does not parse as X.509", i));
        else if (!facts->is_authority)
            refuse(fmt::format("entry {} does not have the CA bit set", i));
        else
            places[blocks[i].bytes].push_back(i);
    }
    for (const auto& [anchor, all] : places)
        if (all.size() > 1)
            refuse(fmt::format("duplicate trust anchor (indices [{}])", fmt::join(all, " ")));
}

void check_bundle_update(const Bundle& now, const Bundle& old, const Place& at) {
    if (now.spec().signername() != old.spec().signername())
        (at / "spec" / "signerName").invalid(now.spec().signername(), "field is immutable");
}

Cells bundle_cells(const Bundle& bundle, const CellContext& /*context*/) {
    return Cells{boost::json::string(bundle.metadata().name()),
                 or_none(bundle.spec().signername())};
}

}  // namespace

Rows certificates_kinds() {
    return {{"podcertificaterequests", pod_certificate_rules()},
            {"clustertrustbundles",
             {.facts = {.unconditional_update = false, .bad_name = api::bad_path_segment},
              .check = typed<check_bundle>,
              .check_update = typed<check_bundle_update>,
              .cells = typed<bundle_cells>}},
            {"certificatesigningrequests",
             {.facts = {.bad_name = api::bad_path_segment},
              .prepare_update = typed<prepare_request_update>,
              .check = typed<check_request>,
              .check_status = typed<check_request_status>,
              .check_part = typed<check_approval>,
              .cells = typed<signing_request_cells>}}};
}

}  // namespace kinds
