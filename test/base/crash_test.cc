#include "base/crash.h"

#include <absl/base/config.h>
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <csignal>
#include <stdexcept>
#include <vector>

#include "base/activity.h"
#include "base/check.h"
#include "base/log_format.h"
#include "base/loop.h"

namespace base {

// Outside the unnamed namespace, so that its name in a backtrace is the same in every build.
[[gnu::noinline]] void throw_for_crash_test(const std::string& text) {
    if (!text.empty()) throw std::runtime_error(text);
}

namespace {

using testing::KilledBySignal;

class CrashDeathTest : public testing::Test {
  protected:
    CrashDeathTest() { GTEST_FLAG_SET(death_test_style, "threadsafe"); }

    static void install() {
        const rlimit no_core{};
        ::setrlimit(RLIMIT_CORE, &no_core);
        install_crash_handler("base_test");
    }
    static void run_on_a_loop(UniqueFunction<void()> work) {
        install();
        Loop loop("doomed");
        loop.start();
        loop.run_and_wait([&] {
            const Activity activity("handling a\nb");
            work();
        });
    }
};

TEST_F(CrashDeathTest, AFailedCheckIsFollowedByTheBacktraceAndTheEscapedActivity) {
    EXPECT_EXIT(run_on_a_loop([] { CHECK(false, "broken"); }), KilledBySignal(SIGABRT),
                "failed: broken\n.*SIGABRT from process [0-9]+ on thread doomed\n"
                ".* exe\\+0x[0-9a-f]+ base::check_failed.*activity: handling a\\\\nb\n");
}

TEST_F(CrashDeathTest, AnUncaughtExceptionShowsWhereItWasThrown) {
    EXPECT_EXIT(run_on_a_loop([] { throw_for_crash_test("x\ny"); }), KilledBySignal(SIGABRT),
                "uncaught exception: x\\\\ny\n.*base::throw_for_crash_test.*activity: handling");
}

#ifdef _GLIBCXX_ASSERTIONS
TEST_F(CrashDeathTest, AFailedAssertionOfTheStandardLibraryIsReported) {
    EXPECT_EXIT(run_on_a_loop([] { std::vector<int>().pop_back(); }), KilledBySignal(SIGABRT),
                "Assertion.*SIGABRT.*activity: handling");
}
#endif

// ThreadSanitizer's runtime may be what overflows the stack, and then calls no handler.
#ifndef ABSL_HAVE_THREAD_SANITIZER
TEST_F(CrashDeathTest, AStackOverflowInAPoolNamesTheSubmittersActivityInJson) {
    const auto overflow = [] {
        ::setenv("COXSWAIN_FAILPOINT", "overflow:parsing \"x\"", 1);
        install();
        set_log_format(LogFormat::kJson);
        describe_accounts_with([](ActivityRecord* out) { out->assign({"parsing \"x\""}); });
        WorkerPool pool("aside", 1);
    };
    EXPECT_EXIT(overflow(), KilledBySignal(SIGSEGV),
                R"("msg":"SIGSEGV at address 0x[0-9a-f]+ on thread aside","level":"critical".*)"
                R"("#63 exe[^"]*overflow_stack.*"msg":"activity: parsing \\"x\\"")");
}
#endif

}  // namespace
}  // namespace base
