#include "kvstore/mvcc/sorter.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/bytes.h"
#include "base/check.h"

namespace kvstore {
namespace {

// An entry is the lengths of its key and its value, and then both.
constexpr std::size_t kHeadBytes = 2 * sizeof(std::uint32_t);
constexpr std::size_t kMaxGrowth = 8;
constexpr std::size_t kRunsPerGrowth = 16;
// Sorted entries are scattered over the buffer, so each would be a cache miss.
constexpr std::ptrdiff_t kLookAhead = 16;
constexpr std::size_t kWriteBytes = 256 << 10;

std::size_t key_bytes(const char* head) {
    return base::load_le<std::uint32_t>(head);
}

std::size_t value_bytes(const char* head) {
    return base::load_le<std::uint32_t>(head + sizeof(std::uint32_t));
}

std::size_t entry_bytes(const char* head) {
    return kHeadBytes + key_bytes(head) + value_bytes(head);
}

base::Status check_space(const std::string& directory) {
    const base::DiskSpace space = base::disk_space(directory);
    const std::uint64_t reserved = std::min<std::uint64_t>(128 << 20, space.total / 8);
    if (space.free >= reserved) return {};
    return base::Error(base::Code::kResourceExhausted,
                       fmt::format("etcdserver: not enough disk space to sort the keys in {}: the "
                                   "last {} MiB are reserved for the datastore",
                                   directory, reserved >> 20));
}

}  // namespace

base::Status Sorter::add(std::string_view key, std::string_view value) {
    CHECK(key.size() <= UINT32_MAX && value.size() <= UINT32_MAX);
    const std::size_t limit =
        run_bytes_ * std::min(kMaxGrowth, 1 + (runs_.size() / kRunsPerGrowth));
    const std::size_t held = buffer_.size() + (places_.size() * sizeof(Place));
    if (held + key.size() + value.size() > limit && !places_.empty()) TRY_VOID(spill());
    places_.push_back({0, buffer_.size()});
    base::append_le(&buffer_, (std::uint64_t{value.size()} << 32U) | key.size());
    buffer_.append(key).append(value);
    return {};
}

Sorter::Entry Sorter::entry_at(const Place& place) const {
    const char* head = buffer_.data() + place.offset;
    return {{head + kHeadBytes, key_bytes(head)},
            {head + kHeadBytes + key_bytes(head), value_bytes(head)}};
}

void Sorter::sort() {
    if (places_.empty()) return;
    std::string_view shared = entry_at(places_[0]).key;
    for (const Place& place : places_)
        if (const auto key = entry_at(place).key; !key.starts_with(shared))
            shared = shared.substr(0, std::ranges::mismatch(shared, key).in1 - shared.begin());
    for (Place& place : places_) {
        std::array<char, sizeof place.start> start{};
        entry_at(place).key.copy(start.data(), start.size(), shared.size());
        place.start = base::load_be<std::uint64_t>(start.data());
    }
    const auto is_less = [this](const Place& a, const Place& b) {
        if (a.start != b.start) return a.start < b.start;
        const int order = entry_at(a).key.compare(entry_at(b).key);
        return order != 0 ? order < 0 : a.offset < b.offset;
    };
    if (!std::ranges::is_sorted(places_, is_less)) std::ranges::sort(places_, is_less);
}

base::Status Sorter::spill() {
    TRY_VOID(check_space(directory_));
    if (!file_) {
        TRY(file_, base::UnnamedFile::open(directory_));
    }
    sort();
    std::string out;
    for (const Place& place : places_) {
        if (&places_.back() - &place >= kLookAhead)
            __builtin_prefetch(&buffer_[(&place + kLookAhead)->offset]);
        out.append(buffer_, place.offset, entry_bytes(&buffer_[place.offset]));
        if (out.size() < kWriteBytes && &place != &places_.back()) continue;
        TRY_VOID(base::write_all(file_->fd(), out, file_->path()));
        out.clear();
    }
    const std::uint64_t begin = runs_.empty() ? 0 : runs_.back().end;
    runs_.push_back({.unread = begin, .end = begin + buffer_.size()});
    buffer_.clear();
    places_.clear();
    return {};
}

// Until its buffer has `bytes` that are not taken.
base::Status Sorter::fill(Run& run, std::size_t bytes) const {
    if (run.buffer.size() - run.taken >= bytes) return {};
    const std::size_t share = std::clamp<std::size_t>(run_bytes_ / runs_.size(), 4096, 128 << 10);
    const std::size_t count = std::min<std::uint64_t>(std::max(bytes, share), run.end - run.unread);
    TRY(const std::string more, file_->read(run.unread, count));
    run.unread += count;
    run.buffer = run.buffer.substr(std::exchange(run.taken, 0)) + more;
    if (run.buffer.size() < bytes) return base::data_loss(file_->path() + " is corrupt");
    return {};
}

base::Result<bool> Sorter::advance(Run& run) const {
    if (run.taken == run.buffer.size() && run.unread == run.end) return false;
    TRY_VOID(fill(run, kHeadBytes));
    TRY_VOID(fill(run, entry_bytes(&run.buffer[run.taken])));
    const char* head = &run.buffer[run.taken];
    run.entry = {{head + kHeadBytes, key_bytes(head)},
                 {head + kHeadBytes + key_bytes(head), value_bytes(head)}};
    run.taken += entry_bytes(head);
    return true;
}

bool Sorter::comes_later(const Run* a, const Run* b) {
    const int order = a->entry.key.compare(b->entry.key);
    return order != 0 ? order > 0 : a > b;
}

base::Status Sorter::finish() {
    if (runs_.empty()) {
        sort();
        return next();
    }
    TRY_VOID(spill());
    buffer_.shrink_to_fit();
    places_.shrink_to_fit();
    for (Run& run : runs_) {
        TRY_VOID(advance(run));
        heap_.push_back(&run);
    }
    std::ranges::make_heap(heap_, comes_later);
    std::ranges::pop_heap(heap_, comes_later);
    entry_ = heap_.back()->entry;
    valid_ = true;
    return {};
}

base::Status Sorter::next() {
    if (runs_.empty()) {
        valid_ = next_place_ < places_.size();
        if (valid_) entry_ = entry_at(places_[next_place_++]);
        return {};
    }
    TRY(const bool has_more, advance(*heap_.back()));
    if (!has_more) {
        heap_.pop_back();
        if (!heap_.empty()) std::ranges::pop_heap(heap_, comes_later);
    } else if (heap_.size() > 1 && comes_later(heap_.back(), heap_.front())) {
        std::ranges::push_heap(heap_, comes_later);
        std::ranges::pop_heap(heap_, comes_later);
    }
    valid_ = !heap_.empty();
    if (valid_) entry_ = heap_.back()->entry;
    return {};
}

void Sorter::clear() {
    buffer_.clear();
    places_.clear();
    next_place_ = 0;
    file_ = nullptr;
    runs_.clear();
    heap_.clear();
    valid_ = false;
}

}  // namespace kvstore
