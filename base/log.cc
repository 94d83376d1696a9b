#include "base/log.h"

#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <string>

#include "base/check.h"
#include "base/log_format.h"
#include "base/utf8.h"

namespace base {
namespace {

std::atomic<LogLevel> g_level{LogLevel::kInfo};
std::atomic<LogFormat> g_format{LogFormat::kText};
std::string_view g_name;
std::atomic<int> g_writers{0};
// When the first of the current writers began, or a line was last written.
std::atomic<std::chrono::steady_clock::time_point> g_progress{};

// By systemd.exec(5).
bool is_journal(int fd) {
    const char* stream = std::getenv("JOURNAL_STREAM");
    struct stat info {};
    return stream != nullptr && ::fstat(fd, &info) == 0 &&
           fmt::format("{}:{}", info.st_dev, info.st_ino) == stream;
}
const bool kLogsToJournal = is_journal(STDERR_FILENO);

// The syslog priority, which the journal removes from the line.
struct JournalPriority final : spdlog::custom_flag_formatter {
    void format(const spdlog::details::log_msg& message, const std::tm& /*time*/,
                spdlog::memory_buf_t& out) override {
        if (kLogsToJournal) fmt::format_to(fmt::appender(out), "<{}>", "7764322"[message.level]);
    }
    std::unique_ptr<custom_flag_formatter> clone() const override {
        return std::make_unique<JournalPriority>();
    }
};

std::unique_ptr<spdlog::formatter> line_formatter() {
    auto out = std::make_unique<spdlog::pattern_formatter>();
    out->add_flag<JournalPriority>('*').set_pattern(
        g_format == LogFormat::kJson
            ? "%*%v"
            : fmt::format("%*%Y-%m-%dT%H:%M:%S.%f %L {}{}%v", g_name, g_name.empty() ? "" : " "));
    return out;
}

spdlog::logger& logger() {
    static spdlog::logger instance = [] {
        spdlog::logger l("coxswain", std::make_shared<spdlog::sinks::stderr_sink_mt>());
        l.set_level(spdlog::level::debug);
        l.flush_on(spdlog::level::warn);
        l.set_formatter(line_formatter());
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

// Large enough that a line needs no allocation.
using Line = fmt::basic_memory_buffer<char, 8192>;

// `character` is one valid character, or one byte of a malformed one.
void append_escaped(std::string_view character, LogFormat format, Line* out) {
    const auto last = static_cast<unsigned char>(character.back());
    const bool is_json = format == LogFormat::kJson;
    const bool is_malformed = character.size() == 1 && last >= 0x80;
    const bool is_control =
        character.size() == 1 ? last < 0x20 || last == 0x7F : character[0] == '\xC2' && last < 0xA0;
    const fmt::appender end(*out);
    if (last == '\n')
        fmt::format_to(end, "\\n");
    else if (is_json && (last == '"' || last == '\\'))
        fmt::format_to(end, "\\{}", character);
    else if (is_json && (is_malformed || is_control))
        fmt::format_to(end, "\\u{:04x}", is_malformed ? 0xFFFDU : last);
    else if (is_malformed || (is_control && last != '\t'))
        fmt::format_to(end, "\\x{:02x}", last);
    else
        out->append(character);
}

// One message is one line of bounded length, whatever a client put into it.
void append_text(std::string_view text, LogFormat format, Line* out) {
    constexpr std::size_t kMaxBytes = 3500;
    for (const std::size_t end = out->size() + kMaxBytes; !text.empty() && out->size() < end;) {
        const std::size_t length = std::max<std::size_t>(1, utf8_length(text));
        append_escaped(text.substr(0, length), format, out);
        text.remove_prefix(length);
    }
    if (!text.empty()) fmt::format_to(fmt::appender(*out), "... ({} more bytes)", text.size());
}

// All of a JSON line, or what follows the time, the level and the name in a text line.
void append_message(spdlog::level::level_enum level, std::string_view component,
                    std::string_view message, Line* out) {
    const fmt::appender end(*out);
    if (g_format == LogFormat::kText) {
        fmt::format_to(end, "{}: ", component);
        return append_text(message, LogFormat::kText, out);
    }
    const std::chrono::duration<double, std::milli> now =
        std::chrono::system_clock::now().time_since_epoch();
    const char* const verbosity = level >= spdlog::level::err     ? ""
                                  : level == spdlog::level::debug ? R"(,"v":4)"
                                                                  : R"(,"v":0)";
    fmt::format_to(end, R"({{"ts":{:.3f},"logger":")", now.count());
    append_text(component, LogFormat::kJson, out);
    fmt::format_to(end, R"(","msg":")");
    append_text(message, LogFormat::kJson, out);
    fmt::format_to(end, R"("{},"level":"{}","member":")", verbosity,
                   spdlog::level::to_string_view(level));
    append_text(g_name, LogFormat::kJson, out);
    fmt::format_to(end, R"("}})");
}

void write_line(spdlog::level::level_enum level, std::string_view component,
                std::string_view message) {
    Line line;
    append_message(level, component, message, &line);
    if (g_writers == 0) g_progress = std::chrono::steady_clock::now();
    ++g_writers;
    logger().log(level, "{}", std::string_view(line.data(), line.size()));
    g_progress = std::chrono::steady_clock::now();
    --g_writers;
}

void set_pattern() {
    logger().set_formatter(line_formatter());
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
    // Never destroyed, because other threads may log during exit.
    static auto* kept = new std::string;
    g_name = kept->assign(name);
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

void log_in_signal_handler(std::string_view component, std::string_view message) {
    Line line;
    if (kLogsToJournal) line.append(std::string_view("<2>"));
    if (g_format == LogFormat::kText) {
        // The local time needs a lock.
        const auto now = std::chrono::system_clock::now();
        const auto midnight = std::chrono::floor<std::chrono::days>(now);
        const std::chrono::year_month_day date(midnight);
        const std::chrono::hh_mm_ss time(
            std::chrono::floor<std::chrono::microseconds>(now - midnight));
        fmt::format_to(fmt::appender(line), "{}-{:02}-{:02}T{:02}:{:02}:{:02}.{:06}Z C {}{}",
                       static_cast<int>(date.year()), static_cast<unsigned>(date.month()),
                       static_cast<unsigned>(date.day()), time.hours().count(),
                       time.minutes().count(), time.seconds().count(), time.subseconds().count(),
                       g_name, g_name.empty() ? "" : " ");
    }
    append_message(spdlog::level::critical, component, message, &line);
    line.push_back('\n');
    [[maybe_unused]] const auto written = ::write(STDERR_FILENO, line.data(), line.size());
}

void check_failed(const char* file, int line, const char* condition, std::string_view message) {
    write_line(
        spdlog::level::critical, fmt::format("{}:{}", file, line),
        fmt::format("CHECK({}) failed{}{}", condition, message.empty() ? "" : ": ", message));
    logger().flush();
    std::abort();
}

}  // namespace base
