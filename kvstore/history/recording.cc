#include "kvstore/history/recording.h"

#include <fmt/format.h>

namespace history {

Violations check_linearizable(const std::vector<linearizable::Operation>& operations) {
    Violations out;
    if (auto wrong = linearizable::check_revisions(operations)) out.push_back(*wrong);
    const auto outcome = linearizable::check(operations);
    if (outcome.verdict == linearizable::Verdict::kNotLinearizable)
        out.push_back(
            fmt::format("the key {} is not linearizable; {}", outcome.key, outcome.explanation));
    if (outcome.verdict == linearizable::Verdict::kUndecided)
        out.push_back(
            fmt::format("the key {} is undecided after {} steps", outcome.key, outcome.steps));
    return out;
}

bool is_acknowledged_write(const linearizable::Operation& operation) {
    return operation.returned_us &&
           (operation.kind == linearizable::Kind::kPut || operation.succeeded);
}

Violations check_no_write_is_lost(const Recording& recording) {
    Violations out;
    for (const linearizable::Operation& write : recording.operations) {
        if (!is_acknowledged_write(write)) continue;
        const auto* change = recording.changes.at(write.revision, write.key);
        const bool is_stored = change != nullptr && change->is_delete != write.value.has_value() &&
                               (!write.value || change->record.value == *write.value);
        if (!is_stored) out.push_back("an acknowledged write is lost: " + to_string(write));
    }
    return out;
}

Violations check_watches(const Recording& recording) {
    Violations out = recording.inconsistent_changes;
    for (const watch_validator::Watch& watch : recording.watches)
        for (std::string& violation : validate(watch, recording.changes))
            out.push_back(std::move(violation));
    return out;
}

}  // namespace history
