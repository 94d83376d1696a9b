#include "apiserver/flow/ticket.h"

#include <fmt/format.h>

#include <charconv>
#include <numeric>

#include "api/status.h"
#include "apiserver/flow/client_connection.h"
#include "apiserver/flow/flow_control.h"
#include "apiserver/request/context.h"
#include "apiserver/request/tenant.h"
#include "base/clock.h"
#include "base/duration.h"

namespace apiserver::flow {
namespace {

using namespace std::chrono_literals;

// Coroutine frames, headers and the context.
constexpr std::size_t kRequestBytes = 16 << 10;
// A large write also loads the datastore, the disk and the peers, whose time is not charged to it.
// With the default seats, a flow has about 3 MiB of writes in progress.
constexpr std::size_t kBodyBytesPerSeat = 16 << 10;
// Large bodies draw on the flow's FanOut budget, which limits them to 16 MB/s. Once the disk falls
// behind, every write waits for it, Lease renewals too.
constexpr std::size_t kBytesPerEvent = 320;
// A client that keeps its request waiting for longer gives up its seats.
constexpr auto kSlowClient = 3s;
constexpr const char* kTimedOut = "request did not complete within the allotted timeout";

std::int64_t width_for(std::size_t body_bytes) {
    return 1 + static_cast<std::int64_t>(std::min(body_bytes, kMaxBody) / kBodyBytesPerSeat);
}

std::size_t declared_length(const net::Exchange& exchange) {
    const std::string_view text = exchange.header("content-length");
    std::size_t out = 0;
    std::from_chars(text.data(), text.data() + text.size(), out);
    return out;
}

// Within a flow, short requests do not wait behind long ones.
const char* size_class(std::chrono::nanoseconds used) {
    if (used < 5ms) return "short";
    return used < 100ms ? "medium" : "long";
}

base::Task<void> wait_in_queue(base::Millis delay) {
    if (delay == base::Millis(0)) co_return base::Status();
    const PhaseScope phase(Phase::kQueue);
    CO_TRY_VOID(co_await base::sleep_for(delay));
    co_await base::yield();
    co_return base::Status();
}

}  // namespace

Ticket::Ticket(FlowControl& control, RequestContext& context,
               std::shared_ptr<ClientConnection> connection)
    : Consumer(connection ? connection->payer() : control.own_payer()),
      control_(control),
      context_(&context),
      connection_(std::move(connection)),
      is_own_(connection_ == nullptr),
      order_(payer_.turns->next_order()),
      arrived_(base::steady_now()) {}

base::Status Ticket::set_deadline() {
    base::Millis timeout = control_.options().request_timeout;
    if (!is_long_running(context_->info)) {
        const std::string_view text = context_->info.param("timeout");
        const auto asked = base::parse_go_duration(text.empty() ? "0" : text);
        if (!asked)
            return api::bad_request(fmt::format(
                "invalid timeout specified in the request URL - time: invalid duration {:?}",
                text));
        if (*asked > 0)
            timeout = std::min(timeout,
                               std::chrono::ceil<base::Millis>(std::chrono::nanoseconds(*asked)));
        deadline_ = arrived_ + timeout;
    }
    wait_limit_ = std::min<base::Millis>(timeout / 4, 1min);
    return {};
}

void Ticket::identify(std::string_view user) {
    if (is_own_) {
        payer_.user = std::make_shared<const std::string>(user);
        return;
    }
    connection_->identify(user.empty() || user == "system:anonymous" ? kNobody : user);
    payer_ = connection_->payer();
    if (user.empty()) {
        ++payer_.usage->current.requests;
        ++payer_.usage->current.rejected;
    } else if (control_.should_rebalance() &&
               context_->exchange->request().version == net::HttpVersion::kHttp2) {
        connection_->retire();
    }
    connection_.reset();
}

// Flows are by tenant even where upstream's are by namespace, so that a DaemonSet in kube-system
// cannot take the share of the controllers.
void Ticket::join_flow(const std::string& resource) {
    const RequestInfo& info = context_->info;
    const std::string& user = context_->user.name;
    schema_ = control_.priorities().classify(context_->user, info);
    const std::string& method = schema_->method();
    const std::string tenant(tenant_of(user));
    flow_ = method.empty() ? schema_->name() : schema_->name() + " " + tenant;
    // By default, administrators share a small level with kube-proxy.
    const bool is_administrator = schema_->name() == "global-default" &&
                                  (context_->user.in_group("coxswain:cluster-admins") ||
                                   context_->user.in_group("kubeadm:cluster-admins"));
    // No controller starts before its caches are filled, and after a restart all nodes compete.
    // What a single controller lists as its service account is not for a cache.
    const bool fills_own_cache = is_own_ && info.verb == Verb::kList && info.namespace_.empty() &&
                                 !user.starts_with("system:serviceaccount:");
    const Level& cpu_level = is_administrator || fills_own_cache
                                 ? *control_.priorities().levels().at("exempt")
                                 : schema_->level();
    constexpr std::size_t kLongestNamespace = 63;
    flow_node_ = cpu_level.cpu->child(flow_)->child(
        method.empty()       ? tenant
        : method == "ByUser" ? user
                             : info.namespace_.substr(0, kLongestNamespace));
    const bool is_nobody = *payer_.user == kNobody;
    if (!is_nobody && *payer_.user != user) payer_.user = std::make_shared<const std::string>(user);
    // The method of a non-resource request is any word that the client likes.
    payer_.usage =
        control_.ledger().find(*payer_.user, resource.empty() ? "get" : info.verb_name, resource);
    payer_.usage->level = schema_->level().name;
    ++payer_.usage->current.requests;
}

base::Task<void> Ticket::admit(std::string resource) {
    join_flow(resource);
    net::Exchange& exchange = *context_->exchange;
    const RequestInfo& info = context_->info;
    const std::size_t body_bytes = declared_length(exchange);
    const bool needs_seats = info.verb == Verb::kWatch || !is_long_running(info);
    if (needs_seats)
        exchange.on_start([schema = schema_](int, net::Headers* headers) {
            headers->add("x-kubernetes-pf-flowschema-uid", schema->object().metadata().uid());
            headers->add("x-kubernetes-pf-prioritylevel-uid", schema->level().uid);
        });
    if (!is_own_ && !schema_->level().is_exempt &&
        !control_.memory().admits(*payer_.user, info, body_bytes))
        co_return reject("memory");
    if (needs_seats && !is_own_) CO_TRY_VOID(co_await take_seats(width_for(body_bytes)));
    if (needs_seats && is_own_) schema_->metrics().dispatched.add();
    // Until here the connection has paid, so rejected requests slow down its reading.
    base::charge_to(nullptr);
    payer_.node = flow_node_->child(size_class(cpu_time_));
    base::charge_to(shared_from_this());
    if (!may_run()) co_await base::yield();
    if (exchange.closed()) co_return base::cancelled("the client has gone");
    co_return base::Status();
}

base::Task<void> Ticket::admit_body(std::size_t bytes) {
    // The bytes, the decoded object, and their copies on the way to the datastore.
    constexpr std::size_t kCopies = 4;
    // It was rejected, or has timed out, while it waited for its turn.
    if (context_->exchange->started()) co_return base::cancelled("the request has ended");
    payer_.usage->current.bytes += static_cast<double>(bytes);
    hold(kCopies * bytes);
    if (is_own_ || schema_->level().is_exempt) co_return base::Status();
    if (!control_.memory().admits(*payer_.user, context_->info, bytes)) co_return reject("memory");
    if (!is_executing() || wanted_width_ < width_for(bytes)) {
        release_seats();
        CO_TRY_VOID(co_await take_seats(width_for(bytes)));
    }
    if (bytes < kBodyBytesPerSeat) co_return base::Status();
    control_.note_large_body(bytes);
    if (!take(Action::kPaceLargeWrites, control_.pressure())) co_return base::Status();
    const auto delay =
        control_.fan_out()->reserve(flow_, bytes / kBytesPerEvent, base::steady_now(), wait_limit_);
    if (!delay) co_return reject("time-out");
    co_return co_await wait_in_queue(*delay);
}

base::Status Ticket::admit_growth(std::size_t bytes) {
    if (context_ == nullptr || !schema_ || schema_->level().is_exempt) return {};
    if (is_deletion(context_->info.verb)) return {};
    // A controller writes for all tenants, so it is stopped only when everybody is.
    if (is_own_ && !applies(Action::kRejectGrowth, control_.pressure())) return {};
    if (control_.memory().reserve_growth(*payer_.user, bytes)) return {};
    if (context_->exchange->started()) return base::cancelled("the request has ended");
    return reject("memory");
}

base::Task<void> Ticket::pace_fan_out(std::size_t watches) {
    // Queuing and sending an event, where several share a packet.
    constexpr std::chrono::duration<double> kEventCost = 5us;
    const bool is_limited =
        !is_own_ && !schema_->level().is_exempt && take(Action::kLimitFanOut, control_.pressure());
    // On a saturated loop the watches have only their level's share, and would fall behind.
    constexpr std::size_t kTighter = 10;
    const bool is_tight = is_limited && take(Action::kTightenFanOut, control_.pressure());
    const std::size_t events = is_tight ? kTighter * watches : watches;
    const auto delay =
        is_limited ? control_.fan_out()->reserve(flow_, events, base::steady_now(), wait_limit_)
                   : base::Millis(0);
    if (!delay) co_return reject("time-out");
    // Only to show who causes the load. The watches pay for the turns.
    payer_.usage->current.cpu_seconds += kEventCost.count() * static_cast<double>(watches);
    co_return co_await wait_in_queue(*delay);
}

void Ticket::count_seats(std::int64_t sign) {
    schema_->metrics().executing.add(sign);
    schema_->metrics().seats.add(sign * width_);
    control_.count_inflight(context_->info, sign);
}

base::Task<void> Ticket::take_seats(std::int64_t width) {
    wanted_width_ = width;
    // When all kubelets reconnect, reading their retries would leave no time to serve any. So an
    // informer's request keeps its place. Others must not: a late write could undo a newer one.
    const bool is_node = payer_.user->starts_with("system:node:");
    const Pressure pressure{.memory = control_.memory().severity()};
    const bool may_overfill = is_node && !take(Action::kLimitNodeQueue, pressure);
    const RequestInfo& info = context_->info;
    is_patient_ = is_node && (info.verb == Verb::kWatch ||
                              (info.verb == Verb::kList && info.param("timeout").empty()));
    const auto outcome = [&] {
        const auto seats = control_.seats();
        const Seats::LevelPtr& level = schema_->level().seats;
        // A few wide requests must not fill the level.
        width = std::clamp<std::int64_t>(seats->limit_of(*level) / 5, 1, width);
        const auto on_grant = [this] {
            if (resume_) std::exchange(resume_, nullptr)("");
        };
        return seats->request(&claim_, level, flow_, width, on_grant, may_overfill);
    }();
    if (outcome == Seats::Outcome::kQueueFull) co_return reject("queue-full");
    if (outcome == Seats::Outcome::kConcurrencyLimit) co_return reject("concurrency-limit");
    width_ = width;
    SchemaMetrics& metrics = schema_->metrics();
    std::chrono::duration<double> waited{0};
    if (outcome == Seats::Outcome::kQueued) {
        const PhaseScope phase(Phase::kQueue);
        is_queued_ = true;
        metrics.queued.add(1);
        waits_since_ = base::steady_now();
        auto start = [this](base::UniqueFunction<void(std::string_view)> resume) {
            const auto lock = control_.seats();
            if (!claim_.is_waiting()) return resume("");
            resume_ = std::move(resume);
        };
        const auto reason = co_await base::suspend<std::string_view>(std::move(start));
        waited = base::steady_now() - waits_since_;
        if (!reason.empty()) {
            metrics.wait_of_rejected().observe(waited.count());
            co_return reject(reason);
        }
        if (!std::exchange(is_queued_, false)) co_return base::cancelled("the request has ended");
        metrics.queued.add(-1);
        if (is_patient_ && deadline_ != base::SteadyTime::max())
            deadline_ += base::steady_now() - waits_since_;
    }
    count_seats(1);
    if (std::exchange(was_dispatched_, true)) co_return base::Status();
    metrics.wait_of_executed.observe(waited.count());
    metrics.dispatched.add();
    ++schema_->level().dispatched;
    co_return base::Status();
}

void Ticket::release_seats() {
    if (width_ == 0) return;
    if (std::exchange(is_queued_, false))
        schema_->metrics().queued.add(-1);
    else
        count_seats(-1);
    width_ = 0;
    control_.seats()->release(&claim_);
}

void Ticket::reject_if_waiting(std::string_view reason) {
    if (!is_queued_) return;
    auto resume = [this] {
        const auto lock = control_.seats();
        return std::exchange(resume_, nullptr);
    }();
    if (!resume) return;  // it has just got its seats
    release_seats();
    resume(reason);
}

base::Error Ticket::reject(std::string_view reason) {
    constexpr const char* kText = "Too many requests, please try again later.\n";
    Level& level = schema_->level();
    ++(reason == "time-out"    ? level.timed_out
       : reason == "cancelled" ? level.cancelled
                               : level.rejected);
    schema_->metrics().rejected(reason).add();
    if (reason != "cancelled") {
        level.retry_after.note_rejection();
        ++payer_.usage->current.rejected;
        control_.request_log().note_rejection(*payer_.user, level.name, reason);
    }
    net::Response response = net::Response::of(429, kText);
    response.headers.add("retry-after", std::to_string(level.retry_after.seconds()));
    response.headers.add("x-content-type-options", "nosniff");
    context_->exchange->respond(std::move(response));
    return {base::Code::kResourceExhausted, kText};
}

void Ticket::check(base::SteadyTime now) {
    net::Exchange& exchange = *context_->exchange;
    if (is_waiting()) {
        if (exchange.closed()) return reject_if_waiting("cancelled");
        const Pressure pressure{.memory = control_.memory().severity()};
        if (is_patient_ && !applies(Action::kLimitNodeQueue, pressure)) return;
        if (now - waits_since_ >= wait_limit_) return reject_if_waiting("time-out");
    }
    if (waits_for_client_since_ && turns_awaited_ == 0 &&
        now - *waits_for_client_since_ + time_in(Phase::kClient) >= kSlowClient)
        release_seats();
    // An aggregated API server may upgrade any request, and then it is a stream like exec.
    if (exchange.status() == 101) return release_seats();
    if (now < deadline_) return;
    deadline_ = base::SteadyTime::max();
    has_timed_out_ = true;
    if (exchange.closed()) return;
    const auto error = api::timeout(kTimedOut);
    context_->failure = error.message;
    exchange.interrupt(error);
    respond_error(*context_, error);
}

Payer Ticket::watch_payer() const {
    Payer out = payer_;
    out.node = flow_node_->child("watch");
    return out;
}

void Ticket::count_response() {
    // A watch counts its own.
    if (context_ == nullptr || context_->info.verb == Verb::kWatch) return;
    const std::size_t sent = context_->exchange->response_bytes();
    payer_.usage->current.bytes +=
        static_cast<double>(sent - std::exchange(counted_response_bytes_, sent));
}

void Ticket::finish() {
    if (context_ == nullptr) return;
    release_seats();
    count_response();
    unlink();
    context_ = nullptr;
}

void Ticket::charge(std::chrono::nanoseconds cpu_time) {
    Consumer::charge(cpu_time);
    cpu_time_ += cpu_time;
    count_response();
}

// The oldest request of a flow goes first. If all shared the time evenly, all would time out.
void Ticket::enqueue(base::UniqueFunction<void()> work) {
    if (flow_node_) payer_.node = flow_node_->child(size_class(cpu_time_));
    ++turns_awaited_;
    enqueue_at(order_, [this, since = base::steady_now(), run = std::move(work)]() mutable {
        // Of requests that wait side by side, as in a deletecollection, one wait counts.
        if (--turns_awaited_ == 0)
            phases_[static_cast<std::size_t>(Phase::kQueue)] += base::steady_now() - since;
        run();
    });
}

Holding Ticket::holding() const {
    const RequestInfo& info = context_->info;
    Holding out{kRequestBytes + held_bytes_};
    const std::size_t body_bytes = std::min(declared_length(*context_->exchange), kMaxBody);
    if (is_own_ || !schema_ || context_->exchange->closed() || is_essential(info, body_bytes))
        return out;
    const bool reads_body = waits_for_client_since_ && !context_->exchange->started();
    if (reads_body) out.bytes += body_bytes;
    if (is_waiting())
        out.cost = RetryCost::kNone;
    else if (is_long_running(info))
        out.cost = info.verb == Verb::kWatch ? RetryCost::kInfinite : RetryCost::kHigh;
    else if (reads_body || info.verb == Verb::kList || info.verb == Verb::kGet)
        out.cost = RetryCost::kLow;
    return out;
}

void Ticket::shed() {
    if (context_ == nullptr) return;
    if (is_waiting()) return reject_if_waiting("memory");
    net::Exchange& exchange = *context_->exchange;
    if (exchange.closed()) return;
    exchange.interrupt(base::cancelled("the server is short of memory"));
    if (!exchange.started()) {
        reject("memory");
        return;
    }
    ++payer_.usage->current.rejected;
    exchange.reset(net::ResetCode::kEnhanceYourCalm);
}

std::chrono::nanoseconds Ticket::time_in_phases() const {
    return std::accumulate(phases_.begin(), phases_.end(), std::chrono::nanoseconds(0));
}

base::Status check_deadline() {
    const auto* ticket = dynamic_cast<const Ticket*>(base::current_account().get());
    if (ticket == nullptr) return {};
    if (!ticket->has_timed_out() && base::steady_now() < ticket->deadline()) return {};
    return api::timeout(kTimedOut);
}

std::chrono::seconds within_deadline(std::chrono::milliseconds timeout) {
    std::chrono::nanoseconds left = timeout;
    if (const auto* ticket = dynamic_cast<const Ticket*>(base::current_account().get()))
        left = std::min(left, ticket->deadline() - base::steady_now());
    return std::max(1s, std::chrono::ceil<std::chrono::seconds>(left));
}

base::Status admit_growth(std::size_t bytes_before, std::size_t bytes_after) {
    // Its key and its index entries.
    constexpr std::size_t kObjectBytes = 512;
    if (bytes_after <= bytes_before) return {};
    auto* ticket = dynamic_cast<Ticket*>(base::current_account().get());
    // A finished ticket is unlinked, and has no context.
    if (ticket == nullptr || !ticket->is_linked()) return {};
    // Renewals vary in size by a few bytes, and must succeed after the overdraft is used up.
    constexpr std::size_t kRenewalBytes = 2 << 10;
    if (bytes_before > 0 && bytes_after <= kRenewalBytes &&
        is_essential(ticket->context().info, bytes_after))
        return {};
    return ticket->admit_growth(bytes_after - bytes_before +
                                (bytes_before == 0 ? kObjectBytes : 0));
}

PhaseScope::PhaseScope(Phase phase)
    : ticket_(std::dynamic_pointer_cast<Ticket>(base::current_account())), phase_(phase) {
    if (!ticket_) return;
    began_ = base::steady_now();
    others_ = ticket_->time_in_phases();
    if (phase == Phase::kBody || phase == Phase::kClient) ticket_->waits_for_client_since_ = began_;
}

PhaseScope::~PhaseScope() {
    if (!ticket_) return;
    const auto own = base::steady_now() - began_ - (ticket_->time_in_phases() - others_);
    if (own > own.zero()) ticket_->phases_.at(static_cast<std::size_t>(phase_)) += own;
    if (phase_ == Phase::kBody || phase_ == Phase::kClient)
        ticket_->waits_for_client_since_.reset();
}

}  // namespace apiserver::flow
