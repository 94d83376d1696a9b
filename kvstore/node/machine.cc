#include "kvstore/node/machine.h"

#include <algorithm>
#include <array>

#include "base/bytes.h"
#include "base/cgroup.h"
#include "base/log.h"
#include "base/planted.h"
#include "kvstore/auth/checks.h"
#include "kvstore/errors.h"
#include "kvstore/mvcc/files.h"
#include "kvstore/mvcc/schema.h"
#include "kvstore/mvcc/unfinished.h"
#include "kvstore/node/operation_times.h"
#include "kvstore/client/reserve.h"
#include "raft/core/config.h"

namespace kvstore {

namespace pb = etcdserverpb;

namespace {
// On a small disk everything is smaller. What is to be left free on it.
std::uint64_t fit_to_disk(Machine::Options& options, Files& files) {
    constexpr std::uint64_t kSmallestBuffer = 8 << 20;
    constexpr std::uint64_t kMostReserved = 64 << 20;
    // The directory may not be there yet.
    const std::string parent = options.directory.substr(0, options.directory.rfind('/') + 1) + ".";
    const std::uint64_t total = files.space(parent).total;
    std::size_t& buffer = options.database.write_buffer_bytes;
    buffer = std::min(buffer, std::max(kSmallestBuffer, total / 64));
    return std::min(kMostReserved, total / 8);
}

Database::Options database_options(const Machine::Options& options,
                                   const std::shared_ptr<Ballast>& ballast) {
    Database::Options out = options.database;
    out.make_room = [ballast] { return ballast->give_up(); };
    if (options.on_failure) out.on_failure = options.on_failure;
    return out;
}

std::string removed_key(raft::NodeId member) {
    std::string key(schema::kMetaRemoved);
    base::append_le(&key, member.value());
    return key;
}

std::string encoded(raft::Position applied) {
    return schema::encode_applied(applied.index.value(), applied.term.value());
}

std::size_t response_bytes(const Machine::Options& options) {
    static const std::size_t kDefault = base::available_memory_bytes() / 4;
    return options.response_bytes > 0 ? options.response_bytes : kDefault;
}

// For the client of a command that left the store at `revision`.
ApplyResult output_of(base::Result<Response> response, ResponseBudget budget,
                      std::int64_t revision) {
    if (!response || !budget.is_spent())
        return std::make_unique<MachineOutput>(std::move(response), std::move(budget));
    const auto* txn = std::get_if<pb::TxnResponse>(&*response);
    const char* what = txn == nullptr     ? "the request"
                       : txn->succeeded() ? "the transaction's success branch"
                                          : "the transaction's failure branch";
    return std::make_unique<MachineOutput>(
        response_too_large_after(fmt::format("{} was applied at revision {}", what, revision)),
        ResponseBudget(nullptr));
}
}  // namespace

Machine::Machine(Options options)
    : options_(std::move(options)),
      response_memory_(std::make_shared<ResponseMemory>(response_bytes(options_))),
      ballast_(std::make_shared<Ballast>(files(), options_.directory + "/ballast")),
      reserved_bytes_(fit_to_disk(options_, files())),
      directory_(options_.directory, database_options(options_, ballast_)) {}

// What waits for the disk, on whichever thread, would outlive this.
Machine::~Machine() {
    if (db_) db_->lose_patience();
}

base::Result<std::unique_ptr<Machine>> Machine::open(Options options) {
    CHECK(options.now_ms != nullptr);
    std::unique_ptr<Machine> out(new Machine(std::move(options)));
    // The log begins a file with each start, too.
    if (out->files().space(out->options_.directory).free < Ballast::kBytes)
        out->ballast_->give_up();
    if (const auto mark = out->files().read(out->damage_mark()))
        TRY_VOID(out->set_damaged_aside(*mark));
    // Nothing opens it again, and it may have been written with wider permissions.
    if (const std::string aside = out->options_.directory + ".damaged"; out->files().exists(aside))
        TRY_VOID(out->files().make_directories(aside));
    base::Status loaded = out->load();
    if (!loaded && loaded.error().code == base::Code::kDataLoss) {
        TRY_VOID(out->set_damaged_aside(loaded.error().message));
        loaded = out->load();
    }
    if (!loaded) return loaded.error();
    // Measuring reads the whole database, which would slow down the start of a large member.
    constexpr std::int64_t kQuickToMeasure = 32 << 20;
    if (out->db_->approximate_size() > kQuickToMeasure)
        out->measures_from_ms_ = out->now_ms() + 120'000;
    return out;
}

base::Status Machine::set_damaged_aside(const std::string& damage) const {
    const std::string aside = options_.directory + ".damaged";
    LOG_ERROR("kvstore", "the database is corrupt and was moved to {}: {}", aside, damage);
    ballast_->give_up();
    TRY_VOID(files().remove_all(aside));
    return files().rename(options_.directory, aside);
}

Files& Machine::files() const {
    return options_.database.files != nullptr ? *options_.database.files : Files::of_system();
}

bool Machine::is_copy() const {
    return files().exists(copy_mark());
}

// If the mark stays, the next check tries again.
void Machine::confirm_copy() {
    if (is_copy()) (void)files().remove_all(copy_mark());
}

void Machine::keep_membership(std::string_view bytes) {
    const auto before = raft::decode_config_entry(kept_membership());
    const auto after = raft::decode_config_entry(bytes);
    if (before && after)
        for (const raft::Peer& peer : before->config.members())
            if (after->config.find(peer.id) == nullptr) db_->put(removed_key(peer.id), "");
    db_->put(schema::kMetaMembership, bytes);
}

bool Machine::has_removed(raft::NodeId member) const {
    return db_->get(removed_key(member)).has_value();
}

std::string Machine::kept_membership() const {
    return db_->get(schema::kMetaMembership).value_or("");
}

base::Status Machine::load() {
    TRY(std::shared_ptr<Database> db, db_ ? directory_.reopen(*db_) : directory_.open());
    // What applied() says from now on lasts: a log that lacks some of it begins anew behind it.
    // LevelDB's own opening leaves its last rename to the operating system.
    TRY_VOID(directory_.sync_names());
    db_.swap(db);
    // To close it, and to remove its files, may take long.
    if (db)
        in_background(
            Lane::kLong, [old = std::move(db)]() mutable { old.reset(); }, [] {});
    // Whoever starts it again finds the mark, and does not run into the same damage for ever.
    db_->on_failure = [mark = damage_mark(), &files = files(),
                       end = options_.on_failure](const base::Error& error) {
        LOG_ERROR("kvstore", "fatal database error; its contents are in an unknown state: {}",
                  error.message);
        if (error.code == base::Code::kDataLoss)
            (void)files.write_atomic(mark, error.message + "\n");
        if (end) end(error);
        std::abort();
    };
    TRY_VOID(check_format());
    for (const char& fence : schema::kFences)
        if (!db_->get({&fence, 1})) db_->put({&fence, 1}, "");
    db_->commit();
    applied_ = {};
    if (const auto bytes = db_->get(schema::kMetaApplied)) {
        TRY(applied_, decode_applied(*bytes));
    }
    if (store_) {
        store_->rebind(*db_);
    } else {
        store_ = std::make_unique<MvccStore>(*db_, options_.key_index_bytes);
        store_->on_events = [this](RevisionEventsPtr events) {
            events_.push_back(std::move(events));
        };
        hub_ = std::make_unique<WatchHub>(*store_);
        hub_->max_plain_revision_bytes = std::min(response_memory_->limit_bytes(), ResponseMemory::kLargestBytes);
// They are held once as records, and up to three times while they are encoded.
 hub_->max_revision_bytes = hub_->max_plain_revision_bytes / 4;
    }
    TRY_VOID(undo_unfinished(*db_, store_->revision()));
    store_->index_keys();
    if (!alarms_.decode(db_->get(schema::kMetaAlarms).value_or("")))
        return base::data_loss("the database's alarm list is corrupt");
    lessor_.clear();
    for (const auto id : store_->leases())
        lessor_.grant(id, store_->lease_ttl(id), now_ms(), store_->lease_remaining(id));
    return load_auth();
}

base::Result<raft::Position> Machine::decode_applied(std::string_view bytes) {
    if (bytes.size() != 16) return base::data_loss("the database's applied index is corrupt");
    return raft::Position{raft::Index(base::load_le<std::uint64_t>(bytes.data())),
                          raft::Term(base::load_le<std::uint64_t>(bytes.data() + 8))};
}

base::Status Machine::check_format() {
    const std::string ours = schema::encode_number(schema::kFormat);
    const auto format = db_->get(schema::kMetaFormat);
    if (format == ours) return {};
    const auto cursor = db_->cursor();
    cursor->seek("");
    if (cursor->valid())
        return base::Error(
            base::Code::kFailedPrecondition,
            options_.directory +
                " was written by another version of coxswain in an unsupported format; start it "
                "with that version and copy the data with coxctl import --from");
    db_->put(schema::kMetaFormat, ours);
    db_->commit();
    return {};
}

base::Status Machine::reload(raft::Position position) {
    const std::int64_t before = store_->revision();
    events_.clear();
    TRY_VOID(load());
    // The copy was made at its own applied position; the log may know it by a later one without
    // commands between.
    if (applied_ != position) end_of_batch(position);
    hub_->reset(before);
    return {};
}

std::shared_ptr<const StoreView> Machine::view() const {
    return std::make_shared<const StoreView>(*db_);
}

base::Status Machine::admits(const Command& command, raft::Term term) const {
    if (command.only_in_term() != 0 && command.only_in_term() != term.value())
        return errors::leader_changed();
    TRY_VOID(auth::may_apply(auth_, *store_, command));
    return alarms_.allows(command);
}

ApplyResult Machine::apply(const ApplyContext& context, std::string_view payload) {
    const auto began = OperationClock::now();
    int operation = 0;
    ResponseBudget budget(context.want_output ? response_memory_ : nullptr);
    const auto act = [&]() -> base::Result<Response> {
        // Enough for the messages of a usual command.
        alignas(std::max_align_t) std::array<char, 1024> memory{};
        google::protobuf::Arena arena(memory.data(), memory.size());
        Command& command = *Command::default_instance().New(&arena);
        if (!command.ParseFromArray(payload.data(), static_cast<int>(payload.size())))
            return base::invalid_argument("cannot decode the command in a Raft log entry");
        operation = command.op_case();
        TRY_VOID(admits(command, context.term));
        if (!has_space_) reserve_.bytes -= std::ssize(payload);
        if (command.delete_range().key() == kReserveKey)
            reserve_ = {now_ms() + kReserveOpenMs, kReserveOpenBytes};
        if (!command.has_hash_check()) return run(command, &budget);
        // A view shows only what is committed, and members end their batches at different entries.
        end_of_batch({context.index, context.term});
        if (on_hash_check) on_hash_check();
        return Response();
    };
    store_->wants_events = hub_->size() > 0;
    base::Result<Response> response = act();
    observe_apply(began, operation, response.has_value());
    if (!context.want_output) return nullptr;
    return output_of(std::move(response), std::move(budget), store_->revision());
}

base::Result<Response> Machine::change(MvccStore& store, const Command& command,
                                       ResponseBudget* budget) {
    switch (command.op_case()) {
        case Command::kPut: {
            TRY(auto out, store.put(command.put(), budget));
            return Response(std::move(out));
        }
        case Command::kDeleteRange: {
            TRY(auto out, store.delete_range(command.delete_range(), budget));
            return Response(std::move(out));
        }
        case Command::kTxn: {
            TRY(auto out, store.txn(command.txn(), budget));
            return Response(std::move(out));
        }
        case Command::kLeaseRevoke: {
            TRY_VOID(store.lease_revoke(command.lease_revoke().id()));
            pb::LeaseRevokeResponse out;
            out.mutable_header()->set_revision(store.revision());
            return Response(std::move(out));
        }
        default:
            break;
    }
    // Written by a newer version: every member of this version passes over it alike.
    return base::unimplemented(
        "the Raft log contains a command that this version does not support");
}

base::Result<Response> Machine::run(const Command& command, ResponseBudget* budget) {
    if (command.op_case() == Command::kAuthToken || auth::is_auth_change(command))
        return run_auth(command);
    switch (command.op_case()) {
        case Command::kCompact: {
            TRY_VOID(store_->compact(command.compact().revision()));
            pb::CompactionResponse out;
            out.mutable_header()->set_revision(store_->revision());
            return Response(std::move(out));
        }
        case Command::kLeaseGrant: {
            const auto& grant = command.lease_grant();
            TRY_VOID(store_->lease_grant(grant.id(), grant.ttl()));
            lessor_.grant(grant.id(), grant.ttl(), now_ms());
            pb::LeaseGrantResponse out;
            out.mutable_header()->set_revision(store_->revision());
            out.set_id(grant.id());
            out.set_ttl(grant.ttl());
            return Response(std::move(out));
        }
        case Command::kLeaseRevoke: {
            TRY(auto out, change(*store_, command, budget));
            lessor_.revoke(command.lease_revoke().id());
            return out;
        }
        case Command::kLeaseCheckpoint: {
            for (const auto& point : command.lease_checkpoint().checkpoints()) {
                store_->lease_checkpoint(point.id(), point.remaining_ttl());
                lessor_.checkpoint(point.id(), point.remaining_ttl());
            }
            pb::LeaseCheckpointResponse out;
            out.mutable_header()->set_revision(store_->revision());
            return Response(std::move(out));
        }
        case Command::kAlarm: {
            pb::AlarmResponse out;
            if (alarms_.apply(command.alarm(), &out))
                db_->put(schema::kMetaAlarms, alarms_.encode());
            out.mutable_header()->set_revision(store_->revision());
            return Response(std::move(out));
        }
        case Command::kHashReport:
            if (on_hash_report) on_hash_report(command.hash_report());
            return Response();
        default:
            return change(*store_, command, budget);
    }
}

bool Machine::has_room() {
    pause_ = db_->pause();
    return pause_.count() == 0;
}

void Machine::await_room(base::UniqueFunction<void()> done) {
    CHECK(!busy_ && !db_->has_uncommitted());
    db_->hand_over();  // or a range would, and wait behind make_room()
    busy_ = true;
    in_background(
        Lane::kApply, [db = db_, pause = pause_] { db->make_room(pause); },
        [this, alive = std::weak_ptr(alive_), d = std::move(done)]() mutable {
            if (alive.expired()) return;
            busy_ = false;
            d();
        });
}

bool Machine::takes_long(std::string_view payload) const {
    Command command;
    return command.ParseFromArray(payload.data(), static_cast<int>(payload.size())) &&
           takes_long(command);
}

// What is changed on the loop before and after, and by the background in between.
struct Machine::Aside {
    Aside(const Database& of, std::shared_ptr<ResponseMemory> memory)
        : on(of), budget(std::move(memory)) {}

    // The keys that it may delete.
    schema::KeyInterval keys() const {
        if (!command.has_delete_range()) return {.unbounded = true};
        const auto& request = command.delete_range();
        return schema::KeyInterval::of(request.key(), request.range_end());
    }

    Command command;
    raft::Position upto;
    StoreView on;
    ResponseBudget budget;
    base::Result<Response> response = Response();
    std::vector<RevisionEventsPtr> events;
};

void Machine::apply_aside(const ApplyContext& context, std::string_view payload,
                          base::UniqueFunction<void(ApplyResult)> done) {
    CHECK(!busy_ && !db_->has_uncommitted());
    auto aside = std::make_shared<Aside>(*db_, context.want_output ? response_memory_ : nullptr);
    CHECK(aside->command.ParseFromArray(payload.data(), static_cast<int>(payload.size())));
    aside->upto = {context.index, context.term};
    aside->on.store.wants_events = hub_->watches(aside->keys());
    aside->on.store.max_events = 2 * options_.long_command_keys;
    aside->on.store.on_events = [to = aside.get()](RevisionEventsPtr events) {
        to->events.push_back(std::move(events));
    };
    if (!aside->command.has_txn() || may_write_in_slices(aside->command.txn()))
        aside->on.database->write_in_slices();
    const base::Status admitted = admits(aside->command, context.term);
    if (!admitted) aside->response = admitted.error();
    busy_ = true;
    if (!base::planted(base::PlantedBug::kAsideSeenEarly)) db_->freeze();
    in_background(
        Lane::kApply,
        [aside] {
            if (aside->response)
                aside->response = change(aside->on.store, aside->command, &aside->budget);
            aside->on.database->put(schema::kMetaApplied, encoded(aside->upto));
            aside->on.database->commit();
        },
        [this, alive = std::weak_ptr(alive_), aside, wanted = context.want_output,
         d = std::move(done)]() mutable {
            if (alive.expired()) return;
            finish_aside(*aside);
            if (!wanted) return d(nullptr);
            d(output_of(std::move(aside->response), std::move(aside->budget), store_->revision()));
        });
}

void Machine::finish_aside(Aside& aside) {
    busy_ = false;
    const std::int64_t before = store_->revision();
    db_->thaw();
    store_->rebind(*db_);
    store_->add_counters(aside.on.store.counters());
    applied_ = aside.upto;
    if (aside.response && aside.command.has_lease_revoke())
        lessor_.revoke(aside.command.lease_revoke().id());
    // Watchers read a large revision from history. So do those that began meanwhile.
    if (aside.on.store.wants_events)
        hub_->notify(aside.events);
    else
        hub_->reset(before, aside.keys());
}

void Machine::end_of_batch(raft::Position upto) {
    if (base::planted(base::PlantedBug::kAppliedApart)) {
        db_->commit();
        (void)db_->sync();
    }
    db_->put(schema::kMetaApplied, encoded(upto));
    db_->commit_lazily();
    applied_ = upto;
    std::vector<RevisionEventsPtr> events;
    events.swap(events_);
    hub_->notify(events);
}

void Machine::sync(base::UniqueFunction<void(base::Result<raft::Position>)> done) {
    drop_incoming();
    db_->hand_over();
    auto status = std::make_shared<base::Status>();
    in_background(
        Lane::kApply, [db = db_, status] { *status = db->sync_handed_over(); },
        [db = db_, status, position = applied_, d = std::move(done)]() mutable {
            if (*status) return d(position);
            // What is on disk is unknown now, and another sync would not tell.
            if (status->error().code != base::Code::kResourceExhausted)
                db->on_failure(status->error());
            d(status->error());
        });
}

void Machine::in_background(Lane lane, base::UniqueFunction<void()> work,
                            base::UniqueFunction<void()> then) {
    if (options_.in_background)
        return options_.in_background(lane, std::move(work), std::move(then));
    work();
    then();
}

}  // namespace kvstore
