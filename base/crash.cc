// Abseil's own failure signal handler is not used: it walks frame pointers, which optimized code
// lacks, and its output is neither escaped nor JSON, and useless without a symbol table.

#include "base/crash.h"

#include <absl/debugging/symbolize.h>
#include <fmt/format.h>
#include <link.h>
#include <sys/prctl.h>
#include <unistd.h>
#include <unwind.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <csignal>
#include <exception>
#include <span>

#include "base/activity.h"
#include "base/log.h"
#include "base/log_format.h"
#include "base/thread.h"

namespace base {
namespace {

struct FatalSignal {
    int number;
    const char* name;
};
constexpr std::array<FatalSignal, 7> kFatalSignals{{{SIGSEGV, "SIGSEGV"},
                                                    {SIGABRT, "SIGABRT"},
                                                    {SIGBUS, "SIGBUS"},
                                                    {SIGFPE, "SIGFPE"},
                                                    {SIGILL, "SIGILL"},
                                                    {SIGTRAP, "SIGTRAP"},
                                                    {SIGSYS, "SIGSYS"}}};

// Where the executable is loaded. Addresses within it are logged as addr2line expects them.
struct LoadedProgram {
    std::uintptr_t bias = 0;
    std::uintptr_t end = 0;
};
LoadedProgram g_program;

// The executable is the first object that dl_iterate_phdr() visits.
int locate_program(dl_phdr_info* info, std::size_t, void*) {
    g_program.bias = info->dlpi_addr;
    for (const auto& segment : std::span(info->dlpi_phdr, info->dlpi_phnum))
        g_program.end = std::max<std::uintptr_t>(
            g_program.end, info->dlpi_addr + segment.p_vaddr + segment.p_memsz);
    return 1;
}

// The functions from here to the handler neither allocate nor lock.
template <class... Args>
void report_line(fmt::format_string<Args...> format, Args&&... args) {
    // SIGALRM ends the process if stderr is blocked, or the report gets stuck in another way.
    constexpr unsigned kSecondsPerLine = 5;
    ::alarm(kSecondsPerLine);
    std::array<char, 1024> line{};
    const char* const end =
        fmt::format_to_n(line.data(), line.size(), format, std::forward<Args>(args)...).out;
    log_in_signal_handler("crash", {line.data(), end});
}

// `depth` points to the number of frames so far, or to -1 within the signal handler's own.
_Unwind_Reason_Code report_frame(_Unwind_Context* frame, void* depth) {
    constexpr int kMaxFrames = 64;
    int& index = *static_cast<int*>(depth);
    int was_interrupted = 0;
    std::uintptr_t address = _Unwind_GetIPInfo(frame, &was_interrupted);
    if (index < 0 && was_interrupted == 0) return _URC_NO_REASON;
    if (index >= 0 && address == 0) return _URC_END_OF_STACK;
    // A return address may belong to the next line, or to the next function.
    if (was_interrupted == 0) --address;
    std::array<char, 256> symbol{};
    // NOLINTNEXTLINE(performance-no-int-to-ptr)
    const bool is_known = absl::Symbolize(reinterpret_cast<void*>(address), symbol.data(),
                                          static_cast<int>(symbol.size()));
    const bool is_ours = address >= g_program.bias && address < g_program.end;
    report_line("#{} {}{:#x} {}", ++index, is_ours ? "exe+" : "",
                is_ours ? address - g_program.bias : address, is_known ? symbol.data() : "?");
    return index + 1 < kMaxFrames ? _URC_NO_REASON : _URC_END_OF_STACK;
}

void report_crash(const siginfo_t& info) {
    std::array<char, 16> thread{};
    ::prctl(PR_GET_NAME, thread.data());
    const char* const name =
        std::ranges::find(kFatalSignals, info.si_signo, &FatalSignal::number)->name;
    if (info.si_code > 0)
        report_line("{} at address {} on thread {}", name, info.si_addr, thread.data());
    else
        report_line("{} from process {} on thread {}", name, info.si_pid, thread.data());
    int depth = -1;
    _Unwind_Backtrace(report_frame, &depth);
    // Last, because it reads the heap, which may be corrupt.
    const ActivityRecord activity = current_activity();
    report_line("activity: {}", activity.size > 0 ? activity.text() : "unknown");
}

[[noreturn]] void on_fatal_signal(int signal, siginfo_t* info, void*) {
    static std::atomic_flag is_reporting;
    // Another thread has crashed first, and will end the process.
    while (is_reporting.test_and_set())
        ::pause();
    // A fault in the report ends the process at once, because the fatal signals are masked here.
    report_crash(*info);
    std::signal(signal, SIG_DFL);
    sigset_t none;
    sigemptyset(&none);
    ::pthread_sigmask(SIG_SETMASK, &none, nullptr);
    std::raise(signal);
    // The first process of a container ignores the signals that it sends itself.
    ::_exit(128 + signal);
}

// The standard library's handler would print the message unescaped.
[[noreturn]] void on_terminate() {
    try {
        if (const auto exception = std::current_exception()) std::rethrow_exception(exception);
    } catch (const std::exception& exception) {
        report_line("uncaught exception: {}", exception.what());
    } catch (...) {
        report_line("uncaught exception of an unknown type");
    }
    std::abort();
}

}  // namespace

void install_crash_handler(const char* program) {
    absl::InitializeSymbolizer(program);
    ::dl_iterate_phdr(locate_program, nullptr);
    init_thread("");
    std::set_terminate(on_terminate);
    struct sigaction action {};
    action.sa_sigaction = on_fatal_signal;
    action.sa_flags = SA_SIGINFO | SA_ONSTACK;
    sigemptyset(&action.sa_mask);
    for (const FatalSignal& signal : kFatalSignals)
        sigaddset(&action.sa_mask, signal.number);
    for (const FatalSignal& signal : kFatalSignals)
        ::sigaction(signal.number, &action, nullptr);
}

}  // namespace base
