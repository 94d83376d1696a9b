#include "apiserver/discovery/documents.h"

#include <fmt/format.h>

#include "base/crc32c.h"

namespace apiserver {

void Documents::expect(std::uint64_t generation) {
    if (std::exchange(generation_, generation) != generation) all_.clear();
}

void Documents::respond(RequestContext& context, const std::string& key,
                        const std::function<std::string()>& make, std::string_view content_type) {
    Document& document = all_[key];
    if (!document.text) {
        document.text = net::share(make());
        document.crc32c = base::crc32c(*document.text);
    }
    respond_document(context, document.text, document.crc32c, content_type);
}

void respond_document(RequestContext& context, const net::SharedBytes& text, std::uint32_t crc32c,
                      std::string_view content_type) {
    const std::string etag = fmt::format("\"{:08x}{:x}\"", crc32c, text->size());
    net::Response response;
    response.headers = {{"content-type", content_type},
                        {"cache-control", "no-cache, private"},
                        {"vary", "Accept"},
                        {"etag", etag}};
    response.status = 304;
    if (context.exchange->header("if-none-match") != etag) {
        response.status = 200;
        response.body = text;
    }
    context.exchange->respond(std::move(response));
}

}  // namespace apiserver
