// A request that has a connection to itself: both directions flow at once, as HTTP/1.1 or, after an
// upgrade, as bare bytes.

#include <fmt/format.h>

#include <charconv>
#include <deque>

#include "net/client_impl.h"

namespace net {

namespace {

constexpr std::size_t kUnreadLimit = 1 << 20;
constexpr std::size_t kHeaderLimit = 256 << 10;
constexpr int kSwitchingProtocols = 101;

class Duplex final : public DuplexStream,
                     public TransportOwner,
                     public std::enable_shared_from_this<Duplex> {
  public:
    explicit Duplex(std::shared_ptr<Transport> transport)
        : transport_(std::move(transport)), parser_(H1Parser::Kind::kResponse, kHeaderLimit) {}

    void begin(const Request& request);

    int status() const override { return status_; }
    const Headers& headers() const override { return headers_; }
    const Headers& trailers() const override { return trailers_; }
    base::Task<void> answered() override;
    base::Task<std::optional<std::string>> read_some() override;
    base::Status write(std::string bytes) override;
    base::Task<void> drained(std::size_t below) override;
    void finish() override;
    void cancel() override { transport_->end(base::cancelled("the call was cancelled")); }

    void on_open() override {}
    void on_data(std::string_view bytes) override;
    void on_eof() override;
    void fill(std::string* out) override;
    void on_end(const base::Error& why) override;

  private:
    void process(std::string_view in);
    // False when nothing more is to be parsed.
    bool take(H1Parser::Event event, std::string_view body, std::string_view* in);
    void take_head(std::string_view* in);
    void at_eof();
    void push(std::string bytes);
    void wake();

    std::shared_ptr<Transport> transport_;
    H1Parser parser_;
    Inbox inbox_;
    std::string stash_;  // of the answer, while the inbox is full
    std::deque<std::string> out_;
    std::size_t queued_ = 0;
    int status_ = 0;
    Headers headers_;
    Headers trailers_;
    std::optional<base::Error> failure_;
    base::UniqueFunction<void(bool)> waits_for_head_;
    base::UniqueFunction<void(bool)> waits_for_room_;
    std::size_t room_below_ = 0;
    std::uint64_t body_left_ = 0;  // of the request, by its content-length
    bool is_head_ = false;
    bool chunked_ = false;
    bool upgraded_ = false;
    bool eof_ = false;
    bool complete_ = false;  // the answer
};

void Duplex::begin(const Request& request) {
    is_head_ = request.method == "HEAD";
    parser_.reset(is_head_);
    chunked_ = list_has_token(request.headers.get("transfer-encoding"), "chunked");
    std::string head = request.method + " " + request.target + " HTTP/1.1\r\n";
    for (const auto& [name, value] : request.headers)
        if (name != "content-length" && name != "transfer-encoding")
            h1_append_field(&head, name, value);
    if (chunked_) {
        h1_append_field(&head, "transfer-encoding", "chunked");
    } else if (const auto length = request.headers.get("content-length"); !length.empty()) {
        std::from_chars(length.data(), length.data() + length.size(), body_left_);
        h1_append_field(&head, "content-length", std::to_string(body_left_));
    }
    // What follows such a request belongs to the other protocol.
    if (request.headers.has("upgrade")) body_left_ = UINT64_MAX;
    push(head + "\r\n");
}

void Duplex::push(std::string bytes) {
    queued_ += bytes.size();
    out_.push_back(std::move(bytes));
    transport_->want_flush();
}

void Duplex::wake() {
    if (waits_for_head_ && (status_ != 0 || failure_))
        std::exchange(waits_for_head_, nullptr)(true);
    if (waits_for_room_ && (queued_ < room_below_ || failure_))
        std::exchange(waits_for_room_, nullptr)(true);
}

base::Task<void> Duplex::answered() {
    auto self = shared_from_this();
    if (status_ == 0 && !failure_) {
        auto start = [this](base::UniqueFunction<void(bool)> resolve) {
            waits_for_head_ = std::move(resolve);
        };
        co_await base::suspend<bool>(std::move(start));
    }
    if (status_ == 0) co_return *failure_;
    co_return base::Status();
}

base::Task<std::optional<std::string>> Duplex::read_some() {
    auto self = shared_from_this();
    CO_TRY(auto piece, co_await inbox_.take());
    if (piece && !failure_) {
        process(std::exchange(stash_, {}));
        if (eof_ && stash_.empty()) at_eof();
        if (inbox_.size() < kUnreadLimit) transport_->resume_reading();
    }
    co_return piece;
}

base::Status Duplex::write(std::string bytes) {
    if (failure_) return *failure_;
    if (bytes.empty()) return {};
    if (!chunked_ && !upgraded_) {
        // The server would read the rest as another request.
        if (bytes.size() > body_left_)
            return base::invalid_argument("the request body exceeds its content-length");
        body_left_ -= bytes.size();
    }
    if (chunked_ && !upgraded_) bytes = fmt::format("{:x}\r\n{}\r\n", bytes.size(), bytes);
    push(std::move(bytes));
    return {};
}

base::Task<void> Duplex::drained(std::size_t below) {
    auto self = shared_from_this();
    if (queued_ >= below && !failure_) {
        room_below_ = below;
        auto start = [this](base::UniqueFunction<void(bool)> resolve) {
            waits_for_room_ = std::move(resolve);
        };
        co_await base::suspend<bool>(std::move(start));
    }
    if (failure_) co_return *failure_;
    co_return base::Status();
}

void Duplex::finish() {
    if (failure_) return;
    if (upgraded_) return transport_->close_when_flushed();
    if (chunked_) push("0\r\n\r\n");
}

void Duplex::fill(std::string* out) {
    while (!out_.empty() && out->size() < Transport::kBurst) {
        *out += out_.front();
        queued_ -= out_.front().size();
        out_.pop_front();
    }
    wake();
}

void Duplex::on_data(std::string_view bytes) {
    if (complete_) return;
    if (stash_.empty()) return process(bytes);
    stash_.append(bytes);
}

void Duplex::process(std::string_view in) {
    auto self = shared_from_this();
    while (!complete_ && !failure_) {
        if (inbox_.size() >= kUnreadLimit) {
            stash_.assign(in);
            transport_->pause_reading();
            return;
        }
        if (upgraded_) {
            if (!in.empty()) inbox_.push(in);
            return;
        }
        std::string_view body;
        if (!take(parser_.next(&in, &body), body, &in)) return;
    }
}

bool Duplex::take(H1Parser::Event event, std::string_view body, std::string_view* in) {
    switch (event) {
        case H1Parser::Event::kNeedMore:
            return false;
        case H1Parser::Event::kHead:
            take_head(in);
            return true;
        case H1Parser::Event::kBody:
            inbox_.push(body);
            return true;
        case H1Parser::Event::kEnd:
            if (status_ == 0) {
                parser_.reset(is_head_);  // an interim response
                return true;
            }
            trailers_ = std::move(parser_.head().trailers);
            complete_ = true;
            inbox_.end();
            transport_->close_when_flushed();
            return false;
        case H1Parser::Event::kError:
            break;
    }
    transport_->end(base::unavailable("bad response: " + parser_.error()));
    return false;
}

void Duplex::take_head(std::string_view* in) {
    H1Head& head = parser_.head();
    upgraded_ = head.status == kSwitchingProtocols;
    if (head.status < 200 && !upgraded_) return;
    status_ = head.status;
    headers_ = std::move(head.headers);
    if (upgraded_) {
        // What came right behind the head.
        stash_ = parser_.take_rest() + std::string(*in);
        *in = {};
        if (!stash_.empty()) inbox_.push(std::exchange(stash_, {}));
    }
    wake();
}

void Duplex::on_eof() {
    eof_ = true;
    if (stash_.empty()) at_eof();
}

void Duplex::at_eof() {
    if (complete_ || failure_) return;
    if (!upgraded_ && (status_ == 0 || parser_.end_of_input() != H1Parser::Event::kEnd))
        return transport_->end(closed_by_server());
    complete_ = true;
    inbox_.end();
    transport_->close_when_flushed();
}

void Duplex::on_end(const base::Error& why) {
    auto self = shared_from_this();
    if (failure_) return;
    failure_ = why;
    inbox_.fail(why);
    wake();
}

}  // namespace

std::shared_ptr<DuplexStream> make_duplex(std::shared_ptr<Transport> transport,
                                          const Request& request) {
    auto duplex = std::make_shared<Duplex>(transport);
    transport->set_owner(duplex);
    duplex->begin(request);
    // The transport holds it, too: who drops it ends the connection.
    return {duplex.get(), [duplex](DuplexStream*) { duplex->cancel(); }};
}

}  // namespace net
