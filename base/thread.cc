#include "base/thread.h"

#include <pthread.h>

#include <array>
#include <csignal>
#include <memory>
#include <string>

#include "base/account.h"
#include "base/check.h"

namespace base {
namespace {

class ThreadSetup {
  public:
    explicit ThreadSetup(std::string_view name) {
        constexpr std::size_t kMaxNameBytes = 15;
        if (!name.empty())
            pthread_setname_np(pthread_self(), std::string(name.substr(0, kMaxNameBytes)).c_str());
        // The first use allocates, which a crash report must not.
        current_account();
        stack_t stack{};
        CHECK(::sigaltstack(nullptr, &stack) == 0);
        // A sanitizer has set one, and will free it.
        if ((stack.ss_flags & SS_DISABLE) == 0) return;
        signal_stack_ = std::make_unique_for_overwrite<SignalStack>();
        stack = {};
        stack.ss_sp = signal_stack_->data();
        stack.ss_size = signal_stack_->size();
        CHECK(::sigaltstack(&stack, nullptr) == 0);
    }
    ~ThreadSetup() {
        stack_t none{};
        none.ss_flags = SS_DISABLE;
        if (signal_stack_) ::sigaltstack(&none, nullptr);
    }
    ThreadSetup(const ThreadSetup&) = delete;
    ThreadSetup& operator=(const ThreadSetup&) = delete;

  private:
    // Its pages take no memory until a crash touches them.
    using SignalStack = std::array<char, 128 << 10>;
    std::unique_ptr<SignalStack> signal_stack_;
};

}  // namespace

void init_thread(std::string_view name) {
    thread_local const ThreadSetup setup(name);
}

}  // namespace base
