#include "controllers/auth/root_ca.h"

#include "api/proto/core_v1_config.pb.h"
#include "api/status.h"
#include "controllers/own_informer.h"
#include "controllers/uncached.h"

namespace controllers {
namespace {

using api::core::ConfigMap;
using api::core::Namespace;

constexpr const char* kName = "kube-root-ca.crt";
constexpr const char* kKey = "ca.crt";
constexpr const char* kDescriptionKey = "kubernetes.io/description";
// The same text as upstream, so that the annotation is equal in imported and new namespaces.
constexpr const char* kDescription =
    "Contains a CA bundle that can be used to verify the kube-apiserver when using internal "
    "endpoints such as the internal service IP or kubernetes.default.svc. No other usage is "
    "guaranteed across distributions of Kubernetes clusters.";

api::InformerOptions published_ones() {
    api::InformerOptions out;
    out.field_selector = std::string("metadata.name=") + kName;
    return out;
}

class RootCaPublisher final : public api::Controller {
  public:
    RootCaPublisher(base::Loop& loop, std::shared_ptr<api::Client> client,
                    api::Informers& informers, Authority& authority)
        : Controller("root-ca-certificate-publisher", loop, 1),
          client_(client),
          namespaces_(informers.of<Namespace>()),
          maps_(loop, informers.client(), api::resource_of<ConfigMap>(), published_ones()),
          authority_(authority),
          listener_(authority.listen([this] {
              for (const auto& ns : namespaces_.list())
                  queue().add(api::key_of(*ns));
          })) {
        watch_own(namespaces_);
        maps_.on_change([this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
            const auto& m = api::meta_of(now ? *now : *before);
            if (m.name() == kName) queue().add(m.namespace_());
        });
    }

    void start() override {
        maps_.start();
        Controller::start();
    }
    base::Awaitable<void> stop() override {
        co_await Controller::stop();
        co_await maps_.stop();
    }

  private:
    base::Task<void> reconcile(std::string key) override {
        if (wait_for(maps_, queue(), key)) co_return base::Status();
        const auto ns = namespaces_.get_as<Namespace>(key);
        if (ns == nullptr || api::is_deleting(*ns) || ns->status().phase() == "Terminating")
            co_return base::Status();
        const auto found = maps_.get_as<ConfigMap>(api::key_of(key, kName));
        auto map = found ? api::copy(*found) : std::make_shared<ConfigMap>();
        map->clear_data();
        (*map->mutable_data())[kKey] = authority_.pem();
        (*map->mutable_metadata()->mutable_annotations())[kDescriptionKey] = kDescription;
        if (!found) {
            map->mutable_metadata()->set_namespace_(key);
            map->mutable_metadata()->set_name(kName);
            recheck_uncached(queue(), key);
            const auto made = co_await client_->create<ConfigMap>(std::move(map));
            if (!made && !api::is_already_exists(made.error())) co_return made.error();
            co_return base::Status();
        }
        const auto held = found->data().find(kKey);
        if (found->data().size() == 1 && held != found->data().end() &&
            held->second == authority_.pem() && !api::annotation(*found, kDescriptionKey).empty())
            co_return base::Status();
        CO_TRY_VOID(co_await client_->update<ConfigMap>(std::move(map)));
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::Informer& namespaces_;
    api::Informer maps_;
    const Authority& authority_;
    Authority::Listener listener_;
};

}  // namespace

std::unique_ptr<api::Controller> make_root_ca_publisher(base::Loop& loop,
                                                        std::shared_ptr<api::Client> client,
                                                        api::Informers& informers,
                                                        Authority& authority) {
    return std::make_unique<RootCaPublisher>(loop, std::move(client), informers, authority);
}

}  // namespace controllers
