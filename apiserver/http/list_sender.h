#pragma once
// Sends a list. It is encoded in turns and as fast as the client reads it, so a request holds only
// a few pieces of it, and other requests are served meanwhile. API loop.

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "api/codec/envelope.h"
#include "apiserver/http/shared_pieces.h"

namespace apiserver {

struct ListFormat {
    std::string content_type;
    std::string begin;
    std::string_view separator;
    std::string end;
    // Appends an item, which is in the version of the request. Except in a table, the result
    // depends only on the item and on SharedPieces::Key.
    std::function<base::Status(const Cached& item, std::string* out)> append;
    bool is_pretty = false;
    // Of protobuf: the type that precedes `begin`, together with the size of the list.
    std::optional<api::TypeMeta> envelope;
};

// The items may be in their stored version. `shared` outlives the request.
base::Task<void> send_list(std::shared_ptr<RequestContext> context, std::vector<CachedPtr> items,
                           ListFormat format, SharedPieces* shared);

}  // namespace apiserver
