#include "hosts/migration/rendezvous.h"

#include <sstream>

#include "hosts/coordination/fence.h"
#include "hosts/coordination/put_at.h"
#include "hosts/node/host_store.h"
#include "hosts/system/progress.h"
#include "hosts/system/retry.h"

namespace tools {

namespace {

constexpr base::Millis kStorePatience{60'000};
constexpr std::int64_t kAnnouncementSeconds = 5;

// An announcement is one line of "STATE ID NAME PEER-URL CLIENT-URL", and the decision is all of
// these lines.
Rendezvous::Places parse_places(const std::string& lines) {
    std::istringstream words(lines);
    Rendezvous::Places out;
    Rendezvous::Place place;
    for (std::string state, id;
         words >> state >> id >> place.name >> place.peer_url >> place.client_url;)
        out[id] = place;
    return out;
}

void report_missing(const std::string& command, const std::string& missing, std::string* last) {
    if (!missing.empty() && missing != std::exchange(*last, missing))
        say("waiting for {} on{}", command, missing);
}

}  // namespace

base::Status wait_for_all_members(const Target& store, const std::string& command) {
    for (std::string reported;; std::this_thread::sleep_for(base::Millis(250))) {
        TRY(const auto list, retry_for(kStorePatience, [&] { return current_members(store); }));
        std::string missing;
        for (const ClusterNode& member : list.nodes)
            if (member.client_url.empty()) missing += " " + member.name;
        if (missing.empty()) return {};
        report_missing(command, missing, &reported);
    }
}

base::Result<Rendezvous> Rendezvous::open(StoreSession& member, std::string command) {
    TRY(const auto status,
        retry_for(kStorePatience, [&] { return member.call(pb::StatusRequest()); }));
    Rendezvous out(member, std::move(command));
    out.id_ = fmt::format("{:x}", status.header().member_id());
    // The keys travel with the data, but must mean nothing to another cluster.
    out.prefix_ = fmt::format("{}{:x}/", kMigrationPrefix, status.header().cluster_id());
    return out;
}

base::Result<Rendezvous::Places> Rendezvous::decision() const {
    TRY(auto keys, retry_for(kStorePatience, [this] { return read_prefix(member_, prefix_); }));
    return parse_places(keys["decision"].value());
}

base::Status Rendezvous::announce(const Place& own, bool is_ready) const {
    TRY(const auto lease, member_.call(hosts::lease_of(kAnnouncementSeconds)));
    const std::string line = fmt::format("{} {} {} {} {}\n", is_ready ? "ready" : "present", id_,
                                         own.name, own.peer_url, own.client_url);
    TRY_VOID(member_.call(hosts::put_of(prefix_ + id_ + "/", line, lease.id())));
    return {};
}

base::Result<Rendezvous::Places> Rendezvous::poll(bool is_ready, std::string* missing) const {
    missing->clear();
    TRY(auto keys, read_prefix(member_, prefix_));
    if (keys.contains("decision")) return parse_places(keys["decision"].value());
    TRY(const Membership list, member_.call(pb::MemberListRequest()));
    pb::TxnRequest txn = hosts::put_at(0, prefix_ + "decision", "");
    std::string& lines = *txn.mutable_success(0)->mutable_request_put()->mutable_value();
    bool is_complete = true;
    for (const ClusterNode& member : list.nodes) {
        const std::string id = fmt::format("{:x}", member.id);
        const mvccpb::KeyValue& kv = keys[id + "/"];
        if (kv.value().empty() && id != id_) *missing += " " + member.name;
        if (kv.value().empty() || (is_ready && !kv.value().starts_with("ready ")))
            is_complete = false;
        lines += kv.value();
        kvstore::require_revision(kv.key(), kv.mod_revision(), &txn);
    }
    if (is_complete && is_ready) {
        TRY(is_complete, commit_txn(member_, txn));
    }
    return is_complete ? parse_places(lines) : Places();
}

base::Result<Rendezvous::Places> Rendezvous::wait(
    const Place& own, Stage stage, const std::function<base::Status()>& check) const {
    const bool is_ready = stage == Stage::kReady;
    std::string missing, reported;
    base::SteadyTime announced;
    const auto step = [&]() -> base::Result<Places> {
        // This fails behind the fence, but then there is a decision.
        base::Status renewed;
        if (const auto now = std::chrono::steady_clock::now(); now > announced + base::Millis(1000))
            if (renewed = announce(own, is_ready); renewed) announced = now;
        TRY(Places places, poll(is_ready, &missing));
        if (places.empty()) TRY_VOID(renewed);
        return places;
    };
    for (;; std::this_thread::sleep_for(base::Millis(is_ready ? 50 : 250))) {
        if (check) TRY_VOID(check());
        TRY(Places places, retry_for(kStorePatience, step));
        if (places.contains(id_) && places[id_] == own) return places;
        if (!places.empty())
            return base::invalid_argument("the other nodes expect another name or address here");
        report_missing(command_, missing, &reported);
    }
}

base::Result<std::int64_t> Rendezvous::fence() const {
    pb::AlarmRequest alarm;
    alarm.set_action(pb::AlarmRequest::ACTIVATE);
    alarm.set_alarm(pb::CORRUPT);
    alarm.set_memberid(hosts::kFenceMember);
    return retry_for(kStorePatience, [&]() -> base::Result<std::int64_t> {
        TRY(const auto before, member_.call(pb::StatusRequest()));
        if (hosts::is_fenced(before)) return before.header().revision();
        TRY_VOID(member_.call(alarm));
        TRY(const auto after, member_.call(pb::StatusRequest()));
        if (hosts::is_fenced(after)) return after.header().revision();
        return base::unavailable("the datastore does not report the alarm that stops its writes");
    });
}

base::Result<bool> Rendezvous::withdraw() const {
    TRY(const Places decided, decision());
    if (!decided.empty()) return false;
    pb::TxnRequest txn = deletion_of_prefix(prefix_ + id_ + "/");
    kvstore::require_revision(prefix_ + "decision", 0, &txn);
    return commit_txn(member_, txn);
}

}  // namespace tools
