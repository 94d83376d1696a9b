#include "base/pem.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/bytes.h"

namespace base {
namespace {

// Removes the first line from `text`, and returns it without its line break and trailing blanks.
std::string_view take_pem_line(std::string_view* text) {
    std::string_view line = text->substr(0, text->find('\n'));
    if (line.size() < text->size() && line.ends_with('\r')) {
        text->remove_prefix(1);
        line.remove_suffix(1);
    }
    text->remove_prefix(std::min(line.size() + 1, text->size()));
    return line.substr(0, line.find_last_not_of(" \t") + 1);
}

// A block whose BEGIN line has been read.
struct OpenBlock {
    std::string_view rest;  // of the text, from that line on
    std::string_view type;
    bool has_headers = false;
    bool is_in_body = false;
    std::string base64;

    void add(std::string_view line) {
        is_in_body = is_in_body || line.find(':') == std::string_view::npos;
        if (is_in_body)
            base64 += line;
        else
            has_headers = true;
    }

    std::optional<PemBlock> close(std::string_view end_type, std::size_t bytes_after) {
        if (end_type != type || (has_headers && !is_in_body)) return std::nullopt;
        std::erase_if(base64, [](char c) { return c == ' ' || c == '\t' || c == '\r'; });
        auto bytes = base64_decode(base64);
        if (!bytes) return std::nullopt;
        return PemBlock{std::string(type), has_headers, std::move(*bytes),
                        rest.substr(0, rest.size() - bytes_after)};
    }
};

}  // namespace

std::vector<PemBlock> pem_blocks(std::string_view text) {
    constexpr std::string_view kBegin = "-----BEGIN ";
    constexpr std::string_view kEnd = "-----END ";
    constexpr std::string_view kDashes = "-----";
    std::vector<PemBlock> out;
    std::optional<OpenBlock> open;
    while (!text.empty()) {
        const std::string_view rest = text;
        const std::string_view line = take_pem_line(&text);
        const bool is_complete = line.ends_with(kDashes);
        const auto type_after = [line, kDashes](std::string_view marker) {
            return line.substr(marker.size(), line.size() - marker.size() - kDashes.size());
        };
        if (line.starts_with(kEnd)) {
            // Go takes such a line for a header, and then finds no further block.
            if (open && !open->is_in_body && line.find(':') != std::string_view::npos) break;
            if (auto block =
                    open && is_complete ? open->close(type_after(kEnd), text.size()) : std::nullopt)
                out.push_back(std::move(*block));
            open.reset();
        } else if (line.find(kBegin) != std::string_view::npos) {
            open.reset();
            if (line.rfind(kBegin) == 0 && is_complete) open = OpenBlock{rest, type_after(kBegin)};
        } else if (open) {
            open->add(line);
        }
    }
    return out;
}

}  // namespace base
