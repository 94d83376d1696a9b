#pragma once
// SharedPieces: the encoded and compressed pieces of recent long lists. After an outage, thousands
// of nodes list the same Services and EndpointSlices, and each piece is made once for all of them.
// A piece is valid for exactly the objects that it was made of, but does not keep them alive.
// API loop.

#include <map>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "apiserver/cache/cached.h"
#include "apiserver/http/answer.h"
#include "base/loop.h"

namespace apiserver {

class SharedPieces {
  public:
    static constexpr std::size_t kMaxBytes = 16 << 20;
    // Pieces that were not used during one period are dropped at its end.
    static constexpr base::Millis kPeriod{1000};

    struct Key {
        const Cached* first = nullptr;
        // These determine how an object is encoded.
        const api::ResourceInfo* resource = nullptr;
        std::int64_t generation = 0;
        Format format = Format::kJson;
        std::string metadata_version;  // of PartialObjectMetadata; empty for whole objects
        bool is_compressed = false;
        bool begins_list = false;
        // Keeps lists with different selectors from replacing each other's pieces.
        std::size_t query_hash = 0;

        auto operator<=>(const Key&) const = default;
    };

    explicit SharedPieces(base::Loop& loop) : timer_(loop) {}

    // How many of `items` belong to the first piece; at least one. Boundaries depend on the objects
    // and not on their positions, so a change to a list leaves its other pieces as they are.
    static std::size_t first_piece(std::span<const CachedPtr> items);

    // `key.first` is the first of `items`. A piece that was only measured has no bytes.
    std::optional<LongAnswer::Piece> find(const Key& key, std::span<const CachedPtr> items);
    // Replaces what is at `key`. When full, it keeps what it has: evicting would leave a list that
    // is too long for it without any hits.
    void add(const Key& key, std::span<const CachedPtr> items, LongAnswer::Piece piece);

  private:
    struct Entry {
        std::vector<std::weak_ptr<const Cached>> items;
        LongAnswer::Piece piece;
        bool was_used = true;

        std::size_t footprint() const;
    };
    void drop_unused();

    base::Timer timer_;
    std::map<Key, Entry> entries_;
    std::size_t bytes_ = 0;
};

}  // namespace apiserver
