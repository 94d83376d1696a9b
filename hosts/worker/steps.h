#pragma once
// Steps: the periodic tasks of a worker's service, and the problem that each has last had.
// Blocking; main thread.

#include <functional>
#include <map>
#include <string>

#include "base/loop.h"
#include "base/result.h"

namespace tools {

class Steps {
  protected:
    struct Step {
        base::SteadyTime due;
        base::Millis retry{0};
        std::string problem;
        base::SteadyTime tolerated_since;  // its last success or repair
        int repairs = 0;                   // since that success
    };

    // Runs `work` once in each `period`, and sooner after a failure. Returns whether its last run
    // succeeded.
    bool step(const std::string& name, base::Millis period,
              const std::function<base::Status()>& work);
    // Runs `cure` each time that the step has failed for another `patience`, which grows.
    void repair(const std::string& name, base::Millis patience,
                const std::function<base::Status()>& cure);
    void make_all_due();
    // One in each line, except that of the step "report".
    std::string problems() const;

    std::map<std::string, Step> steps_;
};

}  // namespace tools
