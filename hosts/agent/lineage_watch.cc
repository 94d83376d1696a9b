#include "hosts/agent/lineage_watch.h"

#include <fmt/ranges.h>

#include <cstdlib>

#include "api/client/batch.h"
#include "base/bytes.h"
#include "base/clock.h"
#include "base/conditions.h"
#include "base/log.h"
#include "base/random.h"
#include "hosts/coordination/requests.h"
#include "hosts/keys/join.h"
#include "hosts/node/cluster_keys.h"
#include "hosts/node/live_cluster.h"
#include "net/call_failure.h"

namespace tools {

namespace {

// How long a silent peer delays the API server's start, and the exit of a replaced member.
constexpr base::Millis kPeerPatience{1000};
constexpr base::Millis kExchangeTimeout{5000};
// A lost host may return at any time. An address that responds may belong to a new member.
constexpr base::Millis kShortPause{2000}, kLongPause{30'000};
// Longer than two exchanges with a rival.
constexpr base::Millis kSightingLife{15'000};
constexpr std::size_t kMaxLineageBytes = std::size_t{256} << 10;

std::string new_nonce() {
    return base::hex_encode(base::random_bytes(16));
}

}  // namespace

LineageWatch::LineageWatch(base::Loop& loop, MasterHost host, Member member)
    : loop_(loop),
      host_(std::move(host)),
      member_(std::move(member)),
      outages_(read_outages(host_.data_dir()), std::time(nullptr)),
      patience_(loop),
      ticks_(loop),
      tasks_(loop) {
    patience_.after(kPeerPatience, [this] { has_asked_ = true; });
    ticks_.every(base::Millis(1000), [this] { tick(); });
    tasks_.spawn("lineage", begin());
}

base::Awaitable<void> LineageWatch::stop() {
    ticks_.cancel();
    for (net::HttpClient* call : std::exchange(calls_, {}))
        call->close();
    return tasks_.stop();
}

base::Awaitable<void> LineageWatch::load() {
    // The epochs are as old as the data, so a member that has the keyring has them too.
    auto request = hosts::range_of(hosts::kKeyringKey, std::string(kLineageKey) + '\0');
    request.set_serializable(true);
    const auto found = co_await member_.store->range(request);
    if (!found || found->kvs().empty() || found->kvs(0).key() != hosts::kKeyringKey ||
        state_ == State::kReplaced)
        co_return;
    const auto& last = *found->kvs().rbegin();
    const auto own = Lineage::decode(last.key() == kLineageKey ? last.value() : "");
    if (!own) co_return LOG_ERROR("store", "{}", own.error().message);
    cluster_ = found->header().cluster_id();
    revision_ = found->header().revision();
    const std::int64_t before = own_ ? own_->latest().number : 0;
    own_ = LineageMessage{*own, cluster_text(cluster_)};
    // This cluster was chosen. A rival that keeps serving is seen again.
    if (own_->latest().number != before) sightings_.clear();
    contact_former_members();
}

base::Awaitable<void> LineageWatch::begin() {
    for (base::Retry poll({base::Millis(5), base::Millis(1000)});;) {
        co_await load();
        if (own_) break;
        if (tasks_.stopping() || !co_await base::sleep_for(poll.next_pause())) co_return;
    }
    for (const std::string& url : peers())
        if (!tasks_.stopping() && !former_.contains(url) && unasked_.insert(url).second)
            tasks_.spawn("lineage", contact(url, false));
    if (unasked_.empty()) has_asked_ = true;
}

void LineageWatch::contact_former_members() {
    for (const Epoch& epoch : own_->epochs)
        for (const std::string& member : epoch.former_members) {
            if (member == host_.client_url()) continue;
            for (const std::string& url : lineage_urls(host_, member)) {
                if (tasks_.stopping() || !former_.insert(url).second) continue;
                if (url == member) unasked_.insert(url);
                tasks_.spawn("lineage", contact(url, true));
            }
        }
}

std::set<std::string> LineageWatch::peers() const {
    std::set<std::string> out = remembered_members(host_);
    for (std::string& url : member_.members())
        out.insert(std::move(url));
    out.erase(host_.client_url());
    return out;
}

base::Awaitable<void> LineageWatch::contact(std::string url, bool is_former_member) {
    while (!tasks_.stopping()) {
        LineageMessage request = *own_;
        request.nonce = new_nonce();
        const auto theirs = co_await post(url, request, kExchangeTimeout);
        if (!tasks_.stopping()) co_await load();
        if (theirs || theirs.error().code != base::Code::kDeadlineExceeded) sightings_.erase(url);
        const bool is_foreign = theirs && theirs->cluster != own_->cluster;
        if (theirs && !learn(*theirs) && is_foreign)
            if (auto rival = open_claim(theirs->claim, request.nonce, host_.files());
                rival && rival->family == own_->latest().family) {
                std::erase(rival->members, host_.client_url());  // as of before a recovery
                sightings_[url] = {std::move(*rival), base::steady_now()};
            }
        if (unasked_.erase(url) > 0 && unasked_.empty()) has_asked_ = true;
        if ((theirs && !is_former_member) || tasks_.stopping()) co_return;
        const bool is_harmless = theirs
                                     ? !is_foreign
                                     : theirs.error().code == base::Code::kUnimplemented ||
                                           net::call_failure(theirs.error()).rejected_certificate;
        (void)co_await base::sleep_for(is_harmless ? kLongPause : kShortPause);
    }
}

base::Task<LineageMessage> LineageWatch::post(std::string url, LineageMessage message,
                                              base::Millis timeout) {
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
    request.body = net::share(json_of(message));
    net::HttpClient client(loop_, std::move(options));
    calls_.insert(&client);
    const auto response = co_await client.send(std::move(request), timeout);
    calls_.erase(&client);
    if (!response) co_return response.error();
    if (response->status == 503) co_return base::unavailable(url + " has no data yet");
    auto theirs = decode_json_text<LineageMessage>(response->text(), url);
    if (response->status != 200 || !theirs) co_return base::unimplemented(url + " has no lineage");
    co_return theirs;
}

base::Awaitable<void> LineageWatch::serve(std::shared_ptr<net::Exchange> exchange,
                                          bool is_trusted) {
    const auto body = co_await exchange->read_body(kMaxLineageBytes);
    auto theirs = body ? decode_json_text<LineageMessage>(*body, "the request") : body.error();
    if (!theirs) co_return exchange->respond(net::Response::of(400, theirs.error().message));
    if (!is_trusted && !theirs->is_sealed_with(host_.files().cluster_key().value_or("")))
        co_return exchange->respond(net::Response::of(403, "no epoch has this cluster's seal"));
    auto start = [&](base::UniqueFunction<void(net::Response)> resolve) {
        loop_.post([this, message = std::move(*theirs), done = std::move(resolve)]() mutable {
            if (tasks_.stopping()) return done(net::Response::of(503, "it is stopping"));
            tasks_.spawn("lineage", respond(std::move(message), std::move(done)));
        });
    };
    net::Response response = co_await base::suspend<net::Response>(std::move(start));
    exchange->respond(std::move(response));
}

base::Awaitable<void> LineageWatch::respond(LineageMessage theirs,
                                            base::UniqueFunction<void(net::Response)> resolve) {
    co_await load();
    if (!own_) co_return resolve(net::Response::of(503, "it has no data yet"));
    const bool is_earlier = learn(theirs);
    LineageMessage response = *own_;
    const auto key = host_.files().cluster_key();
    if (key && state_ == State::kServing && theirs.cluster != own_->cluster) {
        const Rival own{.cluster = own_->cluster,
                        .family = own_->latest().family,
                        .number = own_->latest().number,
                        .members = member_.members(),
                        .keeps_vip = is_earlier && member_.has_leader(),
                        .nonce = theirs.nonce};
        response.claim = seal_claim(own, *key).value_or("");
    }
    resolve(net::Response::of(200, json_of(response), "application/json"));
}

bool LineageWatch::learn(const Lineage& other) {
    const std::vector<Epoch> successors =
        own_->successors_in(other, cluster_, revision_, host_.files().cluster_key().value_or(""));
    if (successors.empty()) return false;
    const bool is_binding = std::ranges::any_of(
        successors, [this](const Epoch& epoch) { return epoch.is_binding_on(cluster_); });
    if (state_ != State::kServing || tasks_.stopping()) return true;
    outages_.note(member_.has_leader(), std::time(nullptr));
    const auto was_down = [this](const Epoch& epoch) { return outages_.include(epoch.time); };
    const Epoch& last = successors.back();
    if (is_binding || std::ranges::all_of(successors, was_down)) {
        state_ = State::kAskingPeers;
        tasks_.spawn("yielding", yield_to(other, last, is_binding));
    } else {
        sightings_[last.cluster] = {{.cluster = last.cluster,
                                     .family = last.family,
                                     .number = last.number,
                                     .members = {last.client_url},
                                     .key_file = kClusterKeyFile},
                                    base::steady_now()};
    }
    return true;
}

base::Awaitable<void> LineageWatch::yield_to(Lineage other, Epoch successor, bool is_binding) {
    const LineageMessage message{std::move(other), successor.cluster};
    const auto replace = [&] {
        state_ = State::kReplaced;
        own_ = message;
        LOG_ERROR("store", "{}, so this node stops. {}", successor.text(), successor.cure());
        if (const auto marked = mark_replaced(host_.data_dir(), cluster_, successor); !marked)
            LOG_ERROR("store", "cannot record that: {}", marked.error().message);
    };
    if (is_binding) replace();
    // That also tells the members that have joined since the successor's data was saved.
    std::vector<base::Task<void>> calls;
    for (const std::string& url : peers())
        calls.push_back(ask_peer(url, message));
    const auto answers = co_await api::run_all(std::move(calls));
    if (!is_binding) {
        if (tasks_.stopping()) co_return;
        for (const base::Status& answer : answers) {
            if (answer) continue;
            LOG_WARN("store", "{}, so this node keeps serving", answer.error().message);
            outages_.forget(std::time(nullptr));
            state_ = State::kServing;
            co_return;
        }
        replace();
    }
    // An orderly shutdown would acknowledge writes for a few more seconds.
    std::_Exit(1);
}

base::Task<void> LineageWatch::ask_peer(std::string url, LineageMessage other) {
    other.nonce = new_nonce();
    const auto theirs = co_await post(url, other, kPeerPatience);
    const auto claim = open_claim(theirs ? theirs->claim : "", other.nonce, host_.files());
    if (!claim || claim->cluster != cluster_text(cluster_)) co_return base::Status();
    co_return failed_precondition(fmt::format(
        "the member at {} had a quorum when the cluster {} was created", url, other.cluster));
}

void LineageWatch::tick() {
    outages_.note(member_.has_leader(), std::time(nullptr));
    std::erase_if(sightings_, [](const auto& entry) {
        return base::steady_now() > entry.second.time + kSightingLife;
    });
    std::vector<Rival> rivals;
    for (const auto& [source, sighting] : sightings_) {
        const Rival& seen = sighting.rival;
        if (const auto known = std::ranges::find(rivals, seen.cluster, &Rival::cluster);
            known == rivals.end())
            rivals.push_back(seen);
        else if (seen.keeps_vip)
            *known = seen;
    }
    if (rivals == saved_rivals_ && outages_.periods() == saved_outages_ &&
        !must_save_.exchange(false))
        return;
    for (const Rival& gone : saved_rivals_)
        if (std::ranges::count(rivals, gone.cluster, &Rival::cluster) == 0)
            base::report_success(base::ConditionType::kSplitCluster, gone.cluster);
    for (const Rival& rival : rivals) {
        const std::string text = fmt::format("it runs at {}", fmt::join(rival.members, ", "));
        base::report_failure(base::ConditionType::kSplitCluster, rival.cluster, text);
        if (std::ranges::count(saved_rivals_, rival.cluster, &Rival::cluster) == 0)
            LOG_ERROR("store", "the cluster {} serves beside this one: {}; see coxctl doctor",
                      rival.cluster, text);
    }
    saved_rivals_ = rivals;
    saved_outages_ = outages_.periods();
    member_.aside([this, rivals, periods = saved_outages_] {
        const std::string directory = host_.data_dir();
        if (!write_rivals(directory, rivals) ||
            (periods != read_outages(directory) && !write_outages(directory, periods)))
            must_save_ = true;
    });
}

}  // namespace tools
