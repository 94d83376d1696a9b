#pragma once
// gzip (RFC 1952), as clients may send messages and ask for answers. Any thread.

#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"

struct z_stream_s;

namespace net {

// ResourceExhausted when it would take more than `limit` bytes, of which no more are made; Internal
// when it is no gzip, or not whole.
base::Result<std::string> gunzip(std::string_view bytes, std::size_t limit);

// Compresses piece by piece, at the fastest level. One thread at a time.
class Gzip {
  public:
    Gzip();
    ~Gzip();
    Gzip(const Gzip&) = delete;
    Gzip& operator=(const Gzip&) = delete;

    // What can be sent so far, which may be nothing; all the rest with `is_last`.
    std::string add(std::string_view bytes, bool is_last);

  private:
    std::unique_ptr<z_stream_s> stream_;
};

}  // namespace net
