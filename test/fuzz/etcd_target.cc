// All etcd services of one member, by gRPC and through the JSON gateway. It fails on a crash, and
// if the heap grows by much more than the requests' size and the memory for responses. Each input
// gets a new member, which has no network. COXSWAIN_VERBOSE=1 prints the requests.

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <mutex>

#include "base/blocking.h"
#include "base/sync.h"
#include "kvstore/node/node.h"
#include "kvstore/replica/host.h"
#include "kvstore/server/etcd_service.h"
#include "kvstore/server/json_codec.h"
#include "kvstore/server/json_gateway.h"
#include "raft/transport/no_peers.h"
#include "test/fuzz/etcd/messages.h"
#include "test/fuzz/heap_cap.h"
#include "test/fuzz/memory_disk.h"
#include "test/fuzz/memory_exchange.h"
#include "test/fuzz/target.h"

namespace fuzz {
namespace {

using google::protobuf::MethodDescriptor;

constexpr std::size_t kResponseBytes = std::size_t{4} << 20;
constexpr std::int64_t kFixedBytes = 4 * kResponseBytes;
// A value is also in the log, the batch, the memtable and an event, and in copies on the way.
constexpr std::int64_t kBytesPerTextByte = 24;
// Two other bytes can decode to a message object.
constexpr std::int64_t kBytesPerOtherByte = 200;
constexpr int kMaxCalls = 16;
// A call that takes longer, such as a watch, stays open during the later ones.
constexpr int kPatienceMs = 5;
constexpr std::array kCertificateNames = {"root", "root", "a", ""};
constexpr std::array kGatewayPaths = {"/v3/kv/range", "/v3/kv/put", "/v3/kv/deleterange",
                                      "/v3/kv/txn",   "/v3/watch",  "/v3/lease/keepalive"};

net::Request make_request(const MethodDescriptor& method, Reader* in) {
    net::Request out;
    out.method = "POST";
    auto peer = std::make_shared<net::PeerIdentity>();
    peer->verified = true;
    peer->common_name = kCertificateNames[in->byte() % kCertificateNames.size()];
    out.peer = std::move(peer);
    const bool prefers_json = in->byte() % 4 == 3;
    const auto* const path = std::ranges::find(kGatewayPaths, &method, kvstore::json::method_of);
    const bool is_json = prefers_json && path != kGatewayPaths.end();
    out.target =
        is_json ? *path : fmt::format("/{}/{}", method.service()->full_name(), method.name());
    out.headers.set("content-type", is_json ? "application/json" : "application/grpc");
    std::string body;
    for (int count = method.client_streaming() ? 1 + (in->byte() % 3) : 1; count > 0; --count) {
        const std::string message = make_message(*method.input_type(), in);
        body += is_json ? kvstore::json::from_message(*method.input_type(), message).value_or("")
                        : net::grpc_frame(message);
    }
    out.body = net::share(std::move(body));
    return out;
}

// So that reads find something from the start.
net::Request first_put() {
    etcdserverpb::PutRequest put;
    put.set_key("a");
    put.set_value(std::string(std::size_t{256} << 10, kFiller));
    net::Request out;
    out.method = "POST";
    out.target = "/etcdserverpb.KV/Put";
    out.headers.set("content-type", "application/grpc");
    out.body = net::share(net::grpc_frame(put.SerializeAsString()));
    return out;
}

class Member {
  public:
    explicit Member(base::Loop& loop) : clock_(loop), tasks_(loop) {
        kvstore::Machine::Options machine;
        machine.directory = directory_.path();
        machine.database.write_buffer_bytes = machine.database.block_cache_bytes = 1 << 20;
        machine.response_bytes = kResponseBytes;
        machine.long_command_keys = 2;
        machine.now_ms = [this] { return clock_.now().count(); };
        machine_ = kvstore::Machine::open(std::move(machine)).value();

        disk_.defer = std::bind_front(&base::Loop::post, &loop);
        kvstore::ReplicaOptions replica;
        replica.id = raft::NodeId(1);
        replica.cluster_id = replica.seed = 1;
        replica.wal_segment_bytes = 64 << 10;
        replica.initial_members = {{.id = replica.id, .name = "a"}};
        replica_ = kvstore::Replica::open(replica, *machine_, {&clock_, &disk_, &peers_}).value();
        node_ =
            std::make_unique<kvstore::Node>(loop, *machine_, *replica_, kvstore::Node::Options());

        service_ = std::make_unique<net::GrpcService>(loop);
        add_etcd_services(loop, *service_, *node_,
                          {.spool_directory = directory_.path(), .bcrypt_cost = 4});
        gateway_ = std::make_unique<kvstore::JsonGateway>(
            *service_,
            std::bind_front(&kvstore::Machine::in_background, machine_.get(), kvstore::Lane::kRead),
            machine_->response_memory());
        net::ServerHandlers http;
        http.on_exchange = std::bind_front(&kvstore::JsonGateway::serve, gateway_.get());
        handlers_ = service_->handlers(std::move(http));
    }

    base::Awaitable<void> call(net::Request request) {
        const net::SharedBytes body = request.body;
        const auto exchange = std::make_shared<MemoryExchange>(std::move(request));
        exchanges_.push_back(exchange);
        if (handlers_.wants_whole_body(*exchange))
            handlers_.on_request(exchange, *body);
        else
            tasks_.spawn("call", handlers_.on_exchange(exchange));
        for (int ms = 0; ms < kPatienceMs && !exchange->closed(); ++ms)
            (void)co_await base::sleep_for(base::Millis(1));  // nothing cancels it
    }

    // Await it before the member is destroyed.
    base::Awaitable<void> stop() {
        for (const auto& exchange : exchanges_)
            exchange->reset(net::ResetCode::kCancel);
        auto stop_replica = [this](base::UniqueFunction<void(int)> resolve) {
            replica_->stop([done = std::move(resolve)]() mutable { done(0); });
        };
        co_await base::suspend<int>(std::move(stop_replica));
        co_await tasks_.stop();
    }

  private:
    const Scratch directory_{"etcd"};
    kvstore::AsioClock clock_;
    MemoryDisk disk_;
    raft::NoPeers peers_;
    std::unique_ptr<kvstore::Machine> machine_;
    std::unique_ptr<kvstore::Replica> replica_;
    std::unique_ptr<kvstore::Node> node_;
    std::unique_ptr<net::GrpcService> service_;
    std::unique_ptr<kvstore::JsonGateway> gateway_;
    net::ServerHandlers handlers_;
    std::vector<std::shared_ptr<MemoryExchange>> exchanges_;
    base::TaskGroup tasks_;
};

base::Task<void> run_calls(base::Loop* loop, std::string_view input) {
    static const bool kVerbose = std::getenv("COXSWAIN_VERBOSE") != nullptr;
    Member member(*loop);
    co_await member.call(first_put());
    Reader in(input);
    std::int64_t allowed = kFixedBytes;
    for (int i = 0; i < kMaxCalls && !in.empty(); ++i) {
        const MethodDescriptor& method = pick_method(&in);
        net::Request request = make_request(method, &in);
        if (kVerbose)
            fmt::print(stderr, "{} ({} bytes) {:?}\n", request.target, request.body->size(),
                       request.body->substr(0, 100));
        const std::int64_t text = std::count(request.body->begin(), request.body->end(), kFiller);
        allowed +=
            (kBytesPerTextByte * text) + (kBytesPerOtherByte * (std::ssize(*request.body) - text));
        bytes_left = allowed;
        co_await member.call(std::move(request));
        bytes_left = kUnlimited;
    }
    co_await member.stop();
    co_return base::Status();
}

}  // namespace

void run(std::string_view input) {
    static std::once_flag once;
    std::call_once(once, [] {
        watch_heap();
        base::do_without_syncs();
    });
    const base::Status done =
        base::run_blocking<void>([&](base::Loop& loop) { return run_calls(&loop, input); });
    CHECK(done.has_value(), "{}", done.error().message);
}

// Random decisions: no seed is written for a known fault.
std::vector<std::string> seeds() {
    base::Random random(1);
    std::vector<std::string> out(32, std::string(400, '\0'));
    for (std::string& seed : out)
        std::ranges::generate(seed, [&] { return static_cast<char>(random.next()); });
    return out;
}

}  // namespace fuzz
