#pragma once
// How answers leave: their headers, and bodies that may be long. API loop.

#include <memory>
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

    LongAnswer(std::shared_ptr<RequestContext> context, std::string_view content_type)
        : context_(std::move(context)), content_type_(content_type) {}

    // Returns when the client has taken most of it; Cancelled when it is gone.
    base::Task<void> add(std::string piece);
    base::Status finish(std::string_view piece);

  private:
    // Decides by what is in `unsent_` whether to compress.
    net::Headers begin();
    std::string take_unsent(bool is_last);

    std::shared_ptr<RequestContext> context_;
    std::string content_type_;
    std::string unsent_;
    std::unique_ptr<net::Gzip> gzip_;
};

}  // namespace apiserver
