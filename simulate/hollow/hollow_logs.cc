#include "simulate/hollow/hollow_logs.h"

#include <algorithm>
#include <charconv>

#include "api/codec/scalars.h"

namespace tools {

namespace {

using Time = std::chrono::system_clock::time_point;

std::optional<std::size_t> number(const net::QueryParams& query, std::string_view name) {
    const auto text = net::query_value(query, name);
    std::size_t out = 0;
    if (!text || std::from_chars(text->data(), text->data() + text->size(), out).ec != std::errc())
        return std::nullopt;
    return out;
}

// Where the last `count` lines begin.
std::size_t begin_of_last(std::string_view text, std::size_t count) {
    if (count == 0) return text.size();
    std::size_t end = text.ends_with('\n') ? text.size() - 1 : text.size();
    for (; end > 0; --count) {
        const auto newline = text.rfind('\n', end - 1);
        if (newline == text.npos) return 0;
        if (count == 1) return newline + 1;
        end = newline;
    }
    return 0;
}

}  // namespace

LogOptions LogOptions::from(const net::QueryParams& query, Time now) {
    const auto is = [&](std::string_view name) { return net::query_value(query, name) == "true"; };
    LogOptions out;
    out.follow = is("follow");
    out.previous = is("previous");
    out.timestamps = is("timestamps");
    out.tail_lines = number(query, "tailLines");
    out.limit_bytes = number(query, "limitBytes");
    if (const auto seconds = number(query, "sinceSeconds"))
        out.since = now - std::chrono::seconds(*seconds);
    if (const auto text = net::query_value(query, "sinceTime"))
        if (const auto time = api::codec::parse_rfc3339(*text, false))
            out.since = Time(std::chrono::seconds(time->seconds));
    return out;
}

std::string cut_log(std::string_view text, Time at, LogOptions* options) {
    if (options->since && at < *options->since) return {};
    if (options->tail_lines) text.remove_prefix(begin_of_last(text, *options->tail_lines));
    std::string out(text);
    if (options->timestamps) {
        const auto seconds = std::chrono::floor<std::chrono::seconds>(at.time_since_epoch());
        std::string stamp;
        api::codec::append_rfc3339(&stamp, {seconds.count(), 0}, false);
        out.clear();
        while (!text.empty()) {
            const auto end = std::min(text.find('\n'), text.size() - 1) + 1;
            out += stamp + " ";
            out += text.substr(0, end);
            text.remove_prefix(end);
        }
    }
    if (options->limit_bytes) {
        out.resize(std::min(out.size(), *options->limit_bytes));
        *options->limit_bytes -= out.size();
    }
    return out;
}

}  // namespace tools
