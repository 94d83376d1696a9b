#include "simulate/forks.h"

#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstring>
#include <list>

#include "api/codec/json.h"
#include "base/cgroup.h"
#include "base/file.h"
#include "base/huge_pages.h"

namespace simulate {
namespace {

struct Fork {
    explicit Fork(std::size_t number) : index(number) {}
    ~Fork() {
        if (pid > 0 && ::kill(pid, SIGKILL) == 0) ::waitpid(pid, nullptr, 0);
        if (output >= 0) ::close(output);
    }
    Fork(const Fork&) = delete;
    Fork& operator=(const Fork&) = delete;

    // Once it has been waited for.
    base::Result<boost::json::value> result(int status) {
        pid = 0;
        if (status != 0)
            return base::internal_error(
                fmt::format("a simulation process has failed: {}",
                            WIFSIGNALED(status) ? ::strsignal(WTERMSIG(status)) : "no result"));
        TRY(const auto file, base::Mapping::of(output, ::lseek(output, 0, SEEK_END), "result"));
        TRY(auto value, api::parse_json(file.bytes()));
        if (value.is_string()) return base::invalid_argument(std::string(value.get_string()));
        return value;
    }

    const std::size_t index;
    const int output = ::memfd_create("result", MFD_CLOEXEC);
    pid_t pid = 0;
};

// Each copy may grow to twice the size of this process.
std::size_t most_forks() {
    rusage usage{};
    ::getrusage(RUSAGE_SELF, &usage);
    const auto bytes = static_cast<std::size_t>(usage.ru_maxrss + 1) * 1024;
    return std::clamp<std::size_t>(base::available_memory_bytes() / (2 * bytes), 1,
                                   base::available_cores());
}

}  // namespace

base::Result<boost::json::array> run_forked(
    std::size_t count, const std::function<base::Result<boost::json::object>(std::size_t)>& task,
    const std::function<void(std::size_t)>& on_done) {
    // If it is ignored, children cannot be waited for.
    std::signal(SIGCHLD, SIG_DFL);
    const std::size_t most = most_forks();
    const pid_t parent = ::getpid();
    boost::json::array out(count);
    std::list<Fork> running;
    for (std::size_t next = 0; next < count || !running.empty();) {
        on_done(next - running.size());
        while (next < count && running.size() < most) {
            Fork& fork = running.emplace_back(next++);
            if (fork.output < 0) return base::errno_error(errno, "memfd_create");
            fork.pid = ::fork();
            if (fork.pid < 0) return base::errno_error(errno, "fork");
            if (fork.pid > 0) continue;
            if (::prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || ::getppid() != parent) ::_exit(1);
            base::use_huge_pages_when_busy();
            auto result = task(fork.index);
            const auto text = api::json_text(result ? boost::json::value(*result)
                                                    : boost::json::value(result.error().message));
            ::_exit(base::write_all(fork.output, text, "result") ? 0 : 1);
        }
        int status = 0;
        const pid_t pid = ::wait(&status);
        if (pid < 0) return base::errno_error(errno, "wait");
        const auto ended = std::ranges::find(running, pid, &Fork::pid);
        if (ended == running.end()) continue;
        TRY(out[ended->index], ended->result(status));
        running.erase(ended);
    }
    return out;
}

}  // namespace simulate
