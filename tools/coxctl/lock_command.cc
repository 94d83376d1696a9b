// `coxctl lock`: etcd's lock algorithm (docs/locks.md), on the client's side. Unlike the Lock call,
// that keeps its place in the queue when a member fails. A thread holds the lock, while the main
// thread waits for signals or runs the command.

#include <absl/cleanup/cleanup.h>
#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <atomic>
#include <csignal>

#include "base/blocking.h"
#include "hosts/local/owned.h"
#include "hosts/system/progress.h"
#include "tools/coxctl/commands.h"
#include "tools/coxctl/responses.h"
#include "tools/coxctl/store_client.h"
#include "tools/coxctl/store_connection.h"

namespace tools {

namespace {

constexpr base::Millis kLockPoll{20};

struct LockFlags {
    std::string name;
    std::int64_t ttl_seconds = 10;
    std::vector<std::string> program;
};

// What the two threads share.
struct LockState {
    pb::RangeResponse key;  // written before `is_held`
    std::atomic<bool> is_held = false;
    std::atomic<bool> is_released = false;
};

class LockHolder {
  public:
    LockHolder(base::Loop& loop, const Target& store, const LockFlags& flags, LockState* state)
        : connection_(loop, store),
          tasks_(loop),
          timeout_(store.timeout),
          prefix_(flags.name + "/"),
          ttl_seconds_(flags.ttl_seconds),
          state_(state) {}

    // Acquires the lock, and holds it until it is released or lost.
    base::Task<void> run() {
        const auto began = std::chrono::steady_clock::now();
        CO_TRY(const auto lease, co_await call_within_timeout(hosts::lease_of(ttl_seconds_)));
        lease_ = lease.id();
        ttl_seconds_ = lease.ttl();
        expiry_ = began + std::chrono::seconds(ttl_seconds_);
        tasks_.spawn("renew", record_failure(renew()));
        tasks_.spawn("acquire", record_failure(acquire()));
        while (outcome_ && !state_->is_released) {
            (void)co_await base::sleep_for(kLockPoll);
            if (outcome_ && std::chrono::steady_clock::now() > expiry_)
                outcome_ = base::unavailable("its lease could not be renewed within --ttl");
        }
        base::Status outcome = outcome_;
        if (!outcome && state_->is_held) {
            outcome = outcome.error().with_context("the lock was lost");
            // The main thread passes it on to the command, and releases the lock after that.
            ::kill(::getpid(), SIGTERM);
            while (!state_->is_released)
                (void)co_await base::sleep_for(kLockPoll);
        }
        pb::LeaseRevokeRequest revoke;
        revoke.set_id(lease_);
        const auto revoked = co_await call_within_timeout(revoke);
        connection_.close();
        co_await tasks_.stop();
        if (outcome && !revoked && revoked.error().code != base::Code::kNotFound)
            co_return revoked.error().with_context("the lock stays until its lease expires");
        co_return outcome;
    }

  private:
    // For a call that is safe to repeat.
    template <class Request>
    base::Task<ResponseTo<Request>> call_within_timeout(Request request) {
        const auto deadline = std::chrono::steady_clock::now() + timeout_;
        for (;;) {
            auto response = co_await connection_.call(request, timeout_);
            if (response || std::chrono::steady_clock::now() >= deadline) co_return response;
            CO_TRY_VOID(co_await connection_.recover(response.error()));
        }
    }

    base::Awaitable<void> record_failure(base::Task<void> task) {
        const base::Status ended = co_await std::move(task);
        if (outcome_) outcome_ = ended;
    }

    base::Task<void> renew() {
        const base::Millis third(ttl_seconds_ * 1000 / 3);
        CO_TRY_VOID(co_await base::sleep_for(third));
        for (;;) {
            const auto began = std::chrono::steady_clock::now();
            const auto renewed = co_await connection_.renew(lease_, std::min(timeout_, third));
            if (!renewed) {
                CO_TRY_VOID(co_await connection_.recover(renewed.error()));
                continue;
            }
            expiry_ = began + std::chrono::seconds(renewed->ttl());
            CO_TRY_VOID(co_await base::sleep_for(third));
        }
    }

    base::Task<void> acquire() {
        while (!state_->is_held) {
            const base::Status step = co_await take_turn();
            if (!step && step.error().code != base::Code::kOutOfRange)  // not a compaction
                CO_TRY_VOID(co_await connection_.recover(step.error()));
        }
        co_return base::Status();
    }

    // Creates this holder's key unless it exists, and returns it.
    base::Task<pb::RangeResponse> enqueue() {
        const std::string key = fmt::format("{}{:x}", prefix_, lease_);
        pb::TxnRequest txn;
        pb::Compare* is_new = txn.add_compare();
        is_new->set_key(key);
        is_new->set_target(pb::Compare::CREATE);
        is_new->set_create_revision(0);
        *txn.add_success()->mutable_request_put() = hosts::put_of(key, "", lease_);
        txn.add_success()->mutable_request_range()->set_key(key);
        txn.add_failure()->mutable_request_range()->set_key(key);
        CO_TRY(const auto done, co_await connection_.call(txn, timeout_));
        if (done.responses().empty() || done.responses().rbegin()->response_range().kvs().empty())
            co_return base::internal_error("the datastore did not return the lock's key");
        co_return done.responses().rbegin()->response_range();
    }

    // Takes the lock, or waits for a change of the key that precedes this holder's.
    base::Task<void> take_turn() {
        CO_TRY(pb::RangeResponse own, co_await enqueue());
        pb::RangeRequest newest = hosts::range_below(prefix_);
        newest.set_max_create_revision(own.kvs(0).create_revision());
        newest.set_sort_target(pb::RangeRequest::CREATE);
        newest.set_sort_order(pb::RangeRequest::DESCEND);
        newest.set_limit(2);
        CO_TRY(const auto queue, co_await connection_.call(newest, timeout_));
        // If its key was deleted meanwhile, it queues again.
        if (queue.kvs().empty() || queue.kvs(0).key() != own.kvs(0).key()) co_return base::Status();
        if (queue.kvs_size() == 1) {
            *own.mutable_header() = queue.header();
            state_->key = std::move(own);
            state_->is_held = true;
            co_return base::Status();
        }
        pb::WatchRequest watch;
        watch.mutable_create_request()->set_key(queue.kvs(1).key());
        watch.mutable_create_request()->set_start_revision(queue.header().revision() + 1);
        const auto stream =
            co_await connection_.open(Rpc<pb::WatchRequest>::kPath, watch.SerializeAsString());
        if (!stream) co_return stream.error();
        for (;;) {
            CO_TRY(const auto response, co_await connection_.read_watch(*stream));
            if (!response.events().empty()) co_return base::Status();
        }
    }

    StoreConnection connection_;
    base::TaskGroup tasks_;
    const base::Millis timeout_;
    const std::string prefix_;
    std::int64_t ttl_seconds_;
    LockState* state_;
    std::int64_t lease_ = 0;
    base::SteadyTime expiry_;  // the lease lasts at least until then
    base::Status outcome_;
};

// The thread blocks all signals, so that they reach the main thread.
std::future<base::Status> start_holder(const Target& store, const LockFlags& flags,
                                       LockState* state) {
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    ::pthread_sigmask(SIG_BLOCK, &all, &before);
    const absl::Cleanup unblock = [&] { ::pthread_sigmask(SIG_SETMASK, &before, nullptr); };
    return std::async(std::launch::async, [store, flags, state] {
        return base::run_blocking<void>([&](base::Loop& loop) -> base::Task<void> {
            LockHolder holder(loop, store, flags, state);
            co_return co_await holder.run();
        });
    });
}

// Returns the exit code.
base::Result<int> use_lock(const LockFlags& flags, const pb::RangeResponse& held) {
    const mvccpb::KeyValue& key = held.kvs(0);
    if (!flags.program.empty()) {
        ::setenv("ETCD_LOCK_KEY", key.key().c_str(), 1);
        ::setenv("ETCD_LOCK_REV", std::to_string(held.header().revision()).c_str(), 1);
        return run_owned(flags.program, STDOUT_FILENO);
    }
    (void)print_response(held, kv_json(key), kv_text(key));
    while (g_is_interrupted == 0)
        std::this_thread::sleep_for(kLockPoll);
    return 0;
}

base::Status lock_and_run(const LockFlags& flags) {
    TRY(const Target store, target());
    for (const int signal : {SIGINT, SIGTERM, SIGHUP})
        // nohup has ignored SIGHUP for the command too.
        if (std::signal(signal, [](int) { g_is_interrupted = 1; }) == SIG_IGN && signal == SIGHUP)
            (void)std::signal(signal, SIG_IGN);
    LockState state;
    std::future<base::Status> holder = start_holder(store, flags, &state);
    while (!state.is_held && g_is_interrupted == 0 &&
           holder.wait_for(kLockPoll) == std::future_status::timeout) {
    }
    const base::Result<int> code = state.is_held && g_is_interrupted == 0
                                       ? use_lock(flags, state.key)
                                       : base::cancelled("interrupted while waiting for the lock");
    state.is_released = true;
    TRY_VOID(holder.get());
    TRY_VOID(code);
    set_exit_code(*code);
    return {};
}

}  // namespace

void add_lock_command(CLI::App& app) {
    static LockFlags flags;
    auto* command = etcdctl_command(
        app, "lock",
        "Wait for a lock, and hold it while a command runs, or until interrupted. The exit code is "
        "the command's.",
        [] { return lock_and_run(flags); });
    add_required(command, "name", flags.name, "Name of the lock.");
    command->add_option("command", flags.program,
                        "Command to run, after -- if it has flags. It gets ETCD_LOCK_KEY and "
                        "ETCD_LOCK_REV, and SIGTERM if the lock is lost.");
    command
        ->add_option("--ttl", flags.ttl_seconds,
                     "Seconds after which the lock of a dead holder is released.")
        ->check(CLI::Range(1, 1'000'000'000))
        ->capture_default_str();
}

}  // namespace tools
