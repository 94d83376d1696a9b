#include "base/program.h"

#include <absl/cleanup/cleanup.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstring>
#include <utility>

namespace base {
namespace {

std::vector<char*> as_argv(std::vector<std::string>& words) {
    std::vector<char*> out(words.size() + 1);
    std::ranges::transform(words, out.begin(), [](std::string& word) { return word.data(); });
    return out;
}

// All that the child needs. It shares the parent's memory until it executes the program, so it may
// only make system calls.
struct ChildSetup {
    const Program::Options& options;
    std::vector<char*> argv;
    std::vector<char*> environment;
    int output;
    int errors;  // a pipe for errno, which a successful exec closes
    pid_t parent = ::getpid();
};

// Returns only after a failure, with errno set. It may renumber `*errors`.
void execute_in_child(const ChildSetup& setup, int* errors) {
    const Program::Options& options = setup.options;
    // The parent's handlers must not run here.
    for (int signal = 1; signal < NSIG; ++signal)
        if (std::signal(signal, SIG_DFL) == SIG_IGN && signal != options.orphan_signal)
            (void)std::signal(signal, SIG_IGN);
    if (options.group == Program::Group::kOwn) ::setpgid(0, 0);
    if (options.group == Program::Group::kOwnSession) ::setsid();
    if (options.orphan_signal != 0 &&
        (::prctl(PR_SET_PDEATHSIG, options.orphan_signal) != 0 || ::getppid() != setup.parent))
        return;
    // Unlike dup2, this also keeps a descriptor open that already has the right number.
    const auto inherit = [](int from, int to) {
        return from >= 0 && ::dup2(from, to) == to && ::fcntl(to, F_SETFD, 0) == 0;
    };
    constexpr int kFirstUnused = Program::kPassedFd + 1;
    *errors = ::fcntl(*errors, F_DUPFD_CLOEXEC, kFirstUnused + 1);
    if (setup.output != STDOUT_FILENO || options.output == Program::kPipe)
        if (!inherit(setup.output, STDOUT_FILENO)) return;
    if (options.merges_errors && !inherit(STDOUT_FILENO, STDERR_FILENO)) return;
    if (!options.input.empty() &&
        !inherit(::open(options.input.c_str(), O_RDONLY | O_CLOEXEC), STDIN_FILENO))
        return;
    if (options.group != Program::Group::kShared) {
        // Asio's sockets lack O_CLOEXEC, and must not live on in the child.
        if (options.passed_fd < 0) ::close(Program::kPassedFd);
        if (options.passed_fd >= 0 && !inherit(options.passed_fd, Program::kPassedFd)) return;
        *errors = ::dup3(*errors, kFirstUnused, O_CLOEXEC);
        ::closefrom(kFirstUnused + 1);
    }
    sigset_t none;
    sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    ::execvpe(options.executable.empty() ? setup.argv[0] : options.executable.c_str(),
              setup.argv.data(), setup.environment.data());
}

[[noreturn, gnu::noinline]] void run_child(const ChildSetup& setup) {
    int errors = setup.errors;
    execute_in_child(setup, &errors);
    const int why = errno;
    (void)!::write(errors, &why, sizeof why);
    ::_exit(127);
}

// fork would copy a large server's page tables, and posix_spawn cannot set the orphan signal.
[[gnu::noinline]] Result<pid_t> spawn_child(const ChildSetup& setup) {
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    ::pthread_sigmask(SIG_SETMASK, &all, &before);
    // NOLINTNEXTLINE(bugprone-unsafe-functions,clang-analyzer-security.insecureAPI.vfork)
    const pid_t pid = ::vfork();
    if (pid == 0) run_child(setup);  // NOLINT(clang-analyzer-unix.Vfork): see ChildSetup
    const int why = errno;
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
    if (pid < 0) return errno_error(why, "vfork");
    return pid;
}

}  // namespace

std::string ProgramExit::text() const {
    if (signal != 0)
        return fmt::format("was killed by signal {} ({})", signal, ::strsignal(signal));
    return code < 0 ? "ended with an unknown status" : fmt::format("exited with status {}", code);
}

Result<std::unique_ptr<Program>> Program::start(Options options) {
    CHECK(!options.command.empty() && (options.passed_fd < 0 || options.group != Group::kShared));
    std::vector<std::string> environment;
    for (char** entry = environ; *entry != nullptr; ++entry)
        if (!options.environment.contains(std::string(*entry, std::strcspn(*entry, "="))))
            environment.emplace_back(*entry);
    for (const auto& [name, value] : options.environment)
        environment.push_back(name + "=" + value);
    std::unique_ptr<Program> out(new Program);
    out->name_ = options.command.front();
    int output[2] = {-1, options.output};
    if (options.output == kPipe && ::pipe2(output, O_CLOEXEC) != 0)
        return errno_error(errno, "pipe");
    out->output_ = output[0];
    const absl::Cleanup close_output = [&] {
        if (options.output == kPipe) ::close(output[1]);
    };
    int errors[2];
    if (::pipe2(errors, O_CLOEXEC) != 0) return errno_error(errno, "pipe");
    const absl::Cleanup close_errors = [&] { ::close(errors[0]); };
    const auto pid = spawn_child(
        {options, as_argv(options.command), as_argv(environment), output[1], errors[1]});
    ::close(errors[1]);
    TRY(out->pid_, pid);
    out->exit_.reset();
    int why = 0;
    if (TEMP_FAILURE_RETRY(::read(errors[0], &why, sizeof why)) > 0)
        return errno_error(why, "run " + out->name_);
    return out;
}

Program::~Program() {
    send(SIGKILL);
    (void)wait();
}

void Program::send(int signal) const {
    if (!exit_) ::kill(pid_, signal);
}

void Program::reap(int wait_flags) {
    if (exit_) return;
    int status = 0;
    const auto ended = TEMP_FAILURE_RETRY(::waitpid(pid_, &status, wait_flags));
    if (ended == 0) return;
    exit_.emplace();
    if (ended > 0 && WIFEXITED(status)) exit_->code = WEXITSTATUS(status);
    if (ended > 0 && WIFSIGNALED(status)) exit_->signal = WTERMSIG(status);
}

const std::optional<ProgramExit>& Program::poll() {
    reap(WNOHANG);
    return exit_;
}

Status Program::wait() {
    if (output_ >= 0) ::close(std::exchange(output_, -1));
    reap(0);
    if (exit_->is_success()) return {};
    return invalid_argument(name_ + " did not exit with code 0");
}

Result<ProgramResult> run_program(Program::Options options,
                                  std::optional<std::chrono::milliseconds> timeout) {
    using Clock = std::chrono::steady_clock;
    const auto deadline = timeout ? Clock::now() + *timeout : Clock::time_point::max();
    if (timeout) options.group = Program::Group::kOwn;
    TRY(const auto program, Program::start(std::move(options)));
    std::string output;
    pollfd pipe{.fd = program->output(), .events = POLLIN};
    while (pipe.fd >= 0 || (timeout && !program->poll())) {
        if (Clock::now() > deadline) {
            ::kill(-program->pid(), SIGKILL);
            break;
        }
        // Without a descriptor, this only sleeps.
        if (::poll(&pipe, 1, pipe.fd >= 0 ? 100 : 1) <= 0) continue;
        char buffer[4096];
        const auto size = TEMP_FAILURE_RETRY(::read(pipe.fd, buffer, sizeof buffer));
        if (size > 0) output.append(buffer, std::size_t(size));
        if (size <= 0) pipe.fd = -1;
    }
    (void)program->wait();
    return ProgramResult{*program->poll(), std::move(output)};
}

}  // namespace base
