#include "kvstore/node/renewals.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/bytes.h"
#include "kvstore/errors.h"
#include "kvstore/node/machine.h"
#include "kvstore/node/timers.h"
#include "kvstore/replica/replica.h"

namespace kvstore {
namespace {

constexpr std::int64_t kTryAgain = -1;
constexpr std::size_t kMaxRenewalsPerBatch = 1000;
constexpr std::size_t kMaxQueuedRenewals = 50'000;

std::string encode_numbers(const std::vector<std::int64_t>& numbers) {
    std::string bytes;
    for (const std::int64_t number : numbers)
        base::append_le(&bytes, number);
    return bytes;
}

// Empty if `bytes` is malformed.
std::vector<std::int64_t> decode_numbers(std::string_view bytes) {
    std::vector<std::int64_t> numbers;
    if (bytes.size() % sizeof(std::int64_t) != 0) return numbers;
    for (std::size_t at = 0; at < bytes.size(); at += sizeof(std::int64_t))
        numbers.push_back(base::load_le<std::int64_t>(&bytes[at]));
    return numbers;
}

base::Error undecodable_renewal() {
    return base::internal_error("cannot decode the leader's response to a lease renewal");
}

// A command begins with its lowest field, so the large ones need not be parsed.
bool is_key_command(std::string_view payload) {
    return !payload.empty() &&
           static_cast<unsigned char>(payload.front()) >> 3U <= Command::kTxnFieldNumber;
}

}  // namespace

Renewals::Renewals(Timers& timers, Machine& machine, Replica& replica, Forward forward)
    : timers_(timers), machine_(machine), replica_(replica), forward_(std::move(forward)) {}

Renewals::~Renewals() {
    for (Waiting& renewal : queue_)
        renewal.done(errors::stopped());
}

void Renewals::renew(std::int64_t id, Callback done) {
    if (queue_.size() >= kMaxQueuedRenewals) return done(errors::too_many_requests());
    machine_.lessor().renew(id, machine_.now_ms());
    queue_.push_back({id, std::move(done)});
    schedule_flush();
}

void Renewals::serve(std::string_view request, Respond respond) {
    Numbers ids = decode_numbers(request);
    if (ids.empty() || ids.size() > kMaxRenewalsPerBatch)
        return respond(base::invalid_argument("cannot decode a forwarded request"));
    for (const std::int64_t id : ids)
        machine_.lessor().renew(id, machine_.now_ms());
    confirm(std::move(ids), [done = std::move(respond)](base::Result<Numbers> numbers) mutable {
        if (!numbers) return done(numbers.error());
        done(encode_numbers(*numbers));
    });
}

void Renewals::schedule_flush() {
    if (queue_.empty() || std::exchange(is_flush_scheduled_, true)) return;
    timers_.post([this, alive = std::weak_ptr(alive_)] {
        if (alive.expired()) return;
        is_flush_scheduled_ = false;
        flush();
    });
}

void Renewals::flush() {
    while (!queue_.empty()) {
        std::vector<Waiting> batch;
        for (; !queue_.empty() && batch.size() < kMaxRenewalsPerBatch; queue_.pop_front())
            batch.push_back(std::move(queue_.front()));
        send_batch(std::move(batch));
    }
}

void Renewals::send_batch(std::vector<Waiting> batch) {
    Numbers ids;
    for (const Waiting& renewal : batch)
        ids.push_back(renewal.id);
    Decided finish = [all = std::move(batch)](base::Result<Numbers> numbers) mutable {
        if (numbers && numbers->size() != all.size() + 1) numbers = undecodable_renewal();
        for (std::size_t i = 0; i < all.size(); ++i) {
            if (!numbers)
                all[i].done(numbers.error());
            else if ((*numbers)[i + 1] == kTryAgain)
                all[i].done(errors::timeout());
            else
                all[i].done(Renewed{(*numbers)[i + 1], numbers->front()});
        }
    };
    if (replica_.is_leader()) return confirm(std::move(ids), std::move(finish));
    forward_(std::string(kBatchPath), encode_numbers(ids),
             [done = std::move(finish)](base::Result<std::string> bytes) mutable {
                 if (!bytes) return done(bytes.error());
                 done(decode_numbers(*bytes));
             });
}

// Only a confirmed leader may promise time (etcd #15247). Its successor starts each lease anew.
void Renewals::confirm(Numbers ids, Decided done) {
    replica_.confirm_leadership([this, alive = std::weak_ptr(alive_), all = std::move(ids),
                                 decided = std::move(done)](base::Status leads) mutable {
        if (alive.expired()) return decided(errors::stopped());
        if (!leads) return decided(leads.error());
        if (!read_unapplied()) return decided(errors::timeout());
        decided(decide(all));
    });
}

Renewals::Numbers Renewals::decide(const Numbers& ids) {
    Numbers numbers{machine_.store().revision()};
    Numbers to_clear;
    for (const std::int64_t id : ids)
        numbers.push_back(decide_one(id, &to_clear));
    if (!to_clear.empty()) clear_checkpoints(std::move(to_clear));
    return numbers;
}

std::int64_t Renewals::decide_one(std::int64_t id, Numbers* to_clear) {
    Lessor& lessor = machine_.lessor();
    const raft::Index applied = machine_.applied().index;
    const auto found = unapplied_.find(id);
    const Unapplied unapplied = found == unapplied_.end() ? Unapplied() : found->second;
    // Another member may already have acknowledged that entry.
    if (unapplied.granted_or_revoked > applied) return unapplied.is_gone ? 0 : kTryAgain;
    // Again, because clients count the TTL from the response.
    std::optional<std::int64_t> ttl = lessor.renew(id, machine_.now_ms());
    if (!ttl && !machine_.store().lease_exists(id)) return 0;
    // It has expired. But until it is revoked, another leader would give it all of its time again.
    if (!ttl && lessor.primary()) return kTryAgain;
    // This leader still applies the entries of earlier terms. It starts each lease afterwards, from
    // the checkpoint that it has applied by then.
    if (!ttl && unapplied.checkpointed > applied) return kTryAgain;
    if (!ttl) ttl = machine_.store().lease_ttl(id);
    // The next leader must not go on from a checkpoint that is older than this renewal.
    const auto committed = unapplied.checkpointed > applied
                               ? std::optional(unapplied.remaining_seconds)
                               : std::nullopt;
    if (lessor.needs_clearing(id, committed)) {
        if (clearing_.insert(id).second) to_clear->push_back(id);
        return kTryAgain;
    }
    ++acknowledged_;
    return *ttl;
}

bool Renewals::read_unapplied() {
    if (read_up_to_ <= machine_.applied().index) {
        unapplied_.clear();
        read_up_to_ = machine_.applied().index;
    }
    const auto note = [this](raft::Position entry, std::string_view payload) {
        note_unapplied(entry, payload);
    };
    if (!replica_.visit_committed(read_up_to_, note)) return false;
    read_up_to_ = replica_.committed_index();
    return true;
}

void Renewals::note_unapplied(raft::Position entry, std::string_view payload) {
    Command command;
    if (is_key_command(payload) ||
        !command.ParseFromArray(payload.data(), static_cast<int>(payload.size())) ||
        (command.only_in_term() != 0 && command.only_in_term() != entry.term.value()))
        return;
    if (command.has_alarm() || command.has_auth_enable()) rules_changed_ = entry.index;
    if (command.has_lease_grant() || command.has_lease_revoke()) {
        Unapplied& lease = unapplied_[command.has_lease_grant() ? command.lease_grant().id()
                                                                : command.lease_revoke().id()];
        lease.granted_or_revoked = entry.index;
        lease.is_gone = command.has_lease_revoke() && rules_changed_ <= machine_.applied().index &&
                        machine_.alarms().allows(command).has_value() &&
                        (!command.has_caller() || !machine_.auth().enabled());
    }
    for (const auto& point : command.lease_checkpoint().checkpoints()) {
        Unapplied& lease = unapplied_[point.id()];
        lease.checkpointed = entry.index;
        lease.remaining_seconds = point.remaining_ttl();
    }
}

void Renewals::clear_checkpoints(Numbers ids) {
    Command command;
    command.set_only_in_term(replica_.term().value());
    for (const std::int64_t id : ids)
        command.mutable_lease_checkpoint()->add_checkpoints()->set_id(id);
    auto cleared = [this, alive = std::weak_ptr(alive_), all = std::move(ids),
                    mark = machine_.lessor().mark()](base::Result<ApplyResult> applied) {
        if (alive.expired()) return;
        const auto* output = applied ? dynamic_cast<MachineOutput*>(applied->get()) : nullptr;
        for (const std::int64_t id : all) {
            clearing_.erase(id);
            if (output != nullptr && output->response) machine_.lessor().settle(id, mark);
        }
    };
    replica_.propose(command.SerializeAsString(), std::move(cleared));
}

}  // namespace kvstore
