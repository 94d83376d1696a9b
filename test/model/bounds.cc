#include "test/model/bounds.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <map>
#include <sstream>
#include <string>
#include <vector>

namespace model {

base::Result<Bounds> parse_bounds(std::string_view text) {
    Bounds out;
    const std::map<std::string, std::uint8_t*> numbers{{"voters", &out.voters},
                                                       {"learners", &out.learners},
                                                       {"elections", &out.limits[kElections]},
                                                       {"proposals", &out.limits[kProposals]},
                                                       {"reads", &out.limits[kReads]},
                                                       {"delays", &out.limits[kDelays]},
                                                       {"stalls", &out.limits[kStalls]},
                                                       {"crashes", &out.limits[kCrashes]},
                                                       {"emptied", &out.limits[kEmptied]},
                                                       {"rollbacks", &out.limits[kRollbacks]},
                                                       {"changes", &out.limits[kChanges]},
                                                       {"transfers", &out.limits[kTransfers]},
                                                       {"clock-steps", &out.limits[kClockSteps]},
                                                       {"heartbeats", &out.limits[kHeartbeats]}};
    std::istringstream words{std::string(text)};
    for (std::string word; words >> word;) {
        const std::size_t equals = word.find('=');
        const auto number = numbers.find(word.substr(0, equals));
        if (word == "new") {
            out.is_new = true;
        } else if (word == "coarse") {
            out.is_coarse = true;
        } else if (word == "one-entry") {
            out.sends_one_entry = true;
        } else if (number != numbers.end() && equals + 2 == word.size() && word.back() >= '0' &&
                   word.back() <= '6') {
            *number->second = static_cast<std::uint8_t>(word.back() - '0');
        } else {
            std::vector<std::string> names;
            names.reserve(numbers.size());
            for (const auto& [name, value] : numbers)
                names.push_back(name);
            return base::invalid_argument(fmt::format(
                "invalid bound {}: expected new, coarse, one-entry, or NAME=0 to 6, where NAME is "
                "one of {}",
                word, fmt::join(names, ", ")));
        }
    }
    if (out.voters == 0 || out.voters + out.learners > 5)
        return base::invalid_argument("invalid bounds: expected a voter, and at most 5 members");
    if (out.is_new && out.limits[kEmptied] + out.limits[kRollbacks] > 0)
        return base::invalid_argument("invalid bounds: a new cluster tolerates no loss of data");
    return out;
}

}  // namespace model
