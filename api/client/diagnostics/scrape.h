#pragma once
// The response to a scrape of /metrics: Prometheus' text format, or its protobuf format, which
// alone carries native histograms. Any thread.

#include <functional>
#include <string>
#include <string_view>

#include "api/client/diagnostics/pages.h"

namespace api {

// The page in the format that the Accept header prefers. `render` returns the output of
// base::Registry::render(), of one registry or several, and passes its argument on.
DiagnosticPage scrape_page(std::string_view accept,
                           const std::function<std::string(bool with_native)>& render);

}  // namespace api
