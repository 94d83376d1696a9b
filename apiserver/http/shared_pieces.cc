#include "apiserver/http/shared_pieces.h"

#include <algorithm>
#include <boost/container_hash/hash.hpp>
#include <utility>

namespace apiserver {

std::size_t SharedPieces::Entry::footprint() const {
    constexpr std::size_t kEntryBytes = 256;
    // A weak pointer retains the object's own allocation.
    return kEntryBytes + (piece.bytes ? piece.bytes->capacity() : 0) +
           items.size() * (sizeof(items[0]) + sizeof(Cached));
}

std::size_t SharedPieces::first_piece(std::span<const CachedPtr> items) {
    constexpr std::size_t kAverageBytes = 64 << 10;
    std::size_t count = 0;
    for (std::size_t bytes = 0; count < items.size() && bytes < 2 * kAverageBytes;) {
        const Cached& item = *items[count++];
        bytes += item.size();
        // The address identifies the object, and hashing its key would cost a cache miss.
        std::size_t hash = 0;
        boost::hash_combine(hash, &item);
        if (hash % kAverageBytes < item.size()) break;
    }
    return count;
}

std::optional<LongAnswer::Piece> SharedPieces::find(const Key& key,
                                                    std::span<const CachedPtr> items) {
    const auto is_same = [](const std::weak_ptr<const Cached>& a, const CachedPtr& b) {
        return !a.owner_before(b) && !b.owner_before(a);
    };
    const auto it = entries_.find(key);
    if (it == entries_.end() || !std::equal(it->second.items.begin(), it->second.items.end(),
                                            items.begin(), items.end(), is_same))
        return std::nullopt;
    it->second.was_used = true;
    return it->second.piece;
}

void SharedPieces::add(const Key& key, std::span<const CachedPtr> items, LongAnswer::Piece piece) {
    if (const auto replaced = entries_.extract(key)) bytes_ -= replaced.mapped().footprint();
    if (bytes_ >= kMaxBytes) return;
    if (entries_.empty()) timer_.every(kPeriod, [this] { drop_unused(); });
    Entry entry{{items.begin(), items.end()}, std::move(piece)};
    bytes_ += entry.footprint();
    entries_.emplace(key, std::move(entry));
}

void SharedPieces::drop_unused() {
    for (auto it = entries_.begin(); it != entries_.end();) {
        if (std::exchange(it->second.was_used, false)) {
            ++it;
            continue;
        }
        bytes_ -= it->second.footprint();
        it = entries_.erase(it);
    }
    if (entries_.empty()) timer_.cancel();
}

}  // namespace apiserver
