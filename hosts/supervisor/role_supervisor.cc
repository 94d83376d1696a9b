#include "hosts/supervisor/role_supervisor.h"

#include <fmt/format.h>
#include <sys/syscall.h>

#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/redirect_error.hpp>
#include <csignal>

#include "api/client/events.h"
#include "api/proto/coordination_v1.pb.h"
#include "base/beat.h"
#include "base/blocking.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/metrics.h"
#include "base/program.h"
#include "base/random.h"
#include "hosts/coordination/key_changes.h"
#include "hosts/coordination/presence.h"
#include "hosts/supervisor/quarantine.h"

namespace tools {
namespace {

using namespace std::chrono_literals;

constexpr base::Millis kPollPeriod = 200ms;  // while the children's memory grows
constexpr base::Millis kIdlePollPeriod = 1s;
constexpr base::Millis kFirstBackoff = 1s;
constexpr base::Millis kMaxBackoff = 30s;
// A role that ran for this long starts over with the first back-off.
constexpr base::Millis kStableRun = 2min;
constexpr base::Millis kMinHangTimeout = 10s;
constexpr base::Millis kExitTimeout = 3s;

struct Supervised {
    ElectedRole role;
    std::shared_ptr<api::Client> client;
    std::unique_ptr<RoleChannel> channel = nullptr;
    std::unique_ptr<base::Program> process = nullptr;  // null between runs
    std::vector<std::string> quarantined;
    std::unique_ptr<api::EventRecorder> events = nullptr;
};

base::Task<void> release_lease(std::shared_ptr<api::Client> client, std::string name,
                               std::string holder) {
    using api::coordination::Lease;
    CO_TRY(const auto lease, co_await client->get<Lease>("kube-system", std::move(name)));
    if (lease->spec().holderidentity() != holder) co_return base::Status();
    auto released = api::copy(*lease);
    released->mutable_spec()->set_holderidentity("");
    CO_TRY_VOID(co_await client->update<Lease>(std::move(released)));
    co_return base::Status();
}

// Returns when the process has ended, or at the next beat of `period`.
base::Task<void> wait_for_exit(int pid, base::Millis period) {
    namespace asio = boost::asio;
    const auto executor = co_await asio::this_coro::executor;
    const int fd = static_cast<int>(::syscall(SYS_pidfd_open, pid, 0));
    if (fd < 0) co_return co_await base::sleep_until_beat(period);  // before Linux 5.3
    const auto process = std::make_shared<asio::posix::stream_descriptor>(executor, fd);
    asio::steady_timer timer(executor, base::next_beat(period));
    timer.async_wait([process](const boost::system::error_code&) { process->close(); });
    boost::system::error_code ec;
    co_await process->async_wait(process->wait_read, asio::redirect_error(asio::use_awaitable, ec));
    co_return ec && process->is_open() ? base::cancelled("the supervisor stops") : base::Status();
}

struct RunningSupervisor final : RoleSupervisor {
    explicit RunningSupervisor(Options given)
        : options(std::move(given)),
          // By then another member has taken over, and a merely slow role has had its chance.
          hang_timeout(std::max<base::Millis>(kMinHangTimeout, 2 * options.lease_duration)),
          roles{{kControllersRole, options.api_client(kControllersRole)},
                {kSchedulerRole, options.api_client(kSchedulerRole)}} {}
    ~RunningSupervisor() override { stop(); }

    void stop() override {
        if (!std::exchange(started, false)) return;
        base::run_on(loop, [this] { return close(); });
        loop.stop();
        loop.join();
    }

    base::Status spawn(Supervised* s) {
        TRY(s->channel, RoleChannel::create(options.role_access(s->role), s->quarantined, uuid));
        std::vector<std::string> words = options.argv;
        words[1] = std::string("__") + s->role.name;
        static_assert(RoleChannel::kInheritedFd == base::Program::kPassedFd);
        // This very program, even if its file has been replaced since.
        TRY(s->process, base::Program::start({.command = std::move(words),
                                              .input = "",
                                              .output = STDOUT_FILENO,
                                              .group = base::Program::Group::kOwn,
                                              .passed_fd = s->channel->fd(),
                                              .executable = "/proc/self/exe"}));
        LOG_INFO("supervisor", "started the {} process (pid {})", s->role.name, s->process->pid());
        return {};
    }

    void measure_memory() {
        std::size_t bytes = 0;
        for (const auto& s : roles)
            if (s.process) bytes += base::anonymous_memory_bytes(s.process->pid());
        if (bytes > base::g_child_memory_bytes + (1 << 20)) grew_at = base::steady_now();
        base::g_child_memory_bytes = bytes;
    }

    // After an error, the last list stays.
    base::Awaitable<void> follow_quarantine(Supervised* s) {
        auto& count = base::metrics().gauge(
            "coxswain_quarantined_objects",
            "Number of objects that the controllers or the scheduler skip after repeated crashes.",
            {{"role", s->role.name}});
        const auto keys = hosts::range_below(kQuarantinePrefix);
        while (!tasks.stopping()) {
            const auto status = co_await store->status();
            auto read = co_await read_quarantine(store.get(), s->role.name);
            if (read) s->quarantined = std::move(*read);
            count.set(std::ssize(s->quarantined));
            if (tasks.stopping()) co_return;
            if (status && read)
                (void)co_await hosts::wait_for_keys(store.get(), keys, status->header().revision(),
                                                    1min);
            else
                (void)co_await base::sleep_for(kIdlePollPeriod);
        }
    }

    base::Task<void> note_crash(Supervised* s) const {
        if (!s->channel) co_return base::Status();
        const RoleCrash crash{s->role.name, std::string(s->channel->activity().text())};
        if (crash.activity.empty()) co_return base::Status();
        CO_TRY(const std::string skipped, co_await record_crash(store.get(), crash));
        const std::string message =
            skipped.empty()
                ? fmt::format("the {} failed during {:?}", crash.role, crash.activity)
                : fmt::format("skipping {:?} for a day, because it has crashed the {} twice",
                              skipped, crash.role);
        if (!skipped.empty()) LOG_ERROR("supervisor", "{}", message);
        CO_TRY(const auto lease,
               co_await s->client->get<api::coordination::Lease>("kube-system", s->role.component));
        s->events->warning(*lease, skipped.empty() ? "Crashed" : "Quarantined", message);
        if (skipped.empty()) co_return base::Status();
        // Until the member that takes over knows it too.
        co_return co_await base::sleep_for(kIdlePollPeriod + 2 * kPollPeriod);
    }

    // Returns how the role's process failed, or "" if it has to start again because its quarantine
    // has changed. Cancelled when the supervisor stops first.
    base::Task<std::string> run_once(Supervised* s) {
        if (const auto spawned = spawn(s); !spawned)
            co_return "did not start: " + spawned.error().message;
        std::uint64_t heartbeats = 0;
        // Counted in polls, not read from the clock: a suspended machine has not hung.
        base::Millis silence{0};
        bool hung = false, is_outdated = false;
        const std::vector<std::string> skipped = s->quarantined;
        while (!s->process->poll()) {
            const auto pause = base::steady_now() < grew_at + 5s ? kPollPeriod : kIdlePollPeriod;
            CO_TRY_VOID(co_await wait_for_exit(s->process->pid(), pause));
            measure_memory();
            const std::uint64_t before = std::exchange(heartbeats, s->channel->heartbeats().load());
            silence = heartbeats == before ? silence + pause : 0ms;
            if (heartbeats != before)
                if (auto text = s->channel->published_metrics(); text && !text->empty())
                    base::metrics().set_appendix(std::move(*text));
            hung = hung || silence >= hang_timeout;
            if (hung) s->process->send(SIGKILL);
            if (skipped != s->quarantined && !std::exchange(is_outdated, true))
                s->process->send(SIGTERM);
        }
        std::string failure = hung ? fmt::format("hung for {} s and was killed", hang_timeout / 1s)
                                   : s->process->poll()->text();
        if (const auto activity = s->channel->activity().text(); !activity.empty())
            failure += fmt::format(" during \"{}\"", activity);
        if (s->role.name == std::string_view(kSchedulerRole.name)) base::metrics().set_appendix("");
        s->process.reset();
        measure_memory();
        co_return is_outdated && !hung ? "" : failure;
    }

    base::Awaitable<void> supervise(Supervised* s) {
        auto& restarts = base::metrics().counter(
            "coxswain_role_restarts_total",
            "Number of restarts of the controller or scheduler process after a crash or hang.",
            {{"role", s->role.name}});
        while (!is_present || !options.api_ready())
            if (const auto slept = co_await base::sleep_for(10ms); !slept) co_return;
        for (base::Retry retry({kFirstBackoff, kMaxBackoff}); !tasks.stopping();) {
            const auto began = std::chrono::steady_clock::now();
            auto failure = co_await run_once(s);
            while (failure && failure->empty())
                failure = co_await run_once(s);
            if (!failure) co_return;
            if (std::chrono::steady_clock::now() - began >= kStableRun) retry.start_over();
            const base::Millis backoff = retry.next_pause();
            restarts.add();
            LOG_ERROR("supervisor", "the {} process {}; restarting it in {} s", s->role.name,
                      *failure, backoff / 1s);
            if (const auto noted = co_await note_crash(s); !noted && !tasks.stopping())
                LOG_WARN("supervisor", "cannot record the crash: {}", noted.error().message);
            if (tasks.stopping()) co_return;
            // If this fails, the Lease expires instead.
            (void)co_await release_lease(s->client, s->role.component, identity);
            if (tasks.stopping()) co_return;
            if (const auto slept = co_await base::sleep_for(backoff); !slept) co_return;
        }
    }

    base::Awaitable<void> close() {
        for (const auto& s : roles)
            s.client->give_up();
        store->give_up();
        co_await tasks.stop();
        store.reset();
        for (auto& s : roles) {
            co_await s.events->stop();
            s.events.reset();
        }
        const auto deadline = std::chrono::steady_clock::now() + kExitTimeout;
        for (const auto& s : roles)
            if (s.process) s.process->send(SIGTERM);
        for (auto& s : roles) {
            while (s.process && !s.process->poll() && std::chrono::steady_clock::now() < deadline)
                (void)co_await base::sleep_for(2ms);
            s.process.reset();
        }
        base::Timer patience(loop);
        patience.after(1s, [this] { presence->give_up(); });
        co_await presence->stop();
        presence.reset();
    }

    const Options options;
    // The runs of a role share it: one has ended before the next begins.
    const std::string uuid = base::random_uuid();
    const std::string identity = base::candidate_identity(options.member, uuid);
    const base::Millis hang_timeout;
    base::Loop loop{"supervisor"};
    base::TaskGroup tasks{loop};
    Supervised roles[2];
    std::shared_ptr<kvstore::Client> store;
    std::unique_ptr<hosts::Presence> presence;
    bool is_present = false;  // the roles stand for election once the store knows of this member
    base::SteadyTime grew_at;
    bool started = false;
};

}  // namespace

std::unique_ptr<RoleSupervisor> RoleSupervisor::start(Options options) {
    CHECK(options.argv.size() >= 2, "the command line names the program and its command");
    auto impl = std::make_unique<RunningSupervisor>(std::move(options));
    impl->loop.start();
    impl->loop.run_and_wait([self = impl.get()] {
        self->presence =
            std::make_unique<hosts::Presence>(self->loop, self->options.store_client(self->loop),
                                              self->identity, [self] { self->is_present = true; });
        self->presence->start();
        self->store = self->options.store_client(self->loop);
        for (auto& s : self->roles) {
            s.events = std::make_unique<api::EventRecorder>(
                self->loop, s.client,
                api::EventRecorderOptions{s.role.component, self->options.member});
            s.events->start();
            self->tasks.spawn("quarantine", self->follow_quarantine(&s));
            self->tasks.spawn(s.role.name, self->supervise(&s));
        }
    });
    impl->started = true;
    return impl;
}

}  // namespace tools
