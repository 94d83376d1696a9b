#include "simulate/hollow/wire/reflector.h"

#include <fmt/format.h>

#include "api/proto/meta_v1.pb.h"
#include "api/v1.h"
#include "net/gzip.h"
#include "simulate/hollow/wire/encoding.h"

namespace tools::wire {
namespace {

// A list's metadata precedes its items, and fits in this.
constexpr std::size_t kListHeadBytes = 4096;
// client-go repeats a request this many times after Retry-After, before its reflector sees an
// error.
constexpr int kMaxRepeats = 10;
constexpr std::chrono::minutes kBackoffReset{2};
// A watch that ends sooner, and without an event, has failed.
constexpr std::chrono::seconds kShortWatch{1};

}  // namespace

Reflector::Reflector(Connection& connection, ReflectorOptions options)
    : connection_(connection), options_(std::move(options)) {
    restart();
}

Reflector::~Reflector() {
    stop();
}

void Reflector::set_state(State state) {
    Stats& stats = connection_.fleet().stats;
    stats.watches += int{state == State::kWatching} - int{state_ == State::kWatching};
    stats.watches_pending += int{state == State::kPending} - int{state_ == State::kPending};
    state_ = state;
    if (state == State::kPending) return;
    for (auto& waiter : std::exchange(waiters_, {}))
        waiter(true);
}

base::Awaitable<void> Reflector::synced() {
    if (state_ != State::kPending || connection_.is_closed()) co_return;
    auto wait = [this](base::UniqueFunction<void(bool)> resolve) {
        waiters_.push_back(std::move(resolve));
    };
    co_await base::suspend<bool>(std::move(wait));
}

void Reflector::stop() {
    cancel_request();
    connection_.fleet().deadlines.drop(retry_);
    set_state(State::kStopped);
}

void Reflector::restart() {
    // A kubelet never reads an immutable object again.
    if (stops_when_watching_ && state_ == State::kStopped) return;
    cancel_request();
    connection_.fleet().deadlines.drop(retry_);
    repeats_ = 0;
    set_state(State::kPending);
    version_ = "0";
    list();
}

void Reflector::list(std::string continue_token) {
    if (options_.on_list && continue_token.empty()) options_.on_list(false);
    std::string path = options_.path;
    if (!continue_token.empty())
        path += "limit=500&continue=" + net::percent_encode(continue_token);
    else if (version_.empty())
        path += "limit=500";
    else
        path += (version_ == "0" ? "limit=500&resourceVersion=" : "resourceVersion=") + version_;
    continue_token_ = std::move(continue_token);
    is_listing_ = true;
    buffer_.clear();
    requested_ = connection_.fleet().now();
    connection_.start({.path = std::move(path), .accepts_gzip = true}, this);
}

void Reflector::watch() {
    Fleet& fleet = connection_.fleet();
    is_listing_ = got_event_ = false;
    buffer_.clear();
    requested_ = fleet.now();
    connection_.start(
        get_request(fmt::format(
            "{}allowWatchBookmarks=true&resourceVersion={}&timeoutSeconds={}&watch=true",
            options_.path, version_, fleet.jittered(options_.min_timeout).count() / 1000)),
        this);
}

void Reflector::retry(const base::Error& error, bool needs_list) {
    if (error.code == base::Code::kCancelled) return stop();
    Fleet& fleet = connection_.fleet();
    fleet.stats.add_error(error.with_context(options_.path));
    cancel_request();
    set_state(State::kPending);
    const auto now = fleet.now();
    if (now - std::exchange(failed_, now) > kBackoffReset) failures_ = 0;
    retry_ = fleet.deadlines.add(now + fleet.backoff(failures_++),
                                 [this, needs_list] { needs_list ? list() : watch(); });
}

void Reflector::on_accepted() {
    if (is_listing_) return;
    stops_when_watching_ ? stop() : set_state(State::kWatching);
}

void Reflector::on_body(std::string_view bytes) {
    if (!is_listing_) return read_events(bytes);
    buffer_ += options_.on_object ? bytes : bytes.substr(0, kListHeadBytes - buffer_.size());
}

void Reflector::on_done(base::Status status) {
    if (status || retry_after().count() <= 0 || ++repeats_ > kMaxRepeats) {
        repeats_ = 0;
        return is_listing_ ? finish_page(std::move(status)) : finish_watch(std::move(status));
    }
    Fleet& fleet = connection_.fleet();
    if (is_listing_) fleet.stats.list.add(fleet.now() - requested_);
    fleet.stats.add_error(status.error().with_context(options_.path));
    retry_ = fleet.deadlines.add(fleet.now() + retry_after(),
                                 [this] { is_listing_ ? list(continue_token_) : watch(); });
}

void Reflector::finish_page(base::Status status) {
    constexpr int kListVersionField = 2;
    constexpr int kContinueField = 3;
    Fleet& fleet = connection_.fleet();
    fleet.stats.list.add(fleet.now() - requested_);
    std::string page = std::move(buffer_);
    if (!status) {
        const base::Code code = status.error().code;
        if (options_.is_optional &&
            (code == base::Code::kNotFound || code == base::Code::kPermissionDenied))
            return stop();
        // The version is too old or too new for this server.
        if (code == base::Code::kOutOfRange || code == base::Code::kDeadlineExceeded)
            version_.clear();
        return retry(status.error(), true);
    }
    if (!api::is_envelope(page))
        page = net::gunzip_prefix(page, options_.on_object ? SIZE_MAX : kListHeadBytes);
    std::string_view rest = unwrap(page);
    const auto metadata = take_field(&rest, kMetadataField);
    const auto version = field(metadata, kListVersionField);
    if (version.empty()) return retry(base::internal_error("the list has no version"), true);
    version_ = version;
    while (options_.on_object && !rest.empty())
        if (const auto item = take_field(&rest, kItemsField); !item.empty())
            options_.on_object(item, false);
    if (const auto token = field(metadata, kContinueField); !token.empty())
        return list(std::string(token));
    if (options_.on_list) options_.on_list(true);
    watch();
}

void Reflector::read_events(std::string_view bytes) {
    // Most events arrive whole, and are read in place.
    const bool is_buffered = !buffer_.empty();
    if (is_buffered) bytes = buffer_.append(bytes);
    for (api::ProtobufWatchEvent event;;) {
        const auto is_whole = api::take_watch_frame(&bytes, &event);
        if (!is_whole) return retry(is_whole.error(), true);
        if (!*is_whole) break;
        const auto object = unwrap(event.envelope);
        if (event.type == "ERROR") {
            api::meta::Status status;
            (void)status.ParseFromArray(object.data(), static_cast<int>(object.size()));
            return retry(response_error(status.code(), event.envelope), status.code() != 429);
        }
        ++connection_.fleet().stats.watch_events;
        got_event_ = true;
        version_ = field(field(object, kMetadataField), kResourceVersionField);
        if (options_.on_object && event.type != "BOOKMARK")
            options_.on_object(object, event.type == "DELETED");
    }
    // The swap frees the buffer of an idle watch.
    if (bytes.size() != buffer_.size() || !is_buffered) std::string(bytes).swap(buffer_);
}

void Reflector::finish_watch(base::Status status) {
    const bool was_established = state_ == State::kWatching;
    const bool is_broken = !status && status.error().code == base::Code::kUnavailable;
    if (!status && !(is_broken && was_established))
        return retry(status.error(),
                     !is_broken && status.error().code != base::Code::kResourceExhausted);
    if (!got_event_ && connection_.fleet().now() - requested_ < kShortWatch)
        return retry(base::unavailable("the watch ended within a second"), true);
    if (is_broken) connection_.fleet().stats.add_error(status.error().with_context(options_.path));
    set_state(State::kPending);
    watch();
}

}  // namespace tools::wire
