#pragma once
// PEM text, split into blocks as Go's encoding/pem splits it. Pure; any thread.

#include <string>
#include <string_view>
#include <vector>

namespace base {

struct PemBlock {
    std::string type;  // "CERTIFICATE"
    bool has_headers = false;
    std::string bytes;
    std::string_view text;  // in the input, from its BEGIN line through its END line
};

// The blocks of `text`, in order. Other text and malformed blocks are skipped.
std::vector<PemBlock> pem_blocks(std::string_view text);

}  // namespace base
