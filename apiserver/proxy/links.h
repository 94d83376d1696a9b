#pragma once
// Links in a page that is passed on lead through the proxy, too. Pure.

#include <string>
#include <string_view>

namespace apiserver {

// With each attribute that holds a URL as passed_location() (headers.h) makes it, up to 4 MiB of
// the result.
std::string passed_page(std::string_view html, std::string_view host, std::string_view prefix);

}  // namespace apiserver
