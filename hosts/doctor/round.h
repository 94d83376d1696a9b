#pragma once
// Round: facts that are sought concurrently, each on a thread. None may be read until finish() has
// returned. One thread owns it.

#include <future>

#include "hosts/doctor/facts.h"

namespace tools {

class Round {
  public:
    template <class T, class Probe>
    void seek(Fact<T>* into, const Probe& probe) {
        start([into, probe] { *into = probe(); });
    }
    void wait_until(base::SteadyTime time) const {
        for (const auto& one : pending_)
            one.wait_until(time);
    }
    void finish() {
        for (auto& one : std::exchange(pending_, {}))
            one.get();
    }

  private:
    void start(std::function<void()> work) {
        pending_.push_back(std::async(std::launch::async, std::move(work)));
    }

    std::vector<std::future<void>> pending_;
};

}  // namespace tools
