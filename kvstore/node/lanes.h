#pragma once
// Lanes: the threads that work for a Machine off its loop, so that none waits for another. Made
// before the machine, and gone after it.

#include "base/loop.h"
#include "kvstore/node/machine.h"

namespace kvstore {

class Lanes {
  public:
    // `store`: the machine's loop; outlives this.
    explicit Lanes(base::Loop& store) : store_(store) {}

    // Machine::Options::in_background.
    void submit(Lane lane, base::UniqueFunction<void()> work, base::UniqueFunction<void()> then);

  private:
    base::Loop& store_;
    base::WorkerPool applying_{"store-apply", 1};
    base::WorkerPool reading_{"store-read", 2};
    base::WorkerPool long_work_{"store-long", 1};
};

}  // namespace kvstore
