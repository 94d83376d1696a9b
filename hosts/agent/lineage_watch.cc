#include "hosts/agent/lineage_watch.h"

#include <cstdlib>

#include "base/conditions.h"
#include "base/log.h"
#include "client/batch.h"
#include "hosts/coordination/requests.h"
#include "hosts/keys/join.h"
#include "hosts/node/live_cluster.h"
#include "net/call_failure.h"

namespace tools {

namespace {

// How long a silent peer delays the API server's start, and the exit of a replaced member.
constexpr base::Millis kPeerPatience{1000};
constexpr base::Millis kExchangeTimeout{5000};
// A lost host may return at any time. An address that responds may belong to a new member.
constexpr base::Millis kPauseAfterSilence{2000}, kPauseAfterResponse{30'000};
constexpr std::size_t kMaxLineageBytes = std::size_t{1} << 20;

}  // namespace

LineageWatch::LineageWatch(base::Loop& loop, MasterHost host,
                           std::shared_ptr<kvstore::Client> store, Members members)
    : loop_(loop),
      host_(std::move(host)),
      store_(std::move(store)),
      members_(std::move(members)),
      patience_(loop),
      tasks_(loop) {
    patience_.after(kPeerPatience, [this] { has_asked_ = true; });
    tasks_.spawn("lineage", begin());
}

base::Awaitable<void> LineageWatch::stop() {
    for (net::HttpClient* call : std::exchange(calls_, {}))
        call->close();
    return tasks_.stop();
}

base::Awaitable<void> LineageWatch::load() {
    // The epochs are as old as the data, so a member that has the keyring has them too.
    auto request = hosts::range_of(hosts::kKeyringKey, std::string(kLineageKey) + '\0');
    request.set_serializable(true);
    const auto found = co_await store_->range(request);
    if (!found || found->kvs().empty() || found->kvs(0).key() != hosts::kKeyringKey || is_replaced_)
        co_return;
    const auto& last = *found->kvs().rbegin();
    const auto own = Lineage::decode(last.key() == kLineageKey ? last.value() : "");
    if (!own) co_return LOG_ERROR("store", "{}", own.error().message);
    cluster_ = found->header().cluster_id();
    revision_ = found->header().revision();
    latest_ = *own;
}

base::Awaitable<void> LineageWatch::begin() {
    for (base::Retry poll({base::Millis(5), base::Millis(1000)});;) {
        co_await load();
        if (latest_) break;
        if (tasks_.stopping() || !co_await base::sleep_for(poll.next_pause())) co_return;
    }
    std::set<std::string> former;
    for (const Epoch& epoch : latest_->epochs)
        former.insert(epoch.former_members.begin(), epoch.former_members.end());
    former.erase(host_.client_url());
    unasked_ = peers();
    unasked_.insert(former.begin(), former.end());
    if (unasked_.empty()) has_asked_ = true;
    for (const std::string& url : std::set(unasked_))
        if (!tasks_.stopping()) tasks_.spawn("lineage", contact(url, former.contains(url)));
}

std::set<std::string> LineageWatch::peers() const {
    std::set<std::string> out = remembered_members(host_);
    for (std::string& url : members_())
        out.insert(std::move(url));
    out.erase(host_.client_url());
    return out;
}

base::Awaitable<void> LineageWatch::contact(std::string url, bool is_former_member) {
    while (!tasks_.stopping()) {
        const base::Status done = co_await exchange_with(url, kExchangeTimeout);
        unasked_.erase(url);
        if (unasked_.empty()) has_asked_ = true;
        if ((done && !is_former_member) || tasks_.stopping()) co_return;
        const bool has_responded = done || done.error().code == base::Code::kUnimplemented ||
                                   net::call_failure(done.error()).rejected_certificate;
        (void)co_await base::sleep_for(has_responded ? kPauseAfterResponse : kPauseAfterSilence);
    }
}

base::Task<void> LineageWatch::exchange_with(std::string url, base::Millis timeout) {
    net::ClientOptions options;
    CO_TRY(options.endpoint, net::Endpoint::parse(url));
    net::ClientTls tls = host_.tls().client();
    tls.skip_verify = true;
    options.tls = std::move(tls);
    options.max_response_bytes = kMaxLineageBytes;
    net::Request request;
    request.method = "POST";
    request.target = kLineagePath;
    request.headers.add("content-type", "application/json");
    request.body = net::share(json_of(latest_.value_or(Lineage())));
    net::HttpClient client(loop_, std::move(options));
    calls_.insert(&client);
    const auto response = co_await client.send(std::move(request), timeout);
    calls_.erase(&client);
    if (!response) co_return response.error();
    if (response->status == 503) co_return base::unavailable(url + " has no data yet");
    const auto theirs = Lineage::decode(response->text());
    if (response->status != 200 || !theirs) co_return base::unimplemented(url + " has no lineage");
    learn(*theirs);
    co_return base::Status();
}

base::Awaitable<void> LineageWatch::serve(std::shared_ptr<net::Exchange> exchange) {
    const auto body = co_await exchange->read_body(kMaxLineageBytes);
    const auto theirs = body ? Lineage::decode(*body) : body.error();
    if (!theirs) co_return exchange->respond(net::Response::of(400, theirs.error().message));
    if (!tasks_.stopping()) co_await load();
    if (!latest_) co_return exchange->respond(net::Response::of(503, "it has no data yet"));
    learn(*theirs);
    exchange->respond(net::Response::of(200, json_of(*latest_), "application/json"));
}

void LineageWatch::learn(const Lineage& other) {
    if (!latest_ || is_replaced_ || tasks_.stopping()) return;
    auto successor =
        latest_->successor_in(other, cluster_, revision_, host_.files().cluster_key().value_or(""));
    if (!successor) return;
    is_replaced_ = true;
    latest_ = other;
    tasks_.spawn("stepping down", step_down(std::move(*successor)));
}

base::Awaitable<void> LineageWatch::step_down(Epoch successor) {
    LOG_ERROR("store", "{}, so this node stops. {}", successor.text(), successor.cure());
    if (const auto marked = mark_replaced(host_.data_dir(), cluster_, successor); !marked)
        LOG_ERROR("store", "cannot record that: {}", marked.error().message);
    // The successor does not know the members that have joined since its data was saved.
    std::vector<base::Task<void>> calls;
    for (const std::string& url : peers())
        calls.push_back(exchange_with(url, kPeerPatience));
    (void)co_await api::run_all(std::move(calls));
    // An orderly shutdown would acknowledge writes for a few more seconds.
    std::_Exit(1);
}

}  // namespace tools
