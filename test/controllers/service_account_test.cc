// What controllers do for service accounts: the authority for their pods, and tokens in secrets.

#include "api/service_account.h"
#include "controllers/auth/root_ca.h"
#include "controllers/auth/token_secrets.h"
#include "net/pki.h"
#include "test/controllers/fixture.h"

namespace {

using api::core::ConfigMap;
using api::core::Namespace;
using api::core::Secret;
using api::core::ServiceAccount;

class ServiceAccountTest : public test::Cluster {
  protected:
    base::Awaitable<void> begin(std::unique_ptr<api::Controller> controller) {
        std::vector<std::unique_ptr<api::Controller>> all;
        all.push_back(std::move(controller));
        co_await start(std::move(all));
    }
    void put_namespace(const std::string& name) {
        auto out = std::make_shared<Namespace>();
        out->mutable_metadata()->set_name(name);
        server_->put(out);
    }
    void put_secret(const std::string& name, const std::string& account) {
        auto out = std::make_shared<Secret>();
        out->mutable_metadata()->set_namespace_("default");
        out->mutable_metadata()->set_name(name);
        (*out->mutable_metadata()->mutable_annotations())[api::kAccountNameAnnotation] = account;
        out->set_type(api::kTokenSecretType);
        server_->put(out);
    }
    api::Ptr<Secret> secret(const std::string& name) const {
        return server_->find<Secret>("default/" + name);
    }
    controllers::Authority authority_{"PEM"};
    bool told(const std::string& ns) const {
        const auto map = server_->find<ConfigMap>(ns + "/kube-root-ca.crt");
        return map && map->data().size() == 1 && map->data().begin()->second == authority_.pem() &&
               !api::annotation(*map, "kubernetes.io/description").empty();
    }
};

TEST_F(ServiceAccountTest, EveryNamespaceIsToldTheAuthority) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        put_namespace("default");
        co_await begin(
            controllers::make_root_ca_publisher(loop_, client_, *informers_, authority_));
        EXPECT_TRUE(co_await test::eventually([this] { return told("default"); }));
        put_namespace("later");
        EXPECT_TRUE(co_await test::eventually([this] { return told("later"); }));
        auto changed = api::copy(*server_->find<ConfigMap>("later/kube-root-ca.crt"));
        (*changed->mutable_data())["more"] = "of it";
        server_->put(changed);
        EXPECT_TRUE(co_await test::eventually([this] { return told("later"); }));
        server_->erase(api::resource_of<ConfigMap>(), "default/kube-root-ca.crt");
        EXPECT_TRUE(co_await test::eventually([this] { return told("default"); }));
        authority_.set("another PEM");
        EXPECT_TRUE(co_await test::eventually([this] { return told("default") && told("later"); }));
        co_await stop();
    });
}

TEST_F(ServiceAccountTest, ASecretGetsATokenAndGoesWithItsAccount) {
    const auto key = base::JwsKey::read_all(net::make_signing_key()->private_pem)->front();
    test::on_loop(loop_, [this, &key]() -> base::Awaitable<void> {
        auto account = std::make_shared<ServiceAccount>();
        account->mutable_metadata()->set_namespace_("default");
        account->mutable_metadata()->set_name("a");
        account->add_secrets()->set_name("gone");
        server_->put(account);
        put_secret("good", "a");
        put_secret("gone", "a");
        put_secret("stray", "nobody");
        co_await begin(
            controllers::make_token_secrets(loop_, client_, *informers_, key, authority_));
        EXPECT_TRUE(co_await test::eventually(
            [this] { return secret("good")->data().contains("token") && !secret("stray"); }));
        const auto filled = secret("good");
        EXPECT_EQ(filled->data().at("ca.crt"), "PEM");
        EXPECT_EQ(filled->data().at("namespace"), "default");
        const auto parts = base::split_jws(filled->data().at("token"));
        EXPECT_TRUE(key.verifies(parts->signed_text, parts->signature));
        const auto claims = api::parse_claims(parts->payload);
        EXPECT_TRUE(claims && claims->legacy() && claims->secret->name == "good");

        server_->erase(api::resource_of<Secret>(), "default/gone");
        EXPECT_TRUE(co_await test::eventually(
            [this] { return server_->find<ServiceAccount>("default/a")->secrets().empty(); }));
        server_->erase(api::resource_of<ServiceAccount>(), "default/a");
        EXPECT_TRUE(co_await test::eventually([this] { return secret("good") == nullptr; }));
        co_await stop();
    });
}

}  // namespace
