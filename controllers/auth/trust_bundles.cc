#include "controllers/auth/trust_bundles.h"

#include <fmt/format.h>

#include "api/proto/certificates_v1.pb.h"
#include "api/status.h"
#include "api/util.h"
#include "base/bytes.h"
#include "base/sha256.h"
#include "controllers/own_informer.h"
#include "controllers/uncached.h"
#include "api/kinds/pem.h"

namespace controllers {
namespace {

using api::certificates::ClusterTrustBundle;
using api::certificates::PodCertificateRequest;

constexpr const char* kSigner = "kubernetes.io/kube-apiserver-serving";
constexpr const char* kKey = "bundle";
// How long a request stays, whatever came of it.
constexpr std::chrono::minutes kKept{15};

api::InformerOptions of_signer() {
    api::InformerOptions out;
    out.field_selector = std::string("spec.signerName=") + kSigner;
    return out;
}

std::string name_of(const std::string& pem) {
    return "kubernetes.io:kube-apiserver-serving:" +
           base::hex_encode(base::sha256(pem).substr(0, 12));
}

class TrustBundlePublisher final : public api::Controller {
  public:
    TrustBundlePublisher(base::Loop& loop, std::shared_ptr<api::Client> client,
                         Authority& authority)
        : Controller("trust-bundle-publisher", loop, 1),
          client_(client),
          bundles_(loop, client, api::resource_of<ClusterTrustBundle>(), of_signer()),
          authority_(authority),
          listener_(authority.listen([this] {
              anchors_.reset();
              queue().add(kKey);
          })) {
        bundles_.on_change([this](const auto&, const auto&) { queue().add(kKey); });
    }

    void start() override {
        bundles_.start();
        Controller::start();
        queue().add(kKey);
    }
    base::Awaitable<void> stop() override {
        co_await Controller::stop();
        co_await bundles_.stop();
    }

  private:
    base::Task<void> reconcile(std::string key) override {
        if (wait_for(bundles_, queue(), key)) co_return base::Status();
        if (!anchors_) anchors_ = kinds::authorities_in(authority_.pem());
        const std::string anchors = *anchors_;
        if (anchors.empty()) co_return base::Status();
        const std::string name = name_of(anchors);
        const auto current = bundles_.get_as<ClusterTrustBundle>(name);
        if (current == nullptr) {
            auto bundle = std::make_shared<ClusterTrustBundle>();
            bundle->mutable_metadata()->set_name(name);
            bundle->mutable_spec()->set_signername(kSigner);
            bundle->mutable_spec()->set_trustbundle(anchors);
            recheck_uncached(queue(), key);
            const auto made = co_await client_->create<ClusterTrustBundle>(std::move(bundle));
            if (!made && !api::is_already_exists(made.error())) co_return made.error();
        } else if (current->spec().trustbundle() != anchors) {
            auto repaired = api::copy(*current);
            repaired->mutable_spec()->set_trustbundle(anchors);
            CO_TRY_VOID(co_await client_->update<ClusterTrustBundle>(std::move(repaired)));
        }
        for (const auto& other : bundles_.list()) {
            const std::string old = api::meta_of(*other).name();
            if (old == name || api::is_deleting(*other)) continue;
            const auto gone = co_await client_->remove<ClusterTrustBundle>("", old);
            if (!gone && !api::is_not_found(gone.error())) co_return gone.error();
        }
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::Informer bundles_;
    const Authority& authority_;
    Authority::Listener listener_;
    std::optional<std::string> anchors_;  // of the current CA bundle, which is slow to parse
};

using Clock = std::function<std::chrono::system_clock::time_point()>;

class PodCertificateCleaner final : public api::Controller {
  public:
    PodCertificateCleaner(base::Loop& loop, std::shared_ptr<api::Client> client,
                          api::Informers& informers, Clock clock)
        : Controller("pod-certificate-cleaner", loop, 1),
          client_(std::move(client)),
          clock_(std::move(clock)),
          requests_(informers.of<PodCertificateRequest>()) {
        requests_.on_change([this](const auto& before, const auto& now) {
            if (before == nullptr) queue().add(api::key_of(*now));
        });
    }

  private:
    base::Task<void> reconcile(std::string key) override {
        const auto request = requests_.get_as<PodCertificateRequest>(key);
        if (request == nullptr) co_return base::Status();
        const auto& m = request->metadata();
        const auto left = std::chrono::ceil<base::Millis>(api::from_time(m.creationtimestamp()) +
                                                          kKept - clock_());
        if (left > base::Millis(0)) {
            queue().add_after(key, left);
            co_return base::Status();
        }
        const auto gone = co_await client_->remove<PodCertificateRequest>(m.namespace_(), m.name());
        if (!gone && !api::is_not_found(gone.error())) co_return gone.error();
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    Clock clock_;
    api::Informer& requests_;
};

}  // namespace

std::unique_ptr<api::Controller> make_trust_bundle_publisher(base::Loop& loop,
                                                             std::shared_ptr<api::Client> client,
                                                             Authority& authority) {
    return std::make_unique<TrustBundlePublisher>(loop, std::move(client), authority);
}

std::unique_ptr<api::Controller> make_pod_certificate_cleaner(base::Loop& loop,
                                                              std::shared_ptr<api::Client> client,
                                                              api::Informers& informers,
                                                              Clock clock) {
    return std::make_unique<PodCertificateCleaner>(loop, std::move(client), informers,
                                                   std::move(clock));
}

}  // namespace controllers
