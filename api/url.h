#pragma once
// URLs in API objects, read as Go's net/url reads them. Values; pure; any thread.

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"

namespace api {

struct Url {
    std::string scheme;  // in lower case
    std::string opaque;  // "a@b" of "mailto:a@b"
    // "name" or "name:password", with canonical escapes. Absent without an '@'.
    std::optional<std::string> user;
    std::string host;  // with its port, unescaped
    bool has_authority = false;
    std::string escaped_path;
    std::optional<std::string> query;  // as it is written. Absent without a '?'
    std::string escaped_fragment;

    // As url.Parse. InvalidArgument in Go's words: `parse "a b:c": first path segment…`.
    static base::Result<Url> parse(std::string_view text);
    // As url.ParseRequestURI: an absolute URI or an absolute path, in which '#' is not special.
    static base::Result<Url> parse_request(std::string_view text);

    // The host without its port and brackets.
    std::string_view host_name() const;
    std::string_view port() const;
    std::string fragment() const;
    // The unescaped keys and values of the query, in order. Malformed pairs are left out.
    std::vector<std::pair<std::string, std::string>> query_pairs() const;
    // Go's canonical text, by which CEL compares URLs.
    std::string text() const;
};

}  // namespace api
