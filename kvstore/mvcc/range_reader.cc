#include "kvstore/mvcc/range_reader.h"

#include <utility>

#include "base/bytes.h"
#include "base/check.h"
#include "kvstore/mvcc/key_counts.h"
#include "kvstore/mvcc/record.h"
#include "kvstore/mvcc/response_memory.h"

namespace kvstore {
namespace {

constexpr char kKvsTag = 2 << 3 | 2;

}  // namespace

void append_kv(std::string* out, std::string_view record, bool keys_only) {
    std::string without_value;
    if (keys_only) {
        auto view = RecordView::parse(record);
        CHECK(view.has_value(), "a record of {} bytes in the database is not a KeyValue",
              record.size());
        view->value = {};
        without_value = view->encode();
        record = without_value;
    }
    out->push_back(kKvsTag);
    base::append_varint(out, record.size());
    out->append(record);
}

RangeReader::RangeReader(const std::shared_ptr<const Database>& db, Options options)
    : pinned_(db->fork()), options_(std::move(options)) {
    CHECK(!db->has_uncommitted());
}

void RangeReader::seek() {
    const bool newest = options_.revision == 0;
    if (newest && (options_.count_only || options_.keys_only)) {
        keys_ = std::make_unique<KeyCursor>(*pinned_, options_.interval);
        keys_->seek_to_first();
    } else {
        records_ = std::make_unique<RecordCursor>(
            *pinned_, options_.interval, newest ? RecordCursor::kNewest : options_.revision);
    }
}

bool RangeReader::step(std::int64_t records) {
    if (!std::exchange(has_sought_, true)) seek();
    step_bytes_ = 0;
    const auto valid = [this] {
        return !is_over_budget() && (keys_ ? keys_->valid() : records_ && records_->valid());
    };
    for (; records > 0 && step_bytes_ < kStepBytes && valid(); --records, keys_ ? keys_->next() : records_->next()) {
        const bool is_kept =
            !options_.count_only && (options_.limit <= 0 || count_ < options_.limit);
        if (!is_kept && count_ >= KeyCounts::kKeysPerMark) return count_rest(), false;
        ++count_;
        if (!is_kept) continue;
        if (records_) {
            keep(records_->record());
            continue;
        }
        auto record = RecordView::parse(keys_->head());
        CHECK(record.has_value(), "what is said of the newest version of a key is not a KeyValue");
        record->key = keys_->key();
        keep(record->encode());
    }
    return valid();
}

void RangeReader::count_rest() {
    schema::KeyInterval rest = options_.interval;
    rest.begin = keys_ ? std::string(keys_->key()) : records_->key();
    keys_ = nullptr;
    records_ = nullptr;
    count_ += pinned_->key_counts().count(*pinned_, rest, options_.revision).keys;
}

void RangeReader::keep(std::string_view record) {
    const auto view = options_.keys_only ? RecordView::parse(record) : std::nullopt;
    const std::size_t size = record.size() - (view ? view->value.size() : 0) + 16;
    step_bytes_ += size;
    const auto held = [&] { return pieces_.empty() ? 0 : pieces_.back().capacity(); };
    std::size_t before = held();
    if (pieces_.empty() || pieces_.back().size() + size > kPieceBytes) {
        before = 0;
        // The first grows with what it holds: most answers are small.
        const bool first = pieces_.empty();
        pieces_.emplace_back();
        if (!first) pieces_.back().reserve(std::max(kPieceBytes, size));
    }
    append_kv(&pieces_.back(), record, options_.keys_only);
    if (options_.budget) (void)options_.budget->take(held() - before);  // see is_over_budget()
}

bool RangeReader::is_over_budget() const {
    return options_.budget && options_.budget->is_spent();
}

std::size_t RangeReader::held_bytes() const {
    std::size_t sum = 0;
    for (const auto& piece : pieces_)
        sum += piece.size();
    return sum;
}

}  // namespace kvstore
