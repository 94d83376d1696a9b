#include "kvstore/mvcc/versions_in_order.h"

#include <fmt/format.h>

#include <utility>

#include "base/bytes.h"
#include "kvstore/mvcc/record.h"
#include "kvstore/mvcc/schema.h"

namespace kvstore {
namespace {

// The first byte of a sorted item. Options::keep's bytes follow, or the key of a large value.
constexpr unsigned kIsDeletion = 1;
constexpr unsigned kIsNewest = 2;
constexpr unsigned kIsLarge = 4;

std::string sortable(std::int64_t number) {
    std::string out;
    base::append_be(&out, number);
    return out;
}

std::int64_t number_in(std::string_view sortable) {
    return base::load_be<std::int64_t>(&sortable.front());
}

}  // namespace

VersionsInOrder::VersionsInOrder(const Cursor& cursor, Rests rests, Options options)
    : cursor_(cursor.twin()), rests_(std::move(rests)), options_(std::move(options)) {}

base::Status VersionsInOrder::step(std::size_t bytes) {
    constexpr std::size_t kStepsPerRest = 16;
    constexpr std::size_t kBytesPerCheck = 1 << 20;
    if (++steps_ % kStepsPerRest == 0) rests_.between_steps();
    unchecked_bytes_ += bytes;
    if (unchecked_bytes_ < kBytesPerCheck) return {};
    unchecked_bytes_ = 0;
    return options_.may_go_on();
}

base::Status VersionsInOrder::gather() {
    std::string prefix;
    std::string item;
    bool is_first = true;        // of this key's versions, newest first
    bool has_compacted = false;  // one of them is at or before the compacted revision
    for (cursor_->seek(std::string(1, schema::kVersion));
         cursor_->valid() && cursor_->key()[0] == schema::kVersion; cursor_->next()) {
        const std::string_view place = cursor_->key();
        const std::string_view record = cursor_->value();
        TRY_VOID(step(place.size() + record.size()));
        if (schema::version_prefix_of(place) != prefix) {
            prefix = schema::version_prefix_of(place);
            is_first = true;
            has_compacted = false;
        }
        const std::int64_t revision = schema::version_revision(place);
        if (revision > options_.up_to) continue;
        const bool is_newest = std::exchange(is_first, false);
        if (revision <= options_.compacted && std::exchange(has_compacted, true)) continue;
        if (revision < options_.compacted && record.empty()) continue;
        has_live_key_ = has_live_key_ || (is_newest && !record.empty());
        const bool is_large = !record.empty() && RecordView::is_head(record);
        item.assign(1, static_cast<char>((record.empty() ? kIsDeletion : 0) |
                                         (is_newest ? kIsNewest : 0) | (is_large ? kIsLarge : 0)));
        if (is_large)
            item += schema::version_user_key(place);
        else if (record.empty())
            options_.keep(RecordView{.key = schema::version_user_key(place)}.encode(), &item);
        else
            options_.keep(record, &item);
        TRY_VOID(by_revision_.add(sortable(revision), item));
    }
    return by_revision_.finish();
}

base::Status VersionsInOrder::emit(std::int64_t revision, std::int64_t sub, std::string_view item,
                                   const Visit& f) {
    const unsigned flags = static_cast<unsigned char>(item[0]);
    Version out{revision, sub, (flags & kIsDeletion) != 0, (flags & kIsNewest) != 0,
                item.substr(1)};
    std::size_t bytes = item.size();
    std::string kept;
    if ((flags & kIsLarge) != 0) {
        const auto record = cursor_->get(schema::large_key(out.kept, revision));
        if (!record)
            return base::data_loss(
                fmt::format("the large record of revision {} is missing", revision));
        options_.keep(*record, &kept);
        out.kept = kept;
        bytes = record->size();
        rests_.between_steps();
    }
    TRY_VOID(step(bytes));
    return f(out);
}

bool VersionsInOrder::has_more_of(std::int64_t revision) const {
    return by_revision_.valid() && number_in(by_revision_.key()) == revision;
}

// The versions come in the order of their keys, and so do the sorted changes, which have the subs.
base::Status VersionsInOrder::emit_as_it_happened(std::int64_t revision, std::string_view first,
                                                  const Visit& f) {
    const auto mismatch = [revision] {
        return base::data_loss(
            fmt::format("the history of revision {} does not match its versions", revision));
    };
    changes_by_key_.clear();
    by_sub_.clear();
    if (const std::string start = schema::revision_key(revision);
        !cursor_->valid() || cursor_->key() != start)
        cursor_->seek(start);
    for (; cursor_->valid(); cursor_->next()) {
        const auto at = schema::parse_revision_key(cursor_->key());
        if (!at || at->revision != revision) break;
        const auto change = schema::parse_change(cursor_->value());
        if (!change) return mismatch();
        TRY_VOID(step(change->key.size()));
        TRY_VOID(changes_by_key_.add(change->key, sortable(at->sub)));
    }
    TRY_VOID(changes_by_key_.finish());
    std::string key;
    const auto add = [&](std::string_view item) -> base::Status {
        if (!changes_by_key_.valid()) return mismatch();
        TRY_VOID(by_sub_.add(changes_by_key_.value(), item));
        // A revision that came from etcd may name a key twice.
        for (key = changes_by_key_.key(); changes_by_key_.valid() && changes_by_key_.key() == key;)
            TRY_VOID(changes_by_key_.next());
        return step(item.size());
    };
    TRY_VOID(add(first));
    while (has_more_of(revision)) {
        TRY_VOID(add(by_revision_.value()));
        TRY_VOID(by_revision_.next());
    }
    if (changes_by_key_.valid()) return mismatch();
    TRY_VOID(by_sub_.finish());
    for (std::int64_t sub = 0; by_sub_.valid(); ++sub) {
        TRY_VOID(emit(revision, sub, by_sub_.value(), f));
        TRY_VOID(by_sub_.next());
    }
    return {};
}

base::Status VersionsInOrder::visit(const Visit& f) {
    std::string first;
    while (by_revision_.valid()) {
        const auto revision = number_in(by_revision_.key());
        first = by_revision_.value();
        TRY_VOID(by_revision_.next());
        if (revision >= options_.compacted && has_more_of(revision)) {
            TRY_VOID(emit_as_it_happened(revision, first, f));
            continue;
        }
        TRY_VOID(emit(revision, 0, first, f));
        for (std::int64_t sub = 1; has_more_of(revision); ++sub) {
            TRY_VOID(emit(revision, sub, by_revision_.value(), f));
            TRY_VOID(by_revision_.next());
        }
    }
    return {};
}

}  // namespace kvstore
