#include "base/log.h"

#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <string>

#include "base/check.h"
#include "base/log_format.h"

namespace base {
namespace {

std::atomic<LogLevel> g_level{LogLevel::kInfo};
std::atomic<LogFormat> g_format{LogFormat::kText};
std::atomic<int> g_writers{0};
// When the first of the current writers began, or a line was last written.
std::atomic<std::chrono::steady_clock::time_point> g_progress{};

std::string& log_name() {
    static auto* name = new std::string;
    return *name;
}

spdlog::logger& logger() {
    static spdlog::logger instance = [] {
        spdlog::logger l("coxswain", std::make_shared<spdlog::sinks::stderr_sink_mt>());
        l.set_level(spdlog::level::debug);
        l.flush_on(spdlog::level::warn);
        l.set_pattern("%Y-%m-%dT%H:%M:%S.%f %L %v");
        return l;
    }();
    return instance;
}

spdlog::level::level_enum to_spdlog(LogLevel level) {
    switch (level) {
        case LogLevel::kDebug:
            return spdlog::level::debug;
        case LogLevel::kInfo:
            return spdlog::level::info;
        case LogLevel::kWarn:
            return spdlog::level::warn;
        case LogLevel::kError:
            return spdlog::level::err;
        case LogLevel::kOff:
            return spdlog::level::off;
    }
    return spdlog::level::info;
}

// The length of the UTF-8 character that `text` starts with; 0 if it is malformed.
std::size_t utf8_length(std::string_view text) {
    const auto byte = [&](std::size_t i) { return static_cast<unsigned char>(text[i]); };
    const unsigned lead = byte(0);
    if (lead < 0x80) return 1;
    const std::size_t length = lead < 0xE0 ? 2 : lead < 0xF0 ? 3 : 4;
    if (lead < 0xC2 || lead > 0xF4 || text.size() < length) return 0;
    // These exclude overlong forms, surrogates and what lies beyond U+10FFFF.
    const unsigned low = lead == 0xE0 ? 0xA0 : lead == 0xF0 ? 0x90 : 0x80;
    const unsigned high = lead == 0xED ? 0x9F : lead == 0xF4 ? 0x8F : 0xBF;
    if (byte(1) < low || byte(1) > high) return 0;
    for (std::size_t i = 2; i < length; ++i)
        if ((byte(i) & 0xC0) != 0x80) return 0;
    return length;
}

// `character` is one valid character, or one byte of a malformed one.
void append_escaped(std::string_view character, LogFormat format, std::string* out) {
    const auto last = static_cast<unsigned char>(character.back());
    const bool is_json = format == LogFormat::kJson;
    const bool is_malformed = character.size() == 1 && last >= 0x80;
    const bool is_control =
        character.size() == 1 ? last < 0x20 || last == 0x7F : character[0] == '\xC2' && last < 0xA0;
    if (last == '\n')
        *out += "\\n";
    else if (is_json && (last == '"' || last == '\\'))
        out->append("\\").append(character);
    else if (is_json && (is_malformed || is_control))
        *out += fmt::format("\\u{:04x}", is_malformed ? 0xFFFDU : last);
    else if (is_malformed || (is_control && last != '\t'))
        *out += fmt::format("\\x{:02x}", last);
    else
        *out += character;
}

// One message is one line of bounded length, whatever a client put into it.
std::string one_line(std::string_view text, LogFormat format) {
    constexpr std::size_t kMaxBytes = 3500;
    std::string out;
    while (!text.empty()) {
        if (out.size() >= kMaxBytes) return fmt::format("{}... ({} more bytes)", out, text.size());
        const std::size_t length = std::max<std::size_t>(1, utf8_length(text));
        append_escaped(text.substr(0, length), format, &out);
        text.remove_prefix(length);
    }
    return out;
}

std::string json_line(spdlog::level::level_enum level, std::string_view component,
                      std::string_view message) {
    const std::chrono::duration<double, std::milli> now =
        std::chrono::system_clock::now().time_since_epoch();
    const char* const verbosity = level >= spdlog::level::err     ? ""
                                  : level == spdlog::level::debug ? R"(,"v":4)"
                                                                  : R"(,"v":0)";
    return fmt::format(
        R"({{"ts":{:.3f},"logger":"{}","msg":"{}"{},"level":"{}","member":"{}"}})", now.count(),
        one_line(component, LogFormat::kJson), one_line(message, LogFormat::kJson), verbosity,
        spdlog::level::to_string_view(level), one_line(log_name(), LogFormat::kJson));
}

void write_line(spdlog::level::level_enum level, std::string_view component,
                std::string_view message) {
    const std::string line =
        g_format == LogFormat::kJson
            ? json_line(level, component, message)
            : fmt::format("{}: {}", component, one_line(message, LogFormat::kText));
    if (g_writers == 0) g_progress = std::chrono::steady_clock::now();
    ++g_writers;
    logger().log(level, "{}", line);
    g_progress = std::chrono::steady_clock::now();
    --g_writers;
}

void set_pattern() {
    logger().set_pattern(g_format == LogFormat::kJson
                             ? "%v"
                             : fmt::format("%Y-%m-%dT%H:%M:%S.%f %L {}{}%v", log_name(),
                                           log_name().empty() ? "" : " "));
}

}  // namespace

void set_log_level(LogLevel level) {
    g_level.store(level, std::memory_order_relaxed);
}
LogLevel log_level() {
    return g_level.load(std::memory_order_relaxed);
}
bool log_enabled(LogLevel level) {
    return level >= log_level() && level != LogLevel::kOff;
}

bool parse_log_level(std::string_view text, LogLevel* out) {
    constexpr std::pair<std::string_view, LogLevel> kNames[] = {{"debug", LogLevel::kDebug},
                                                                {"info", LogLevel::kInfo},
                                                                {"warn", LogLevel::kWarn},
                                                                {"error", LogLevel::kError},
                                                                {"off", LogLevel::kOff}};
    for (const auto& [name, level] : kNames) {
        if (name == text) return *out = level, true;
    }
    return false;
}

void set_log_name(std::string_view name) {
    log_name() = name;
    set_pattern();
}

void set_log_format(LogFormat format) {
    g_format = format;
    set_pattern();
}

std::chrono::nanoseconds log_stall_time() {
    if (g_writers == 0) return {};
    return std::chrono::steady_clock::now() - g_progress.load();
}

void log_write(LogLevel level, std::string_view component, fmt::string_view format,
               fmt::format_args args) {
    write_line(to_spdlog(level), component, fmt::vformat(format, args));
}

void check_failed(const char* file, int line, const char* condition, std::string_view message) {
    write_line(
        spdlog::level::critical, fmt::format("{}:{}", file, line),
        fmt::format("CHECK({}) failed{}{}", condition, message.empty() ? "" : ": ", message));
    logger().flush();
    std::abort();
}

}  // namespace base
