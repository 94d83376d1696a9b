#include "apiserver/proxy/links.h"

#include <re2/re2.h>

#include "apiserver/proxy/headers.h"

namespace apiserver {

std::string passed_page(std::string_view html, std::string_view host, std::string_view prefix) {
    constexpr std::size_t kLongest = 4 << 20;
    // What is inside of scripts and comments is no tag.
    static const RE2 kTag(
        R"((?is)<!--.*?(?:-->|$)|(<script[^<>]*>).*?(?:</script|$)|(<[a-z][^<>]*>))", RE2::Latin1);
    static const RE2 kLink(
        R"((?i)\s(?:action|background|cite|data|formaction|href|poster|src)\s*=\s*["']?([^"'\s>]+))",
        RE2::Latin1);
    std::string out;
    const char* copied = html.data();
    re2::StringPiece rest(html.data(), html.size());
    for (re2::StringPiece script, tag, link; RE2::FindAndConsume(&rest, kTag, &script, &tag);) {
        while (out.size() < kLongest &&
               RE2::FindAndConsume(tag.empty() ? &script : &tag, kLink, &link)) {
            out.append(copied, link.data()) +=
                passed_location({link.data(), link.size()}, host, prefix);
            copied = link.data() + link.size();
        }
    }
    return out.append(copied, html.data() + html.size());
}

}  // namespace apiserver
