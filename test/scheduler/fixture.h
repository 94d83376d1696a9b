#pragma once
// A scheduler before a client in memory.

#include "scheduler/scheduler.h"
#include "test/client/on_loop.h"
#include "test/scheduler/objects.h"
#include "test/support/memory_api.h"

namespace test {

class SchedulerFixture : public ::testing::Test {
  protected:
    SchedulerFixture() { loop.start(); }

    // It tries again soon.
    std::unique_ptr<scheduler::Scheduler> make(
        scheduler::Configuration configuration = scheduler::default_configuration()) {
        scheduler::SchedulerOptions options;
        options.identity = "me";
        options.configuration = std::move(configuration);
        options.configuration.first_backoff = std::chrono::milliseconds(20);
        options.configuration.max_backoff = std::chrono::milliseconds(50);
        return std::make_unique<scheduler::Scheduler>(loop, server, std::move(options));
    }
    // "" while it has none; "?" when there is no such pod.
    std::string node_of(const std::string& name) const {
        const auto p = server->find<api::core::Pod>("default/" + name);
        return p == nullptr ? "?" : p->spec().nodename();
    }

    base::Loop loop{"test"};
    std::shared_ptr<test::MemoryApi> server = std::make_shared<test::MemoryApi>();
    std::shared_ptr<api::Client> client = server;
};

}  // namespace test
