#include "kvstore/node/state_guard.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "base/blocking.h"
#include "base/random.h"
#include "kvstore/node/local_client.h"
#include "kvstore/node/node.h"
#include "kvstore/replica/host.h"

namespace kvstore {
namespace {

base::Task<void> expect_no_data_in_process(base::Loop* loop, std::string directory) {
    Machine::Options machine_options;
    machine_options.directory = directory + "/db";
    machine_options.now_ms = [] { return 0; };
    CO_TRY(const auto machine, Machine::open(std::move(machine_options)));
    HostOptions options;
    options.replica.id = raft::NodeId(1);
    options.replica.cluster_id = 1;
    options.replica.request_timeout = base::Millis(20);
    options.log_directory = directory + "/log";
    CO_TRY(const auto host, ReplicaHost::open(*loop, std::move(options), *machine));
    Node node(*loop, *machine, host->replica(), {});
    const auto client = make_local_client(*loop, *loop, node);

    etcdserverpb::RangeRequest request;
    request.set_key("key");
    request.set_serializable(true);
    WatchOptions watch;
    watch.key = "key";
    // The first call is held, and the others come after the hold.
    for (int i = 0; i < 2; ++i) {
        const auto range = co_await client->range(request);
        EXPECT_TRUE(!range && range.error().code == base::Code::kUnavailable);
    }
    const auto watcher = co_await client->watch(watch);
    EXPECT_TRUE(!watcher && watcher.error().code == base::Code::kUnavailable);
    if (watcher) (*watcher)->cancel();
    const auto status = co_await client->status();
    EXPECT_TRUE(status);
    co_return base::Status();
}

TEST(StateGuard, AMemberThatNoLeaderHasReachedServesOnlyItsStatusInProcess) {
    const auto root = std::filesystem::temp_directory_path() / ("guard-" + base::random_uuid());
    const auto done = base::run_blocking<void>(
        [&](base::Loop& loop) { return expect_no_data_in_process(&loop, root); });
    EXPECT_TRUE(done) << done.error().message;
    std::filesystem::remove_all(root);
}

}  // namespace
}  // namespace kvstore
