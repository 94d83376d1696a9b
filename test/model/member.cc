#include "test/model/member.h"

#include <utility>

#include "base/bytes.h"

namespace raft {
namespace {

class StoredEntries final : public EntrySource {
  public:
    explicit StoredEntries(std::vector<Entry> entries) : entries_(std::move(entries)) {}
    std::vector<Entry> read(Index from, Index to, std::size_t max_bytes) override {
        std::vector<Entry> out;
        std::size_t bytes = 0;
        for (Index i = from; i <= to; ++i) {
            const Entry& entry = entries_.at(i - Index(1));
            bytes += entry.cost();
            if (!out.empty() && bytes > max_bytes) break;
            out.push_back(entry);
        }
        return out;
    }

  private:
    std::vector<Entry> entries_;
};

RecoveredLog recover(const std::vector<Entry>& entries) {
    RecoveredLog log;
    for (const Entry& entry : entries) {
        log.last = entry.index;
        if (log.term_starts.empty() || log.term_starts.back().term != entry.term)
            log.term_starts.push_back({entry.index, entry.term});
        if (entry.type == EntryType::kConfig)
            log.configs.emplace_back(entry.index, decode_config_entry(entry.data()).value().config);
    }
    return log;
}

// Real origins are random, so later starts get smaller and larger ones in turn.
Origin origin_of_start(NodeId id, std::uint64_t start) {
    const std::uint64_t distance = 10 * ((start + 1) / 2);
    return Origin(500 + id.value() + (start % 2 == 0 ? distance : -distance));
}

}  // namespace

Durable Durable::founding(const Config& config) {
    const auto payload = std::make_shared<const std::string>(encode(ConfigEntry{{}, config}));
    return {{Term(1), kNobody}, {{Term(1), Index(1), EntryType::kConfig, payload}}, Index(1), {}};
}

Durable Durable::cut(std::size_t keep, bool is_noticed) const {
    Durable out = *this;
    out.entries.resize(std::min(keep, entries.size()));
    out.commit = std::min(commit, Index(keep));
    if (is_noticed) out.damaged_in = hard.term;
    return out;
}

void Durable::describe(std::string* out) const {
    for (const std::uint64_t value : {hard.term.value(), hard.vote.value(), hard.promise_ms,
                                      commit.value(), damaged_in ? damaged_in->value() + 1 : 0})
        base::append_varint(out, value);
    raft::describe(entries, out);
}

Member::Member(CoreOptions options, Durable durable) : options_(options) {
    durable.hard.promise_ms = options.promise_ms;
    start(std::move(durable));
}

Member::Member(const Member& other)
    : options_(other.options_),
      starts_(other.starts_),
      clock_ms_(other.clock_ms_),
      disk_(other.disk_),
      writes_(other.writes_),
      source_(other.source_),
      core_(Inspector::copy(*other.core_)) {}

void Member::start(Durable durable) {
    disk_ = std::move(durable);
    writes_.clear();
    if (options_.origin != Origin()) options_.origin = origin_of_start(options_.id, starts_++);
    core_.reset();
    source_ = std::make_shared<StoredEntries>(disk_.entries);
    // The state machine keeps nothing, so all entries but the first are applied again.
    const Index applied(disk_.entries.empty() ? 0 : 1);
    core_ = std::make_unique<Core>(
        options_,
        Recovered{disk_.hard, recover(disk_.entries), disk_.commit, applied, disk_.damaged_in},
        *source_);
    core_->set_clock(clock_ms_);
}

void Member::pass(std::uint64_t ms) {
    clock_ms_ += ms;
    core_->set_clock(clock_ms_);
}

Effects Member::carry_out() {
    Effects effects = core_->take();
    if (effects.damaged_in) disk_.damaged_in = effects.damaged_in;
    if (effects.repaired) disk_.damaged_in.reset();
    if (!effects.committed.empty()) core_->applied(effects.committed.back().index);
    if (effects.ticket != 0)
        writes_.push_back({effects.ticket, effects.hard_state, effects.entries,
                           effects.entries.empty() ? Index(0) : core_->log().commit()});
    return effects;
}

void Member::finish_write() {
    const Write write = std::move(writes_.front());
    writes_.pop_front();
    if (write.hard) disk_.hard = *write.hard;
    if (!write.entries.empty()) disk_.entries.resize(write.entries.front().index - Index(1));
    disk_.entries.insert(disk_.entries.end(), write.entries.begin(), write.entries.end());
    disk_.commit = std::max(disk_.commit, write.commit);
    core_->storage_done(write.ticket);
}

void Member::describe(std::string* out, Detail detail) const {
    disk_.describe(out);
    Inspector::describe(*core_, detail, out);
    for (const Write& write : writes_) {
        base::append_varint(out, write.commit.value());
        raft::describe(write.entries, out);
    }
}

Config numbered_members(std::uint64_t voters, std::uint64_t learners) {
    Config config;
    for (std::uint64_t id = 1; id <= voters + learners; ++id)
        config.peers.push_back({NodeId(id), id > voters, ""});
    return config;
}

void set_promise(CoreOptions& options, std::uint64_t promise_ms) {
    options.lease_ms = promise_ms * 7 / 10;
    options.promise_ms = promise_ms;
}

CoreOptions trace_options(NodeId id, std::uint64_t promise_ms, bool names_terms) {
    CoreOptions options;
    options.id = id;
    options.heartbeat_ticks = 1;
    options.election_ticks = 10;
    options.disk_stall_ticks = 30;
    options.seed = id.value();
    set_promise(options, promise_ms);
    if (names_terms) options.origin = origin_of_start(id, 0);
    return options;
}

}  // namespace raft
