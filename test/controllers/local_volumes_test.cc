#include "controllers/storage/local_volumes.h"

#include <algorithm>

#include "api/proto/storage_v1.pb.h"
#include "api/worker_names.h"
#include "controllers/storage/volumes.h"
#include "test/controllers/fixture.h"

namespace {

using api::core::Node;
using controllers::Volume;

class LocalVolumesTest : public test::Cluster {
  protected:
    LocalVolumesTest() {
        auto worker = node("w");
        (*worker->mutable_metadata()->mutable_labels())[api::kWorkerLabel] = "true";
        server_->put(worker);
    }

    // As an earlier release created it.
    void add_volume(const std::string& name, const char* phase) {
        auto out = std::make_shared<Volume>();
        out->mutable_metadata()->set_name(name);
        auto& notes = *out->mutable_metadata()->mutable_annotations();
        notes["pv.kubernetes.io/provisioned-by"] = api::kLocalProvisioner;
        notes["volume.kubernetes.io/selected-node"] = "w";
        out->mutable_spec()->set_persistentvolumereclaimpolicy("Delete");
        out->mutable_status()->set_phase(phase);
        server_->put(out);
    }

    // The PVC's annotations ask for a local volume.
    void add_claim_with_class(const std::string& name, const char* provisioner) {
        auto storage = std::make_shared<api::storage::StorageClass>();
        storage->mutable_metadata()->set_name(name);
        storage->set_provisioner(provisioner);
        server_->put(storage);
        auto claim = std::make_shared<controllers::Claim>();
        claim->mutable_metadata()->set_namespace_("default");
        claim->mutable_metadata()->set_name(name);
        claim->mutable_metadata()->set_uid(name);
        auto& notes = *claim->mutable_metadata()->mutable_annotations();
        notes["volume.kubernetes.io/storage-provisioner"] = api::kLocalProvisioner;
        notes["volume.kubernetes.io/selected-node"] = "w";
        claim->mutable_spec()->set_storageclassname(name);
        claim->mutable_spec()->add_accessmodes("ReadWriteOnce");
        auto& requests = *claim->mutable_spec()->mutable_resources()->mutable_requests();
        requests["storage"].set_string("1Mi");
        server_->put(claim);
    }

    std::size_t requests(const std::string& value) const {
        const auto worker = server_->find<Node>("w");
        const auto& notes = worker->metadata().annotations();
        return std::count_if(notes.begin(), notes.end(),
                             [&](const auto& one) { return one.second == value; });
    }

    void respond(const std::string& request, const char* response) {
        auto worker = api::copy(*server_->find<Node>("w"));
        for (auto& [key, value] : *worker->mutable_metadata()->mutable_annotations())
            if (value == request) value = response;
        server_->put(worker);
    }

    base::Awaitable<void> start_controller() {
        return start(controllers::make_local_volumes(loop_, client_, *informers_, *events_));
    }
};

TEST_F(LocalVolumesTest, ANodeNamesOnlySomeOfThePvsThatWait) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        for (int i = 0; i < 40; ++i)
            add_volume("pvc-" + std::to_string(i), "Bound");
        co_await start_controller();
        for (const std::size_t expected : {32, 8, 0}) {
            EXPECT_TRUE(co_await test::eventually([&] {
                return requests("keep") == expected && requests("created") == 0;
            })) << expected;
            respond("keep", "created");
        }
        const auto volume = server_->find<Volume>("pvc-0");
        EXPECT_EQ(api::annotation(*volume, api::kHasDirectory), "true");
        EXPECT_EQ(volume->metadata().finalizers_size(), 1);
        co_await stop();
    });
}

TEST_F(LocalVolumesTest, OnlyAStorageClassSelectsTheProvisioner) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        add_claim_with_class("a", "kubernetes.io/no-provisioner");
        add_claim_with_class("b", api::kLocalProvisioner);
        co_await start_controller();
        EXPECT_TRUE(
            co_await test::eventually([&] { return server_->find<Volume>("pvc-b") != nullptr; }));
        co_await stop();
        EXPECT_EQ(server_->find<Volume>("pvc-a"), nullptr);
    });
}

TEST_F(LocalVolumesTest, APvStaysUntilItsDataOrItsNodeIsGone) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        add_volume("pvc-released", "Released");
        add_volume("pvc-bound", "Bound");
        co_await start_controller();
        const auto is_held = [this](const char* name) {
            const auto volume = server_->find<Volume>(name);
            return volume != nullptr && volume->metadata().finalizers_size() == 1;
        };
        EXPECT_TRUE(co_await test::eventually([&] {
            return is_held("pvc-released") && is_held("pvc-bound") && requests("delete") == 1;
        }));
        (void)co_await client_->remove<Volume>("", "pvc-bound");
        respond("delete", "deleted");
        EXPECT_TRUE(
            co_await test::eventually([&] { return !server_->find<Volume>("pvc-released"); }));
        EXPECT_TRUE(is_held("pvc-bound"));
        server_->erase(api::resource_of<Node>(), "w");
        EXPECT_TRUE(co_await test::eventually([&] { return !server_->find<Volume>("pvc-bound"); }));
        co_await stop();
    });
}

}  // namespace
