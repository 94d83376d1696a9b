#include "hosts/system/daemon.h"

#include <gtest/gtest.h>

#include <csignal>
#include <filesystem>
#include <thread>

#include "base/file.h"
#include "base/random.h"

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

}  // namespace
}  // namespace tools
