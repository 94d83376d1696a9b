#pragma once
// SharedPieces: the encoded and compressed pieces of recent long lists. After an outage, thousands
// of nodes list the same Services and EndpointSlices, and each piece is made once for all of them.
// A piece is valid for exactly the objects that it holds, so a change costs one piece. API loop.

#include <map>
#include <memory>
#include <span>
#include <vector>

#include "apiserver/cache/cached.h"
#include "apiserver/http/answer.h"
#include "base/loop.h"

namespace apiserver {

class SharedPieces {
  public:
    static constexpr std::size_t kMaxBytes = 16 << 20;
    // A piece is dropped after a whole such period without a hit.
    static constexpr base::Millis kPeriod{1000};

    struct Key {
        const Cached* first = nullptr;
        // These determine how an object is encoded.
        const api::ResourceInfo* resource = nullptr;
        std::int64_t generation = 0;
        Format format = Format::kJson;
        bool is_partial = false;
        bool is_compressed = false;
        bool begins_list = false;
        // Keeps lists with different selectors from replacing each other's pieces.
        std::size_t query_hash = 0;

        auto operator<=>(const Key&) const = default;
    };
    struct Piece {
        std::vector<CachedPtr> items;
        LongAnswer::Piece encoded;
    };
    using PiecePtr = std::shared_ptr<const Piece>;

    explicit SharedPieces(base::Loop& loop) : timer_(loop) {}

    // The piece at `key` if `items` begin with its objects, otherwise null.
    PiecePtr find(const Key& key, std::span<const CachedPtr> items);
    bool contains(const Key& key) const { return entries_.contains(key); }
    bool has_room() const { return bytes_ < kMaxBytes; }
    // Replaces what is at `key`, whose `first` is the piece's first item. Without room, it keeps
    // what it has: evicting would leave a list that is too long for it without any hits.
    void add(const Key& key, PiecePtr piece);

  private:
    struct Entry {
        PiecePtr piece;
        bool was_used = true;
    };
    void drop_unused();

    base::Timer timer_;
    std::map<Key, Entry> entries_;
    std::size_t bytes_ = 0;
};

}  // namespace apiserver
