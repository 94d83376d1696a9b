#include "kvstore/core/revision_reader.h"

#include "kvstore/errors.h"

namespace kvstore {

base::Result<std::vector<Event>> RevisionReader::next(std::size_t max_bytes) {
    constexpr std::size_t kMaxChanges = 10'000;
    // Each costs as much as this many changes.
    constexpr std::size_t kChangesPerLookup = 20;
    const std::int64_t oldest =
        options_.claim ? store_.intact_revision() : store_.compacted_revision();
    if (revision() < oldest) return errors::compacted();
    std::vector<Event> out;
    std::size_t changes = 0;
    std::size_t bytes = 0;
    const schema::RevisionKey from = options_.first;
    options_.first.sub = options_.last.sub + 1;
    store_.visit_changes(from, [&](schema::RevisionKey at, const schema::Change& change) {
        if (at.revision != from.revision || at.sub > options_.last.sub) return false;
        if (++changes > kMaxChanges || bytes >= max_bytes) {
            options_.first = at;
            return false;
        }
        if (!options_.keys.contains(change.key) ||
            (change.is_delete ? options_.no_delete : options_.no_put))
            return true;
        const Event& event = out.emplace_back(store_.event_of(at.revision, change));
        if (options_.previous) event.previous = store_.previous_of(at.revision, event, oldest);
        if (options_.previous || !change.is_delete) changes += kChangesPerLookup;
        bytes += event.record.size() + event.previous.size();
        return true;
    });
    return out;
}

}  // namespace kvstore
