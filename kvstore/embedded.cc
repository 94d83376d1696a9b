#include "kvstore/embedded.h"

#include <chrono>
#include <future>

#include "base/file.h"
#include "base/random.h"
#include "kvstore/node/lanes.h"
#include "kvstore/node/local_client.h"
#include "kvstore/node/node.h"
#include "kvstore/replica/host.h"
#include "raft/transport/no_peers.h"
#include "raft/wal/posix_disk.h"

namespace kvstore {

namespace {

constexpr raft::NodeId kSelf{1};
// Nobody else may campaign, so that nobody has to be waited for.
constexpr base::Millis kElection{60};

}  // namespace

struct EmbeddedStore::Impl {
    base::Status open(const EmbeddedOptions& options) {
        Machine::Options machine_options;
        machine_options.directory = options.directory + "/db";
        machine_options.now_ms = [] {
            return std::chrono::duration_cast<base::Millis>(
                       std::chrono::steady_clock::now().time_since_epoch())
                .count();
        };
        machine_options.in_background = [this](Lane lane, base::UniqueFunction<void()> work,
                                               base::UniqueFunction<void()> then) {
            lanes.submit(lane, std::move(work), std::move(then));
        };
        TRY(disk, raft::PosixDisk::open(loop, options.directory + "/log"));
        TRY(machine, Machine::open(std::move(machine_options)));
        ReplicaOptions replica_options;
        replica_options.id = kSelf;
        replica_options.cluster_id = 1;
        replica_options.seed = base::entropy64();
        replica_options.heartbeat = replica_options.tick;
        replica_options.election_min = kElection;
        Member self;
        self.id = kSelf;
        self.name = "embedded";
        replica_options.initial_members = {self};
        TRY(replica,
            Replica::open(std::move(replica_options), *machine, {&*clock, disk.get(), &peers}));
        Node::Options node_options;
        node_options.quota_bytes = options.quota_bytes;
        node = std::make_unique<Node>(loop, *machine, *replica, std::move(node_options));
        return {};
    }

    void close() {
        if (replica) {
            std::promise<void> stopped;
            loop.post([&] { replica->stop([&] { stopped.set_value(); }); });
            stopped.get_future().wait();
        }
        loop.run_and_wait([this] {
            // The next start need not apply so much again.
            if (machine) (void)machine->database().sync();
            node.reset();
            replica.reset();
            disk.reset();
            machine.reset();
            clock.reset();
        });
        loop.stop();
        loop.join();
    }

    base::Loop loop{"store"};
    Lanes lanes{loop};
    raft::NoPeers peers;
    std::optional<AsioClock> clock;
    std::unique_ptr<raft::Disk> disk;
    std::unique_ptr<Machine> machine;
    std::unique_ptr<Replica> replica;
    std::unique_ptr<Node> node;
};

EmbeddedStore::EmbeddedStore(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

EmbeddedStore::~EmbeddedStore() {
    impl_->close();
}

base::Result<std::unique_ptr<EmbeddedStore>> EmbeddedStore::open(EmbeddedOptions options) {
    TRY_VOID(base::make_directories(options.directory, 0700));
    std::unique_ptr<EmbeddedStore> store(new EmbeddedStore(std::make_unique<Impl>()));
    Impl& impl = *store->impl_;
    impl.loop.start();
    base::Status opened;
    impl.loop.run_and_wait([&] {
        impl.clock.emplace(impl.loop);
        opened = impl.open(options);
    });
    if (!opened) return opened.error();
    // It leads itself once it has applied its log.
    std::promise<base::Status> ready;
    impl.loop.post([&] {
        impl.replica->read_index([&](base::Result<raft::Index> index) {
            ready.set_value(index ? base::Status() : index.error());
        });
    });
    TRY_VOID(ready.get_future().get());
    return store;
}

std::shared_ptr<Client> EmbeddedStore::client(base::Loop& home) {
    return make_local_client(home, impl_->loop, *impl_->node);
}

}  // namespace kvstore
