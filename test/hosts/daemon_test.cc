#include "hosts/system/daemon.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <thread>

#include "base/file.h"
#include "base/random.h"
#include "hosts/system/retry.h"
#include "hosts/system/temporary_directory.h"

namespace tools {
namespace {

// A killed server's main thread can end long before the thread that frees its memory and files.
constexpr const char* kOutlivesItsMainThread = R"(
import ctypes, os, signal, threading, time
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
os.write(1, b"started ")
signal.sigwait([signal.SIGTERM])
threading.Thread(target=lambda: (time.sleep(0.3), os.write(1, b"ended"), os._exit(0))).start()
ctypes.CDLL(None).pthread_exit(None)
)";

TEST(Daemon, StopWaitsForTheLastThread) {
    const std::string directory = testing::TempDir() + base::random_uuid();
    std::filesystem::create_directories(directory);
    const Daemon daemon("test", directory);
    ASSERT_TRUE(daemon.start({"python3", "-c", kOutlivesItsMainThread}));
    while (base::read_file(daemon.log()).value().empty())
        std::this_thread::sleep_for(std::chrono::milliseconds(10));
    EXPECT_TRUE(daemon.stop(SIGTERM).value());
    EXPECT_EQ(base::read_file(daemon.log()).value(), "started ended");
    std::filesystem::remove_all(directory);
}

TEST(Daemon, KnowsItsProcessWithoutItsFiles) {
    const auto directory = make_temporary_directory().value();
    SupervisedDaemon own("test", *directory);
    ASSERT_TRUE(own.keep_running({{"sleep", "60"}}));
    const int pid = own.pid();
    ASSERT_NE(pid, 0);
    const Daemon successor("test", *directory);
    EXPECT_EQ(successor.pid(), pid);
    std::filesystem::remove(own.path("pid"));
    std::filesystem::remove(own.log());
    ASSERT_TRUE(own.keep_running({{"sleep", "60"}}));
    EXPECT_EQ(own.pid(), pid);
    EXPECT_TRUE(successor.stop(SIGTERM).value());
    EXPECT_EQ(own.pid(), 0);
}

TEST(Daemon, RecordsItsProcessOnceItCan) {
    const auto directory = make_temporary_directory().value();
    SupervisedDaemon daemon("sleep", *directory);
    std::filesystem::create_directories(daemon.path("pid") + "/in-the-way");
    EXPECT_FALSE(daemon.keep_running({{"sleep", "60"}}));
    std::filesystem::remove_all(daemon.path("pid"));
    EXPECT_TRUE(daemon.keep_running({{"sleep", "60"}}));
    EXPECT_EQ(Daemon("sleep", *directory).pid(), daemon.pid());
    EXPECT_TRUE(daemon.stop(SIGKILL).value());
}

TEST(Daemon, FindsItsProcessWithoutItsLogButNotFromACopy) {
    namespace fs = std::filesystem;
    const auto root = make_temporary_directory().value();
    const Daemon first("test", *root + "/own");
    fs::create_directory(first.path(""));
    ASSERT_TRUE(first.start({"sleep", "60"}, SIGKILL));
    fs::copy(first.path(""), *root + "/copy");
    EXPECT_EQ(Daemon("test", *root + "/copy").pid(), 0);

    fs::rename(first.log(), first.path("log.1"));
    fs::rename(first.path("pid.identity"), *root + "/identity");
    EXPECT_EQ(Daemon("test", *root + "/own").pid(), first.pid());

    fs::rename(*root + "/identity", first.path("pid.identity"));
    fs::rename(first.path("log.1"), *root + "/archived");
    fs::rename(*root + "/own", *root + "/moved");
    EXPECT_TRUE(Daemon("test", *root + "/moved").stop(SIGTERM).value());
}

TEST(Daemon, IgnoresAPidFileThatNamesAnotherProcess) {
    const auto directory = make_temporary_directory().value();
    const Daemon daemon("test", *directory);
    const auto other = base::Program::start({{"sleep", "60"}}).value();
    ASSERT_TRUE(base::write_file_atomic(daemon.log(), ""));
    ASSERT_TRUE(base::write_file_atomic(daemon.path("pid"), std::to_string(other->pid())));
    EXPECT_FALSE(daemon.stop(SIGKILL).value());
    EXPECT_FALSE(other->poll());
}

TEST(Daemon, ReportsAProgramThatKeepsExiting) {
    const auto directory = make_temporary_directory().value();
    SupervisedDaemon daemon("test", *directory);
    EXPECT_TRUE(retry_for(base::Millis(30'000), [&] {
        return daemon.keep_running({{"echo", "ran"}}) && daemon.keeps_exiting();
    }));
    EXPECT_EQ(daemon.log_tail(), "ran\nran");
}

TEST(Program, ReturnsOutputAndExit) {
    const auto run =
        base::run_program({.command = {"sh", "-c", "echo $A \"$0\" >&2; exit 3", "$b c"},
                           .environment = {{"A", "a"}},
                           .merges_errors = true})
            .value();
    EXPECT_EQ(run.output, "a $b c\n");
    EXPECT_EQ(run.exit.text(), "exited with status 3");
    EXPECT_EQ(base::run_program({{"/no/such/program"}}).error().code, base::Code::kNotFound);
}

TEST(Program, IsKilledAfterItsTimeout) {
    for (const char* script : {"sleep 60; true", "exec sleep 60 >&-"})
        EXPECT_EQ(base::run_program({{"sh", "-c", script}}, base::Millis(200))->exit.signal,
                  SIGKILL);
}

TEST(Program, InheritsOnlyThePassedDescriptorInItsOwnGroup) {
    const int passed = ::open("/dev/zero", O_RDONLY | O_CLOEXEC), other = ::dup(passed);
    const auto run = base::run_program(
        {.command = {"readlink", "/proc/self/fd/3", fmt::format("/proc/self/fd/{}", other)},
         .group = base::Program::Group::kOwn,
         .passed_fd = passed});
    EXPECT_EQ(run->output, "/dev/zero\n");
    ::close(passed);
    ::close(other);
}

}  // namespace
}  // namespace tools
