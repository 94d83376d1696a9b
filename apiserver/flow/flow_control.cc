#include "apiserver/flow/flow_control.h"

#include <algorithm>

#include "apiserver/flow/client_connection.h"
#include "apiserver/flow/ticket.h"
#include "apiserver/request/context.h"
#include "apiserver/request/tenant.h"
#include "base/activity.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/memory.h"

namespace apiserver::flow {
namespace {

using namespace std::chrono_literals;

// Beside the limited priority levels, whose shares add up to 1.
constexpr double kHandshakeWeight = 0.3;
constexpr double kInputWeight = 0.3;
// A kubelet's heartbeats share a connection with its other requests, and get priority only once
// they have been read.
constexpr double kNodeInputWeight = 2;
// Less than the levels of the nodes that list again at the same time.
constexpr double kBackgroundWeight = 0.05;
constexpr auto kCheckRequestsEvery = 100ms;
// Bounds the share of the loop that checking takes, however many requests wait.
constexpr auto kPausePerRequest = 25us;
constexpr auto kLedgerPeriod = 2500ms;

// Object names have no slash, so these cannot collide with a priority level.
FairQueue::NodePtr internal_level(Turns& turns, const char* name, double weight) {
    auto out = turns.queue().root().child(std::string("/") + name);
    out->set_weight(weight);
    return out;
}

// The server's own work that no request waits for.
class Background final : public Consumer {
  public:
    using Consumer::Consumer;
    Holding holding() const override { return {}; }
    void shed() override {}
};

// The default limit leaves the child processes a third of its size. What they use beyond that
// counts too, because they hold objects decoded, which can take many times the stored size.
std::size_t budgeted_bytes(std::size_t limit) {
    const std::size_t children = base::g_child_memory_bytes;
    return base::anonymous_memory_bytes() + api::Section::bytes_of_large_copies() +
           (children - std::min(children, limit / 3));
}

std::size_t memory_limit(const Options& options) {
    return options.memory_limit_bytes > 0 ? options.memory_limit_bytes
                                          : MemoryBudget::default_limit();
}

// For crash reports. The query is left out, because it may hold a command line or a token.
void describe_current_account(base::ActivityRecord* out) {
    constexpr std::size_t kMaxUserBytes = 128;
    const base::Account* const account = base::current_account().get();
    // A finished ticket is unlinked, and has no context.
    if (const auto* ticket = dynamic_cast<const Ticket*>(account); ticket && ticket->is_linked()) {
        const std::string_view user = ticket->context().user.name;
        const net::Request& request = ticket->context().exchange->request();
        const std::string_view address = request.remote_address;
        out->assign({"serving ", user.empty() ? kNobody : user.substr(0, kMaxUserBytes), " at ",
                     address.substr(0, address.rfind(':')), ": ", request.method, " ",
                     request.path()});
    } else if (const auto* consumer = dynamic_cast<const Consumer*>(account)) {
        const Payer& payer = consumer->payer();
        out->assign({"serving ", std::string_view(*payer.user).substr(0, kMaxUserBytes), ": ",
                     payer.usage->verb, " ", payer.usage->resource});
    }
}

double in_seconds(std::chrono::nanoseconds time) {
    return std::chrono::duration<double>(time).count();
}

}  // namespace

Limits::Limits(const Options& settings)
    : options(settings), memory(memory_limit(settings), [limit = memory_limit(settings)] {
          return budgeted_bytes(limit);
      }) {}

void Limits::tick() {
    memory.tick();
    fan_out.lock()->forget_idle(base::steady_now());
    large_body_bytes.tick();
}

FlowControl::FlowControl(base::Loop& loop, CacheSet& caches, Limits& limits)
    : loop_(loop),
      limits_(limits),
      turns_(std::make_shared<Turns>(loop)),
      handshakes_(internal_level(*turns_, "handshakes", kHandshakeWeight)),
      health_checks_(internal_level(*turns_, "health checks", kHandshakeWeight)),
      input_(internal_level(*turns_, "input", kInputWeight)),
      node_input_(internal_level(*turns_, "node input", kNodeInputWeight)),
      priorities_(caches, limits.seats, turns_->queue(),
                  options().max_requests_inflight + options().max_mutating_requests_inflight),
      own_payer_(connection_payer("system:apiserver")),
      memory_(limits.memory, {&requests_, &watches_, &connections_}),
      request_log_(options().slow_request_threshold),
      request_timer_(loop),
      tick_timer_(loop) {
    base::describe_accounts_with(describe_current_account);
    own_payer_.node = own_payer_.node->child("");
    Payer background = own_payer_;
    background.node = internal_level(*turns_, "background", kBackgroundWeight);
    caches.set_background_account(std::make_shared<Background>(std::move(background)));
    periods_.fill({base::steady_now(), base::thread_cpu_time()});
    turns_->on_round = [this](base::SteadyTime now) { memory_.check(now); };
    tick_timer_.every(1s, [this] { tick(); });
}

FlowControl::~FlowControl() {
    turns_->on_round = nullptr;
}

Payer FlowControl::connection_payer(std::string_view user) {
    FairQueue::Node& level = user.starts_with("system:node:") ? *node_input_ : *input_;
    return {turns_, level.child(std::string(tenant_of(user))), ledger_.find(user, "connect", ""),
            std::make_shared<const std::string>(user)};
}

FairQueue::NodePtr FlowControl::handshakes_from(const std::string& address) {
    return handshakes_->child(limits_.last_tenants.find(address).value_or(""))->child(address);
}

FairQueue::NodePtr FlowControl::health_check_leaf(net::Connection& connection,
                                                  const std::string& address) {
    static auto& recognized = base::metrics().counter(
        "coxswain_prioritized_health_checks_total",
        "Load balancer health checks that were served ahead of other TLS handshakes.");
    // OpenSSL sends the server name as the first extension.
    constexpr std::size_t kHelloBytes = 512;
    // The name is "<cluster ID>.invalid". The ID is unknown until the watch cache has loaded.
    if (cluster_id_.empty() || connection.peek(kHelloBytes).find(cluster_id_) == std::string::npos)
        return nullptr;
    recognized.add();
    return health_checks_->child(address);
}

void FlowControl::note_address(const std::string& address, const Usage& of) {
    const std::string_view tenant = tenant_of(of.user);
    limits_.last_tenants.put(address, std::string(tenant), tenant.size());
}

base::AccountPtr FlowControl::add_connection(std::weak_ptr<net::Connection> connection,
                                             bool crowded) {
    if (crowded) make_room_for_connections();
    auto out = std::make_shared<ClientConnection>(*this, std::move(connection));
    connections_.push_back(*out);
    return out;
}

// Closes the oldest connections of a tenant that has more than a quarter of them.
void FlowControl::make_room_for_connections() {
    const auto now = base::steady_now();
    if (now < next_eviction_) return;
    std::unordered_map<std::string_view, std::vector<Consumer*>> by_tenant;
    std::size_t total = 0;
    for (Consumer& connection : connections_) {
        by_tenant[tenant_of(*connection.payer().user)].push_back(&connection);
        ++total;
    }
    const auto most = std::ranges::max_element(
        by_tenant, {}, [](const auto& entry) { return entry.second.size(); });
    if (total == 0 || most->second.size() <= total / 4) {
        next_eviction_ = now + 100ms;
        return;
    }
    std::vector<std::shared_ptr<Consumer>> victims;
    for (std::size_t i = 0; i <= total / 16; ++i)
        victims.push_back(most->second[i]->shared_from_this());
    request_log_.note_eviction(*most->second.front()->payer().user, most->second.size());
    for (const auto& victim : victims)
        victim->shed();
}

std::shared_ptr<Ticket> FlowControl::add_request(RequestContext& context) {
    auto ticket = std::make_shared<Ticket>(
        *this, context,
        std::static_pointer_cast<ClientConnection>(net::account_of(*context.exchange)));
    requests_.push_back(*ticket);
    // tick() covers the load balancer's checks, so that each wakes an idle loop only once.
    if (!context.exchange->target().starts_with("/readyz?balancer") &&
        !std::exchange(is_checking_requests_, true))
        request_timer_.after(kCheckRequestsEvery, [this] { check_requests(); });
    base::charge_to(ticket);
    return ticket;
}

void FlowControl::check_requests() {
    // A response can start the next request of an HTTP/1.1 connection, but none finishes here.
    const auto now = base::steady_now();
    std::chrono::microseconds pause{0};
    for (Consumer& ticket : requests_) {
        static_cast<Ticket&>(ticket).check(now);
        pause += kPausePerRequest;
    }
    is_checking_requests_ = !requests_.empty();
    if (is_checking_requests_)
        request_timer_.after(std::max(kCheckRequestsEvery, std::chrono::ceil<base::Millis>(pause)),
                             [this] { check_requests(); });
}

void FlowControl::reject_waiting() {
    for (Consumer& ticket : requests_)
        static_cast<Ticket&>(ticket).reject_if_waiting("cancelled");
}

base::Awaitable<void> FlowControl::drain() {
    do
        co_await base::yield();
    while (!turns_->queue().empty());
}

void FlowControl::tick() {
    const auto now = base::steady_now();
    const auto cpu_time = base::thread_cpu_time();
    cores_ = in_seconds(cpu_time - std::exchange(cpu_time_, cpu_time));
    memory_.check(now);
    if (!is_checking_requests_) check_requests();
    request_log_.tick();
    for (const auto& [name, level] : priorities_.levels())
        level->retry_after.tick();
    reads_.publish();
    writes_.publish();
    if (now - periods_[1].first < kLedgerPeriod) return;
    ledger_.rotate(in_seconds(now - periods_[1].first));
    periods_ = {periods_[1], {now, base::thread_cpu_time()}};
    turns_->queue().prune();
}

Pressure FlowControl::pressure() const {
    using namespace base::overload;
    return {.cpu = cpu_severity(cores_, loop_.is_saturated()),
            .memory = memory_.severity(),
            .writes = write_severity(limits_.large_body_bytes.rate())};
}

bool FlowControl::should_rebalance() {
    constexpr std::uint64_t kScale = 1'000'000'000;
    return random_.chance(static_cast<std::uint64_t>(options().goaway_chance * kScale), kScale);
}

FlowControl::Watermark::Watermark(const char* kind)
    : gauge(base::metrics().gauge(
          "apiserver_current_inflight_requests",
          "The highest number of requests that held seats during the last second.",
          {{"request_kind", kind}})) {}

void FlowControl::Watermark::publish() {
    gauge.add(highest - published);
    published = std::exchange(highest, current);
}

void FlowControl::count_inflight(const RequestInfo& request, std::int64_t change) {
    Watermark& mark = is_read(request.verb) ? reads_ : writes_;
    mark.current += change;
    mark.highest = std::max(mark.highest, mark.current);
}

std::vector<const Ticket*> FlowControl::requests() const {
    std::vector<const Ticket*> out;
    for (const Consumer& ticket : requests_)
        out.push_back(static_cast<const Ticket*>(&ticket));
    return out;
}

LoadReport FlowControl::report() const {
    LoadReport out;
    std::unordered_map<const Usage*, Holdings> holdings;
    const auto add = [&](const Consumer& consumer) -> Holdings& {
        Holdings& of_usage = holdings[consumer.payer().usage.get()];
        // What every healthy client holds would hide the ones that misbehave.
        if (const Holding holding = consumer.holding(); holding.cost != RetryCost::kHigh)
            of_usage.bytes += static_cast<double>(holding.bytes);
        return of_usage;
    };
    for (const Ticket* ticket : requests())
        add(*ticket).queued += ticket->is_waiting() ? 1 : 0;
    for (const Consumer& watch : watches_)
        ++add(watch).watches;
    for (const Consumer& connection : connections_) {
        add(connection);
        ++out.connections;
    }
    const auto now = base::steady_now();
    out.loads = ledger_.report(in_seconds(now - periods_[1].first), holdings);
    out.busy = in_seconds(base::thread_cpu_time() - periods_[0].second) /
               std::max(in_seconds(now - periods_[0].first), 0.1);
    return out;
}

}  // namespace apiserver::flow
