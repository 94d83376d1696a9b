#include "controllers/auth/legacy_tokens.h"

#include <fmt/format.h>

#include "api/proto/core_v1_config.pb.h"
#include "api/util.h"
#include "test/controllers/live_cluster.h"

namespace {

using api::core::Secret;

class LegacyTokensTest : public test::LiveCluster {
  protected:
    base::Awaitable<void> token(std::string name, std::string labels) {
        std::string yaml = fmt::format(
            "{{apiVersion: v1, kind: Secret, type: kubernetes.io/service-account-token, metadata: "
            "{{name: {}, labels: {{{}}}, annotations: {{kubernetes.io/service-account.name: "
            "a}}}}}}",
            name, labels);
        co_await create(std::move(yaml));
    }
    // Those that are invalid have a "!".
    std::string tokens() {
        std::string out;
        for (const auto& secret : all<Secret>())
            out += secret->metadata().name() +
                   (api::label(*secret, "kubernetes.io/legacy-token-invalid-since").empty() ? " "
                                                                                            : "! ");
        return out;
    }
};

TEST_F(LegacyTokensTest, WhatNobodyUsesBecomesInvalidAndThenGoes) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        std::chrono::days later(0);
        informers_->of<Secret>();
        std::vector<std::unique_ptr<api::Controller>> made;
        made.push_back(controllers::make_legacy_tokens(
            loop_, client_, *informers_, [&later] { return api::wall_now() + later; }));
        auto& queue = made[0]->queue();
        co_await start(std::move(made));
        co_await create(
            "{apiVersion: v1, kind: ServiceAccount, metadata: {name: a}, secrets: [{name: "
            "mounted}, {name: recent}, {name: unused}]}");
        co_await create(
            "{apiVersion: v1, kind: Pod, metadata: {name: p}, spec: {containers: [{name: c, image: "
            "i}], volumes: [{name: v, secret: {secretName: mounted}}]}}");
        for (const char* name : {"by-hand", "mounted", "unused"})
            co_await token(name, "");
        co_await token("recent", "kubernetes.io/legacy-token-last-used: '2200-01-01'");
        for (const char* left : {"by-hand mounted recent unused ",
                                 "by-hand mounted recent unused! ", "by-hand mounted recent "}) {
            queue.add("all");
            EXPECT_TRUE(co_await test::eventually([&] { return tokens() == left; })) << tokens();
            later += std::chrono::days(367);
        }
        co_await stop();
    });
}

}  // namespace
