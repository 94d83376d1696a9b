#pragma once
// Documents: one worker's aggregated discovery and OpenAPI index, which change only with CRDs and
// APIServices. Each is made at its first request. API loop.

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "apiserver/http/context.h"

namespace apiserver {

// Responds with `text`, or with 304 to a client that has it: kubectl would otherwise read hundreds
// of kilobytes at each apply. The ETag is made of the text's `crc32c` and size.
void respond_document(RequestContext& context, const net::SharedBytes& text, std::uint32_t crc32c,
                      std::string_view content_type);

class Documents {
  public:
    // Forgets what was made for another generation (Definitions::generation()).
    void expect(std::uint64_t generation);
    // Answers the document `key`, or 304 to a client that has it.
    void respond(RequestContext& context, const std::string& key,
                 const std::function<std::string()>& make,
                 std::string_view content_type = "application/json");

  private:
    struct Document {
        net::SharedBytes text;
        std::uint32_t crc32c = 0;
    };
    std::map<std::string, Document> all_;
    std::uint64_t generation_ = 0;
};

}  // namespace apiserver
