#include "raft/transport/inquiry.h"

#include <memory>
#include <utility>

#include "base/bytes.h"
#include "raft/transport/tcp_impl.h"

namespace raft {
namespace {

std::optional<ClusterReport> decode_report(std::string_view body) {
    constexpr std::size_t kNumber = sizeof(std::uint64_t);
    if (body.size() < 2 * kNumber) return std::nullopt;
    auto entry = decode_config_entry(body.substr(2 * kNumber));
    if (!entry) return std::nullopt;
    const Index commit(base::load_le<std::uint64_t>(&body[kNumber]));
    return ClusterReport{base::load_le<std::uint64_t>(&body.front()),
                         {commit, std::move(entry->config)}};
}

// The connection to one member. It calls `done` once, unless it is closed before.
class Question final : public net::TransportOwner, public std::enable_shared_from_this<Question> {
  public:
    using Done = std::function<void(std::optional<ClusterReport>)>;

    Question(const Inquiry& inquiry, Done done)
        : timeout_(inquiry.timeout), done_(std::move(done)) {
        append_frame(&out_, FrameKind::kHello,
                     encode_hello({.cluster_id = inquiry.cluster_id, .from = inquiry.from}));
    }

    void dial(base::Loop& loop, const net::Endpoint& to, std::shared_ptr<net::TlsContext> tls) {
        attempt_ = net::connect(loop, to, std::move(tls), timeout_, [this](auto transport) {
            attempt_.reset();
            if (!transport) return finish(std::nullopt);
            transport_ = std::move(*transport);
            transport_->set_owner(shared_from_this());
            transport_->want_flush();
        });
    }

    void close() {
        done_ = nullptr;
        if (attempt_) std::exchange(attempt_, nullptr)->cancel();
        if (transport_) std::exchange(transport_, nullptr)->abort();
    }

    void on_open() override {}
    void on_data(std::string_view bytes) override {
        const auto take = [this](FrameKind kind, std::string_view body) {
            finish(kind == FrameKind::kMembership ? decode_report(body) : std::nullopt);
            return base::Status();
        };
        if (!reader_.feed(bytes, take)) finish(std::nullopt);
    }
    void on_eof() override { finish(std::nullopt); }
    void fill(std::string* out) override { out->append(std::exchange(out_, {})); }
    void on_end(const base::Error& /*why*/) override { finish(std::nullopt); }

  private:
    void finish(std::optional<ClusterReport> report) {
        if (done_) std::exchange(done_, nullptr)(std::move(report));
    }

    const base::Millis timeout_;
    Done done_;
    std::string out_;
    FrameReader reader_;
    std::shared_ptr<net::ConnectAttempt> attempt_;
    std::shared_ptr<net::Transport> transport_;
};

}  // namespace

base::Result<std::vector<ClusterReport>> inquire(const Inquiry& inquiry) {
    std::shared_ptr<net::TlsContext> tls;
    if (inquiry.tls) {
        TRY(tls, net::TlsContext::for_client(*inquiry.tls, {}));
    }
    base::Loop loop("inquiry");
    base::Timer deadline(loop);
    std::vector<std::shared_ptr<Question>> questions;
    std::vector<ClusterReport> reports;
    std::size_t finished = 0;
    const auto end = [&] {
        for (const auto& question : questions)
            question->close();
        loop.stop();
    };
    const auto done = [&](std::optional<ClusterReport> report) {
        if (report) reports.push_back(std::move(*report));
        if (++finished == questions.size()) loop.post(end);
    };
    loop.post([&] {
        for (const std::string& url : inquiry.urls) {
            bool is_secure = false;
            const auto endpoint = net::Endpoint::parse(url, &is_secure);
            if (!endpoint || (is_secure && !tls)) continue;
            questions.push_back(std::make_shared<Question>(inquiry, done));
            questions.back()->dial(loop, *endpoint, is_secure ? tls : nullptr);
        }
        if (questions.empty()) return end();
        deadline.after(inquiry.timeout, end);
    });
    loop.run();
    return reports;
}

}  // namespace raft
