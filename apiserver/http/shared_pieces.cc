#include "apiserver/http/shared_pieces.h"

#include <algorithm>
#include <utility>

namespace apiserver {
namespace {

std::size_t footprint_of(const SharedPieces::Piece& piece) {
    constexpr std::size_t kEntryBytes = 256;
    return kEntryBytes + piece.encoded.bytes->capacity() + piece.items.size() * sizeof(CachedPtr);
}

}  // namespace

SharedPieces::PiecePtr SharedPieces::find(const Key& key, std::span<const CachedPtr> items) {
    const auto it = entries_.find(key);
    if (it == entries_.end()) return nullptr;
    const auto& held = it->second.piece->items;
    if (std::ranges::mismatch(held, items).in1 != held.end()) return nullptr;
    it->second.was_used = true;
    return it->second.piece;
}

void SharedPieces::add(const Key& key, PiecePtr piece) {
    CHECK(key.first == piece->items.front().get());
    if (const auto replaced = entries_.extract(key))
        bytes_ -= footprint_of(*replaced.mapped().piece);
    if (!has_room()) return;
    if (entries_.empty()) timer_.every(kPeriod, [this] { drop_unused(); });
    bytes_ += footprint_of(*piece);
    entries_.emplace(key, Entry{std::move(piece)});
}

void SharedPieces::drop_unused() {
    for (auto it = entries_.begin(); it != entries_.end();) {
        if (std::exchange(it->second.was_used, false)) {
            ++it;
            continue;
        }
        bytes_ -= footprint_of(*it->second.piece);
        it = entries_.erase(it);
    }
    if (entries_.empty()) timer_.cancel();
}

}  // namespace apiserver
