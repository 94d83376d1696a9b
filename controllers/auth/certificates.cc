#include "controllers/auth/certificates.h"

#include <algorithm>
#include <set>

#include "api/conditions.h"
#include "api/proto/authorization_v1.pb.h"
#include "api/proto/certificates_v1.pb.h"
#include "api/status.h"
#include "api/util.h"
#include "base/later.h"
#include "api/kinds/pem.h"

namespace controllers {
namespace {

using api::certificates::CertificateSigningRequest;
using Review = api::authorization::SubjectAccessReview;

constexpr int kWorkers = 1;
constexpr const char* kClients = "kubernetes.io/kube-apiserver-client";
constexpr const char* kNodeClients = "kubernetes.io/kube-apiserver-client-kubelet";
constexpr const char* kNodeServers = "kubernetes.io/kubelet-serving";
constexpr std::string_view kNodeName = "system:node:";
constexpr std::chrono::seconds kShortest = std::chrono::minutes(10);
constexpr std::chrono::hours kKeepAnswered{1};
constexpr std::chrono::hours kKeepPending{24};

using Usages = std::set<std::string, std::less<>>;
Usages usages_of(const CertificateSigningRequest& request) {
    return {request.spec().usages().begin(), request.spec().usages().end()};
}

// Whether they are `needed`, with or without an encipherment that old keys want.
bool are_usages(Usages usages, const Usages& needed) {
    usages.erase("key encipherment");
    return usages == needed;
}

std::string bad_node(const kinds::SigningRequest& asked) {
    if (asked.organizations != std::vector<std::string>{"system:nodes"})
        return "subject organization is not system:nodes";
    if (!asked.common_name.starts_with(kNodeName) || asked.common_name.size() == kNodeName.size())
        return "subject common name does not begin with system:node: ";
    if (!asked.emails.empty()) return "email subjectAltNames are not allowed";
    return asked.uris.empty() ? "" : "URI subjectAltNames are not allowed";
}

std::string bad_node_client(const kinds::SigningRequest& asked, const Usages& usages) {
    if (auto wrong = bad_node(asked); !wrong.empty()) return wrong;
    if (!asked.dns_names.empty()) return "DNS subjectAltNames are not allowed";
    if (!asked.ip_addresses.empty()) return "IP subjectAltNames are not allowed";
    return are_usages(usages, {"client auth", "digital signature"})
               ? ""
               : "usages did not match [client auth digital signature]";
}

// What is wrong with a request for this signer; "" for nothing.
std::string bad_request(const std::string& signer, const kinds::SigningRequest& asked,
                        Usages usages) {
    if (signer == kNodeClients) return bad_node_client(asked, usages);
    if (signer == kNodeServers) {
        if (auto wrong = bad_node(asked); !wrong.empty()) return wrong;
        if (asked.dns_names.empty() && asked.ip_addresses.empty())
            return "DNS or IP subjectAltName is required";
        return are_usages(usages, {"digital signature", "server auth"})
                   ? ""
                   : "usages did not match [digital signature server auth]";
    }
    usages.erase("digital signature");
    return are_usages(usages, {"client auth"}) ? "" : "invalid usages for client certificate";
}

// An hour after it was issued, denied or failed, or when its certificate expires; otherwise a day
// after its last change.
std::chrono::system_clock::time_point cleanup_time(const CertificateSigningRequest& request,
                                                   bool is_answered) {
    std::int64_t since = request.metadata().creationtimestamp().seconds();
    for (const auto& c : request.status().conditions())
        since = std::max(since, c.lastupdatetime().seconds());
    std::chrono::seconds due =
        std::chrono::seconds(since) + (is_answered ? kKeepAnswered : kKeepPending);
    if (const auto blocks = kinds::pem_blocks(request.status().certificate()); !blocks.empty())
        if (const auto facts = kinds::facts_of_certificate(blocks.front().bytes))
            due = std::min(due, std::chrono::seconds(facts->not_after_s));
    return base::later(std::chrono::system_clock::time_point(), due);
}

class Certificates final : public api::Controller {
  public:
    Certificates(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
                 SignCertificate sign, CertificateOptions options)
        : Controller("certificate-controller", loop, kWorkers),
          client_(std::move(client)),
          requests_(informers.of<CertificateSigningRequest>()),
          sign_(std::move(sign)),
          options_(options) {
        watch_own(requests_);
    }

  private:
    base::Task<void> reconcile(std::string name) override {
        const auto request = requests_.get_as<CertificateSigningRequest>(name);
        if (request == nullptr || api::is_deleting(*request)) co_return base::Status();
        const bool is_answered = !request->status().certificate().empty() ||
                                 api::find_condition(request->status().conditions(), "Denied") ||
                                 api::find_condition(request->status().conditions(), "Failed");
        // First, because approval and signing may fail forever.
        const auto wait =
            std::chrono::ceil<base::Millis>(cleanup_time(*request, is_answered) - api::wall_now());
        if (options_.cleans) {
            if (wait <= base::Millis(0)) co_return co_await remove(request);
            queue().add_after(name, wait);
        }
        if (is_answered) co_return base::Status();
        if (!api::find_condition(request->status().conditions(), "Approved"))
            co_return co_await maybe_approve(request);
        if (sign_) co_return co_await sign(request);
        co_return base::Status();
    }

    // Those of nodes for themselves, and of who may ask for new ones.
    base::Task<void> maybe_approve(api::Ptr<CertificateSigningRequest> request) {
        const auto asked = kinds::read_signing_request(request->spec().request());
        if (!options_.approves || request->spec().signername() != kNodeClients || !asked ||
            !bad_node_client(*asked, usages_of(*request)).empty())
            co_return base::Status();
        struct Case {
            const char* subresource;
            const char* message;
        };
        const bool is_own = asked->common_name == request->spec().username();
        for (const auto& [subresource, message] :
             {Case{"selfnodeclient",
                   "Auto approving self kubelet client certificate after SubjectAccessReview."},
              Case{"nodeclient",
                   "Auto approving kubelet client certificate after SubjectAccessReview."}}) {
            if (!is_own && std::string_view(subresource) == "selfnodeclient") continue;
            CO_TRY(const bool may, co_await may_ask(request, subresource));
            if (!may) continue;
            auto next = api::copy(*request);
            api::set_condition(next->mutable_status()->mutable_conditions(), "Approved", "True",
                               "AutoApproved", message, api::wall_now());
            co_return co_await write(std::move(next), "approval");
        }
        // Somebody may be given the right to it.
        co_return base::unavailable(
            "CSR for " + asked->common_name +
            " is not auto-approved: RBAC does not authorize the requester for it");
    }

    base::Task<bool> may_ask(api::Ptr<CertificateSigningRequest> request, std::string subresource) {
        auto review = std::make_shared<Review>();
        auto* spec = review->mutable_spec();
        spec->set_user(request->spec().username());
        if (!request->spec().uid().empty()) spec->set_uid(request->spec().uid());
        *spec->mutable_groups() = request->spec().groups();
        for (const auto& [key, value] : request->spec().extra())
            *(*spec->mutable_extra())[key].mutable_items() = value.items();
        auto* what = spec->mutable_resourceattributes();
        what->set_group("certificates.k8s.io");
        what->set_resource("certificatesigningrequests");
        what->set_verb("create");
        what->set_subresource(std::move(subresource));
        CO_TRY(const auto answer, co_await client_->create<Review>(std::move(review)));
        co_return answer->status().allowed();
    }

    base::Task<void> sign(api::Ptr<CertificateSigningRequest> request) {
        const auto& spec = request->spec();
        const std::string& signer = spec.signername();
        if (signer != kClients && signer != kNodeClients && signer != kNodeServers)
            co_return base::Status();
        auto next = api::copy(*request);
        const auto fail = [&](const std::string& why) {
            api::set_condition(next->mutable_status()->mutable_conditions(), "Failed", "True",
                               "SignerValidationFailure", why, api::wall_now());
        };
        const auto asked = kinds::read_signing_request(spec.request());
        const Usages usages = usages_of(*request);
        if (const std::string wrong =
                asked ? bad_request(signer, *asked, usages) : "unable to parse csr";
            !wrong.empty()) {
            fail(wrong);
            co_return co_await write(std::move(next), "status");
        }
        CertificateOrder order{spec.request(),
                               asked->common_name,
                               asked->organizations,
                               asked->dns_names,
                               asked->ip_addresses,
                               usages.contains("server auth"),
                               usages.contains("client auth"),
                               std::chrono::ceil<std::chrono::seconds>(options_.max_validity),
                               signer};
        if (const std::chrono::seconds wanted(spec.expirationseconds());
            spec.has_expirationseconds() && wanted <= order.validity)
            order.validity = std::max(wanted, kShortest);
        // A certificate is backdated. Only a short one gets that time on top of its duration.
        if (order.validity >= std::chrono::hours(8)) order.validity -= std::chrono::minutes(5);
        CO_TRY(std::string certificate, sign_(order));
        if (certificate.empty()) co_return base::Status();
        next->mutable_status()->set_certificate(std::move(certificate));
        co_return co_await write(std::move(next), "status");
    }

    base::Task<void> write(std::shared_ptr<CertificateSigningRequest> request,
                           std::string subresource) {
        api::ObjectPtr object = std::move(request);
        CO_TRY_VOID(co_await client_->update(api::resource_of<CertificateSigningRequest>(),
                                             std::move(object), std::move(subresource)));
        co_return base::Status();
    }

    base::Task<void> remove(api::Ptr<CertificateSigningRequest> request) {
        const auto removed = co_await client_->remove_exactly(*request);
        if (!removed && !api::is_not_found(removed.error())) co_return removed.error();
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::Informer& requests_;
    SignCertificate sign_;
    const CertificateOptions options_;
};

}  // namespace

std::unique_ptr<api::Controller> make_certificates(base::Loop& loop,
                                                   std::shared_ptr<api::Client> client,
                                                   api::Informers& informers, SignCertificate sign,
                                                   CertificateOptions options) {
    return std::make_unique<Certificates>(loop, std::move(client), informers, std::move(sign),
                                          options);
}

}  // namespace controllers
