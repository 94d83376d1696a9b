#include "kvstore/client/remote_client.h"

#include <gtest/gtest.h>

#include <atomic>

#include "kvstore/client/drained.h"
#include "net/grpc.h"
#include "test/net/support.h"

namespace kvstore {
namespace {

namespace pb = etcdserverpb;

// Answers as an etcd of some version does.
class RemoteClientTest : public testing::Test {
  protected:
    RemoteClientTest() : loop_("test"), service_(loop_) {
        loop_.start();
        service_.unary("/etcdserverpb.Maintenance/Status",
                       [this](const std::shared_ptr<net::GrpcCall>& call, std::string_view) {
                           pb::StatusResponse response;
                           response.set_version(version_);
                           if (drained_responses_-- > 0) response.add_errors(kDrained);
                           call->respond(response.SerializeAsString());
                       });
        service_.unary("/etcdserverpb.KV/Put", [this](const std::shared_ptr<net::GrpcCall>& call,
                                                      std::string_view message) {
            pb::PutRequest request;
            EXPECT_TRUE(request.ParseFromArray(message.data(), static_cast<int>(message.size())));
            EXPECT_EQ(request.key(), "k");
            ++puts_;
            call->respond({});
        });
        service_.unary("/etcdserverpb.KV/Range",
                       [](const std::shared_ptr<net::GrpcCall>& call, std::string_view) {
                           pb::RangeResponse response;
                           response.add_kvs()->set_value(std::string(kLarge, 'v'));
                           call->respond(response.SerializeAsString());
                       });
        service_.streaming(
            "/etcdserverpb.Watch/Watch",
            [this](std::shared_ptr<net::GrpcStream> stream) { return watch(this, stream); });
        loop_.run_and_wait([&] {
            server_ =
                std::make_unique<net::Server>(loop_, net::ServerOptions(), service_.handlers());
            const auto port = server_->listen();
            ASSERT_TRUE(port) << port.error().message;
            RemoteClientOptions options;
            options.endpoints = {{"127.0.0.1", *port}, {"127.0.0.1", *port}};
            client_ = make_remote_client(loop_, std::move(options));
        });
    }
    ~RemoteClientTest() override {
        loop_.run_and_wait([&] {
            watcher_.reset();
            client_.reset();
        });
        net::test::run(loop_, server_->stop(base::Millis(100)));
        loop_.run_and_wait([&] { server_.reset(); });
        loop_.stop();
        loop_.join();
    }

    // A watch from the past gets batches of whole revisions, each with the store's newest revision
    // in its header.
    static base::Awaitable<void> watch(RemoteClientTest* self,
                                       std::shared_ptr<net::GrpcStream> stream) {
        (void)co_await stream->read();
        pb::WatchResponse response;
        response.mutable_header()->set_revision(3000);
        response.set_created(true);
        EXPECT_TRUE(stream->write(response.SerializeAsString()));
        response.set_created(false);
        for (const int last : {1001, 2001}) {
            response.clear_events();
            for (const int revision : {last - 1, last}) {
                auto* kv = response.add_events()->mutable_kv();
                kv->set_key("k");
                kv->set_mod_revision(revision);
            }
            EXPECT_TRUE(stream->write(response.SerializeAsString()));
        }
        response.clear_events();
        EXPECT_TRUE(stream->write(response.SerializeAsString()));
        while (auto message = co_await stream->read()) {
            if (!*message) break;
            ++self->asked_;
        }
    }
    void open_watch() {
        auto watcher = net::test::run(loop_, open(client_));
        ASSERT_TRUE(watcher);
        loop_.run_and_wait([&] { watcher_ = std::move(watcher); });
    }
    static base::Awaitable<std::shared_ptr<Watcher>> open(std::shared_ptr<Client> client) {
        WatchOptions options;
        options.key = "k";
        options.start_revision = 1000;
        options.progress = true;
        auto watcher = co_await client->watch(std::move(options));
        co_return watcher ? *watcher : nullptr;
    }
    static base::Awaitable<std::int64_t> next(std::shared_ptr<Watcher> watcher) {
        const auto update = co_await watcher->next();
        EXPECT_TRUE(update);
        co_return update ? update->revision : 0;
    }

    static base::Awaitable<std::size_t> size_of_value(std::shared_ptr<Client> client) {
        const auto answer = co_await client->range(pb::RangeRequest());
        EXPECT_TRUE(answer) << answer.error().message;
        co_return answer && answer->kvs_size() == 1 ? answer->kvs(0).value().size() : 0;
    }

    static base::Awaitable<bool> reports_drained(std::shared_ptr<Client> client) {
        const auto status = co_await client->status();
        EXPECT_TRUE(status);
        co_return status.has_value() && is_drained(*status);
    }

    static constexpr std::size_t kLarge = 70 << 20;
    base::Loop loop_;
    net::GrpcService service_;
    std::unique_ptr<net::Server> server_;
    std::shared_ptr<Client> client_;
    std::shared_ptr<Watcher> watcher_;
    std::string version_ = "3.5.13";
    std::atomic<int> puts_ = 0;
    std::atomic<int> asked_ = 0;
    std::atomic<int> drained_responses_ = 0;
};

TEST_F(RemoteClientTest, AWatchIsAsFarAsItsEvents) {
    open_watch();
    for (const int revision : {1001, 2001, 3000})
        EXPECT_EQ(net::test::run(loop_, next(watcher_)), revision);
}

TEST_F(RemoteClientTest, ProgressIsAskedForWhereItComesBehindEvents) {
    open_watch();
    loop_.run_and_wait([&] { client_->request_progress(); });
    EXPECT_TRUE(net::test::eventually([&] { return asked_ == 1; }));
    EXPECT_EQ(puts_, 0);
}

TEST_F(RemoteClientTest, AnOlderEtcdIsWrittenToInstead) {
    for (const char* version : {"3.4.23", "3.5.12", "", "3"}) {
        version_ = version;
        const int before = puts_;
        open_watch();
        loop_.run_and_wait([&] {
            for (int i = 0; i < 10; ++i)
                client_->request_progress();
        });
        EXPECT_TRUE(net::test::eventually([&] { return puts_ == before + 1; })) << version;
    }
    EXPECT_EQ(asked_, 0);
}

TEST_F(RemoteClientTest, ADrainedMemberIsLeftForTheNextEndpoint) {
    drained_responses_ = 1;
    EXPECT_FALSE(net::test::run(loop_, reports_drained(client_)));
    drained_responses_ = 3;
    EXPECT_TRUE(net::test::run(loop_, reports_drained(client_)));
    EXPECT_EQ(drained_responses_, 1) << "one request per endpoint";
}

TEST_F(RemoteClientTest, AnswersMayBeLarge) {
    EXPECT_EQ(net::test::run(loop_, size_of_value(client_)), kLarge);
}

}  // namespace
}  // namespace kvstore
