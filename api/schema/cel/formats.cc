#include "api/schema/cel/formats.h"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <string>
#include <vector>

#include "api/codec/reader.h"
#include "api/codec/scalars.h"
#include "api/ip.h"
#include "api/names.h"
#include "api/ungated.h"
#include "base/ascii.h"
#include "base/check.h"
#include "base/duration.h"
#include "api/schema/cel/regex.h"
#include "api/url.h"
#include "base/split.h"

namespace api {
namespace {

Regex regex(std::string_view pattern) {
    auto out = Regex::compile(pattern);
    CHECK(out.has_value(), "{}", pattern);
    return std::move(*out);
}

bool all_digits(std::string_view s) {
    return !s.empty() && std::all_of(s.begin(), s.end(), base::is_digit);
}

bool is_uri(std::string_view s) {
    return Url::parse_request(s).has_value();
}

// RFC 5322, as Go's net/mail: an address, or a name with an address in angle brackets, alone or as
// the only member of a group.
bool is_email(std::string_view s) {
    static const Regex kMailbox = [] {
        const std::string letter = R"re([^\x00-\x20\x7f<>@,;:"()\[\]\\.])re";
        const std::string atoms = letter + R"re(+(?:\.)re" + letter + "+)*";
        const std::string quoted = R"re((?:[^\x00-\x08\x0a-\x1f\x7f"\\]|\\[^\x00-\x08\x0a-\x1f\x7f]))re";
        const std::string comment = R"re(\((?:[^()\\]|\\.)*\))re";
        const std::string address = "[ \t]*(?:\"" + quoted + "+\"|" + atoms + ")@[ \t]*(?:" + atoms +
                                    R"re(|\[[0-9a-fA-F:.]+\]))re";
        const std::string name = "(?:[ \t.]|" + letter + "|\"" + quoted + "*\"|" + comment + ")*";
        const std::string mailbox =
            "(?:" + address + "|" + name + "<" + address + ">)(?:[ \t]|" + comment + ")*";
        return regex("^(?:" + mailbox + "|" + name + ":" + mailbox + ";[ \t]*)$");
    }();
    return kMailbox.matches(s);
}

bool is_hostname(std::string_view s) {
    // Labels of letters (of any script), digits, symbols and inner dashes; a last label of letters
    // where there are several.
    static const Regex kLabels = regex(
        R"(^[\pL\pS0-9](-?[\pL\pS0-9]{0,62})?$|^([\pL\pS0-9]([\pL\pS0-9-]{0,61}[\pL\pS0-9])?\.)+\pL{2,63}$)");
    if (s.size() > 255 || !kLabels.matches(s)) return false;
    return std::ranges::all_of(base::split(s, '.'), [](auto label) { return label.size() <= 63; });
}

// With leading zeros, as Go's parser of old took them. Also "::ffff:192.0.2.1".
bool is_ipv4(std::string_view s) {
    return s.find('.') != s.npos && read_ip(s).has_value();
}

bool is_ipv6(std::string_view s) {
    const auto ip = read_ip(s);
    return s.find(':') != s.npos && ip && !ip->has_zeros;
}

bool is_cidr(std::string_view s) {
    const auto slash = s.find('/');
    if (slash == std::string_view::npos) return false;
    const auto address = s.substr(0, slash), bits = s.substr(slash + 1);
    int length = 0;
    if (!all_digits(bits) || bits.size() > 3) return false;
    std::from_chars(bits.data(), bits.data() + bits.size(), length);
    return read_ip(address) && length <= (address.find(':') == s.npos ? 32 : 128);
}

// 6, 8 or 20 bytes in hexadecimal: pairs behind ':' or '-', or groups of four behind '.', or
// nothing between them.
bool is_mac(std::string_view s) {
    static const Regex kPairs = regex(
        "^[0-9a-fA-F]{2}((:[0-9a-fA-F]{2}){5}|(:[0-9a-fA-F]{2}){7}|(:[0-9a-fA-F]{2}){19}|"
        "(-[0-9a-fA-F]{2}){5}|(-[0-9a-fA-F]{2}){7}|(-[0-9a-fA-F]{2}){19})$");
    static const Regex kFours = regex(
        R"(^[0-9a-fA-F]{4}((\.[0-9a-fA-F]{4}){2}|(\.[0-9a-fA-F]{4}){3}|(\.[0-9a-fA-F]{4}){9})$)");
    static const Regex kPlain = regex("^([[:xdigit:]]{12}|[[:xdigit:]]{16}|[[:xdigit:]]{40})$");
    return kPairs.matches(s) || kFours.matches(s) || kPlain.matches(s);
}

// `version` is 0 for any.
bool is_uuid(std::string_view s, char version) {
    std::string digits;
    for (std::size_t i = 0; i < s.size(); ++i) {
        if (s[i] == '-') {
            const std::size_t n = digits.size();
            if ((n != 8 && n != 12 && n != 16 && n != 20) || s[i - 1] == '-') return false;
        } else if (std::isxdigit(static_cast<unsigned char>(s[i])) != 0) {
            digits.push_back(base::to_lower(s[i]));
        } else {
            return false;
        }
    }
    if (digits.size() != 32 || (!s.empty() && s.back() == '-')) return false;
    if (version == 0) return true;
    const bool variant =
        version == '3' || std::string_view("89ab").find(digits[16]) != std::string_view::npos;
    return digits[12] == version && variant;
}

std::string without(std::string_view s, bool (*unwanted)(char)) {
    std::string out(s);
    std::erase_if(out, unwanted);
    return out;
}

bool is_blank_or_dash(char c) {
    return c == '-' || c == ' ' || (c >= '\t' && c <= '\r');
}

bool is_isbn10(std::string_view text) {
    const std::string s = without(text, is_blank_or_dash);
    if (s.size() != 10 || !all_digits(std::string_view(s).substr(0, 9))) return false;
    if (!base::is_digit(s[9]) && s[9] != 'X') return false;
    int sum = 0;
    for (int i = 0; i < 9; ++i)
        sum += (i + 1) * (s[static_cast<std::size_t>(i)] - '0');
    sum += 10 * (s[9] == 'X' ? 10 : s[9] - '0');
    return sum % 11 == 0;
}

bool is_isbn13(std::string_view text) {
    const std::string s = without(text, is_blank_or_dash);
    if (s.size() != 13 || !all_digits(s)) return false;
    int sum = 0;
    for (std::size_t i = 0; i < 13; ++i)
        sum += (i % 2 == 0 ? 1 : 3) * (s[i] - '0');
    return sum % 10 == 0;
}

// The issuers' prefixes and lengths, and Luhn's sum.
bool is_credit_card(std::string_view text) {
    static const Regex kIssuers = regex(
        "^(4[0-9]{12}([0-9]{3})?|5[1-5][0-9]{14}|6(011|5[0-9]{2})[0-9]{12}|3[47][0-9]{13}|"
        "3(0[0-5]|[68][0-9])[0-9]{11}|(2131|1800|35[0-9]{3})[0-9]{11})$");
    const std::string s = without(text, [](char c) { return !base::is_digit(c); });
    if (!kIssuers.matches(s)) return false;
    int sum = 0;
    for (std::size_t i = 0; i < s.size(); ++i) {
        const int digit = s[s.size() - 1 - i] - '0';
        sum += i % 2 == 0 ? digit : digit < 5 ? 2 * digit : 2 * digit - 9;
    }
    return sum % 10 == 0;
}

bool is_ssn(std::string_view s) {
    static const Regex kParts = regex("^[0-9]{3}[- ]?[0-9]{2}[- ]?[0-9]{4}$");
    return s.size() == 11 && kParts.matches(s);
}

bool is_hex_color(std::string_view s) {
    if (!s.empty() && s.front() == '#') s.remove_prefix(1);
    return (s.size() == 3 || s.size() == 6) && std::all_of(s.begin(), s.end(), [](char c) {
               return std::isxdigit(static_cast<unsigned char>(c)) != 0;
           });
}

bool is_rgb_color(std::string_view s) {
    static const Regex kColor = regex(
        R"(^rgb\(\s*([0-9]|[1-9][0-9]|1[0-9]{2}|2[0-4][0-9]|25[0-5])\s*(,\s*([0-9]|[1-9][0-9]|1[0-9]{2}|2[0-4][0-9]|25[0-5])\s*){2}\)$)");
    return kColor.matches(s);
}

bool is_base64(std::string_view s) {
    if (s.empty() || s.size() % 4 != 0) return false;
    for (int i = 0; i < 2 && s.back() == '='; ++i)
        s.remove_suffix(1);
    return std::all_of(s.begin(), s.end(), [](char c) {
        return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '+' || c == '/';
    });
}

bool is_date(std::string_view s) {
    return s.size() == 10 && codec::parse_rfc3339(std::string(s) + "T00:00:00Z", false).has_value();
}

bool is_date_time(std::string_view s) {
    static const Regex kTime =
        regex("^([01][0-9]|2[0-3]):[0-5][0-9]:[0-5][0-9](.[0-9]+)?([zZ]|[+-][0-9]{2}:[0-9]{2})$");
    // Upstream ignores what follows a second 'T'.
    return s.size() > 11 && (s[10] == 'T' || s[10] == 't') && is_date(s.substr(0, 10)) &&
           kTime.matches(s.substr(11, s.find_first_of("tT", 11) - 11));
}

// Go's, or numbers with units in words: "3 days", "2 hours 5 min".
bool is_duration(std::string_view s) {
    static const Regex kWords = regex(
        R"((?i)\d+\s*(ns|nano\pL*|us|µs|micro\pL*|ms|milli\pL*|s|sec\pL*|m|min\pL*|h|hr|hour\pL*|d|day\pL*|w|wk|week\pL*)([^\pL]|$))");
    return base::parse_go_duration(s).has_value() || kWords.matches(s);
}

bool is_short_name(std::string_view s) {
    return bad_dns1123_label(s).empty();
}
bool is_long_name(std::string_view s) {
    return bad_dns1123_subdomain(s).empty();
}
bool is_object_id(std::string_view s) {
    return s.size() == 24 && std::all_of(s.begin(), s.end(), [](char c) {
               return std::isxdigit(static_cast<unsigned char>(c)) != 0;
           });
}

struct Format {
    std::string_view name;  // without dashes: "date-time" and "datetime" are the same
    bool (*matches)(std::string_view);
};
constexpr Format kFormats[] = {
    {"bsonobjectid", is_object_id},
    {"uri", is_uri},
    {"email", is_email},
    {"hostname", is_hostname},
    {"ipv4", is_ipv4},
    {"ipv6", is_ipv6},
    {"cidr", is_cidr},
    {"mac", is_mac},
    {"uuid", [](std::string_view s) { return is_uuid(s, 0); }},
    {"uuid3", [](std::string_view s) { return is_uuid(s, '3'); }},
    {"uuid4", [](std::string_view s) { return is_uuid(s, '4'); }},
    {"uuid5", [](std::string_view s) { return is_uuid(s, '5'); }},
    {"isbn", [](std::string_view s) { return is_isbn10(s) || is_isbn13(s); }},
    {"isbn10", is_isbn10},
    {"isbn13", is_isbn13},
    {"creditcard", is_credit_card},
    {"ssn", is_ssn},
    {"hexcolor", is_hex_color},
    {"rgbcolor", is_rgb_color},
    {"byte", is_base64},
    {"password", [](std::string_view) { return true; }},
    {"date", is_date},
    {"duration", is_duration},
    {"datetime", is_date_time},
    {"k8sshortname", is_short_name},
    {"k8slongname", is_long_name},
};

const Format* format_named(std::string_view name) {
    const std::string plain = without(name, [](char c) { return c == '-'; });
    for (const auto& f : kFormats)
        if (f.name == plain) return &f;
    return nullptr;
}

}  // namespace

bool is_checked_format(std::string_view type, std::string_view format) {
    if (format.empty()) return false;
    if (format.starts_with("k8s") && !has_change("CRDNameFormats")) return false;
    if (type.empty() || type == "string") return format_named(format) != nullptr;
    if (type == "integer") return format == "int32" || format == "int64";
    if (type == "number") return format == "float" || format == "double";
    return false;
}

bool has_format(std::string_view format, std::string_view text) {
    const Format* found = format_named(format);
    return found == nullptr || found->matches(text);
}

}  // namespace api
