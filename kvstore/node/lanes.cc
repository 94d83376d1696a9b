#include "kvstore/node/lanes.h"

namespace kvstore {

void Lanes::submit(Lane lane, base::UniqueFunction<void()> work,
                   base::UniqueFunction<void()> then) {
    auto& pool = lane == Lane::kApply ? applying_ : lane == Lane::kRead ? reading_ : long_work_;
    pool.submit([this, w = std::move(work), t = std::move(then)]() mutable {
        w();
        store_.post(std::move(t));
    });
}

}  // namespace kvstore
