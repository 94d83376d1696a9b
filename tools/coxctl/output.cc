#include "tools/coxctl/output.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <boost/json.hpp>

#include "api/codec/reader.h"
#include "api/codec/yaml.h"
#include "base/bytes.h"
#include "base/check.h"
#include "base/file.h"
#include "base/utf8.h"
#include "hosts/system/aliases.h"

namespace tools {

namespace {

bool g_is_terminal = false;
// Of the StructuredOutput, if there is one.
std::FILE* g_documents = nullptr;
bool g_is_yaml = false;
bool g_has_document = false;

// Calls `visit` with each UTF-8 character, and with each byte that is not part of one.
template <class Visit>
void for_each_character(std::string_view text, const Visit& visit) {
    while (!text.empty()) {
        const std::size_t size = std::max<std::size_t>(1, base::utf8_length(text));
        visit(text.substr(0, size));
        text.remove_prefix(size);
    }
}

// False for C0, DEL, C1 and a stray byte.
bool is_printable(std::string_view character) {
    const auto last = static_cast<unsigned char>(character.back());
    if (character.size() == 1) return last >= ' ' && last <= '~';
    return character.front() != '\xc2' || last >= 0xa0;
}

std::string with_escapes(std::string_view text, std::string_view kept) {
    std::string out;
    for_each_character(text, [&](std::string_view c) {
        if (is_printable(c) || kept.find(c.front()) != kept.npos)
            out += c;
        else
            for (const char byte : c)
                out += fmt::format("\\x{:02x}", static_cast<unsigned char>(byte));
    });
    return out;
}

template <int Descriptor>
ssize_t write_escaped(void* /*cookie*/, const char* data, std::size_t size) {
    const std::string_view text(data, size);
    const bool is_progress = Descriptor == STDERR_FILENO && text.starts_with('\r');
    const std::string safe = with_escapes(text, is_progress ? "\r\n\t" : "\n\t");
    return base::write_all(Descriptor, safe, "the terminal") ? ssize_t(size) : 0;
}

template <int Descriptor>
void protect(std::FILE** stream) {
    if (::isatty(Descriptor) != 1) return;
    *stream = ::fopencookie(nullptr, "w", {.write = write_escaped<Descriptor>});
    CHECK(*stream != nullptr);
    // A buffer could end within a character.
    (void)std::setvbuf(*stream, nullptr, _IONBF, 0);
}

bool is_bytes(const json::value& value) {
    return value.is_string() && !is_utf8(value.get_string());
}

json::value in_base64(const json::value& value) {
    if (value.is_string()) return json::string(base::base64_encode(value.get_string()));
    if (!value.is_array()) return value;
    json::array out;
    for (const json::value& item : value.get_array())
        out.push_back(in_base64(item));
    return out;
}

// `text` is valid UTF-8. JSON and YAML may have DEL and C1 unescaped, and both understand \u.
void print_document(const std::string& text) {
    std::string safe;
    if (g_is_terminal)
        for_each_character(text, [&](std::string_view c) {
            if (is_printable(c) || c == "\n" || c == "\t")
                safe += c;
            else
                safe += fmt::format("\\u{:04x}", static_cast<unsigned char>(c.back()));
        });
    std::FILE* stream = g_documents != nullptr ? g_documents : stdout;
    fmt::print(stream, "{}", g_is_terminal ? safe : text);
    (void)std::fflush(stream);
    g_has_document = true;
}

void print_held_text(const std::string& text, bool has_succeeded) {
    boost::system::error_code error;
    const json::value parsed =
        json::parse(text, error, {}, {.max_depth = 512, .allow_invalid_utf8 = true});
    if (g_has_document)
        fmt::print(stderr, "{}", text);
    else if (!error && parsed.is_object() && !g_is_yaml && is_utf8(text))
        print_document(text);  // with its own format of numbers
    else if (!error && parsed.is_object())
        print_json(parsed);
    else if (!text.empty() || has_succeeded)
        print_json(json::object{{"output", text}});
}

}  // namespace

void protect_terminals() {
    g_is_terminal = ::isatty(STDOUT_FILENO) == 1;
    protect<STDOUT_FILENO>(&stdout);
    protect<STDERR_FILENO>(&stderr);
}

bool prints_to_terminal() {
    return g_is_terminal;
}

std::string one_line(std::string_view name) {
    return g_is_terminal ? with_escapes(name, "") : std::string(name);
}

bool is_utf8(std::string_view text) {
    for (std::size_t size = 0; (size = base::utf8_length(text)) > 0;)
        text.remove_prefix(size);
    return text.empty();
}

std::string go_quoted(std::string_view bytes) {
    constexpr std::string_view kSpecial = "\a\b\f\n\r\t\v\"\\", kLetters = "abfnrtv\"\\";
    std::string out = "\"";
    for_each_character(bytes, [&](std::string_view c) {
        const auto last = static_cast<unsigned char>(c.back());
        if (const std::size_t at = kSpecial.find(c.front()); at != kSpecial.npos)
            out += {'\\', kLetters[at]};
        else if (is_printable(c))
            out += c;
        else
            out += fmt::format("\\{}{:02x}", c.size() == 1 ? "x" : "u00", last);
    });
    return out + '"';
}

json::value with_encoded_bytes(json::value value) {
    if (value.is_array())
        for (json::value& item : value.get_array())
            item = with_encoded_bytes(std::move(item));
    if (!value.is_object()) return value;
    json::object out;
    for (auto& field : value.get_object()) {
        const std::string name =
            is_utf8(field.key()) ? std::string(field.key()) : with_escapes(field.key(), "");
        json::value& content = field.value();
        if (is_bytes(content) ||
            (content.is_array() && std::ranges::any_of(content.get_array(), is_bytes)))
            out[name + "_base64"] = in_base64(content);
        else
            out[name] = with_encoded_bytes(std::move(content));
    }
    return out;
}

void print_json(const json::value& value) {
    if (g_is_yaml) return print_yaml(value, "");
    print_document(json::serialize(with_encoded_bytes(value)) + "\n");
}

void print_yaml(const json::value& value, std::string_view comment) {
    std::string text = g_has_document ? "---\n" : "";
    // YAML has further line breaks, and characters that it forbids, outside of ASCII.
    if (!comment.empty()) text += "# " + printable_ascii(comment) + "\n";
    print_document(text + api::to_yaml(with_encoded_bytes(value)));
}

StructuredOutput::StructuredOutput(bool is_yaml) {
    CHECK(g_documents == nullptr);
    (void)std::fflush(stdout);
    g_is_yaml = is_yaml;
    g_documents = ::fdopen(::fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1), "w");
    if (g_documents == nullptr) return;  // standard output is closed
    ::dup2(STDERR_FILENO, STDOUT_FILENO);
    stdout = ::open_memstream(&text_, &text_size_);
    CHECK(stdout != nullptr);
}

StructuredOutput::~StructuredOutput() {
    if (g_documents == nullptr) return;
    (void)std::fclose(std::exchange(stdout, original_));
    const std::string text(text_, text_size_);
    std::free(text_);
    print_held_text(text, has_succeeded_);
    ::dup2(::fileno(g_documents), STDOUT_FILENO);
    (void)std::fclose(std::exchange(g_documents, nullptr));
}

}  // namespace tools
