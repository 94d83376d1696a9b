#pragma once
// How answers leave: their headers, and bodies that may be long. API loop.

#include <memory>
#include <optional>
#include <string>

#include "apiserver/http/context.h"
#include "net/gzip.h"

namespace apiserver {

// With the request's warnings.
net::Headers headers_of(const RequestContext& context, std::string_view content_type);

// An answer with status 200 whose body is given piece by piece. One of kLong bytes or more is
// compressed for clients that take gzip.
class LongAnswer {
  public:
    static constexpr std::size_t kLong = 128 << 10;  // as upstream

    // A part of a long body in the form in which it is sent.
    struct Piece {
        net::SharedBytes bytes;
        // Of the plain bytes. The checksum is set only if they are compressed.
        std::size_t size = 0;
        std::uint32_t checksum = 0;
    };

    LongAnswer(std::shared_ptr<RequestContext> context, std::string_view content_type)
        : context_(std::move(context)), content_type_(content_type) {}

    bool takes_gzip() const;
    // Compresses if takes_gzip(). The piece can be added to any answer that agrees in that.
    Piece prepare(std::string plain) const;

    // These return when the client has taken most of it; Cancelled when it is gone.
    base::Task<void> add(std::string plain);
    // The answer counts as long from here on.
    base::Task<void> add(Piece piece);
    base::Status finish(std::string_view plain);

  private:
    // Starts the response unless it has started, and writes `unsent_`.
    base::Status write_unsent();
    base::Status write(Piece piece);
    base::Task<void> wait_for_client();

    std::shared_ptr<RequestContext> context_;
    std::string content_type_;
    std::string unsent_;
    std::optional<net::Gzip> gzip_;
};

}  // namespace apiserver
