#include "simulate/hollow/stages/functions.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <boost/algorithm/string.hpp>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <cmath>
#include <map>

#include "api/codec/json.h"
#include "api/codec/json_equal.h"
#include "api/codec/raw_json.h"
#include "api/codec/yaml.h"
#include "api/release.h"
#include "api/scheme.h"
#include "base/ascii.h"

namespace tools::stages {
namespace {

namespace json = boost::json;
using Answer = base::Result<json::value>;
constexpr std::size_t kMany = 64;
// Of lists and texts that a function makes.
constexpr std::int64_t kMostElements = 100'000;

std::string text(const json::value& value) {
    return value.is_null() ? "" : to_text(value);
}
json::value value(const std::string& text) {
    return json::string(text);
}

double number(const json::value& v) {
    if (v.is_number()) return v.to_number<double>();
    if (const auto* b = v.if_bool()) return *b ? 1 : 0;
    const auto* s = v.if_string();
    return s == nullptr ? 0 : std::strtod(s->c_str(), nullptr);
}
std::int64_t whole(const json::value& v) {
    if (const auto* n = v.if_int64()) return *n;
    return static_cast<std::int64_t>(std::clamp(number(v), -9.2e18, 9.2e18));
}

// -1, 0, 1: numbers by value, all else by its text.
int compare_values(const json::value& a, const json::value& b) {
    if (a.is_number() && b.is_number()) {
        const double x = number(a);
        const double y = number(b);
        return x < y ? -1 : x > y ? 1 : 0;
    }
    const int order = text(a).compare(text(b));
    return order < 0 ? -1 : order > 0 ? 1 : 0;
}
bool equal(const json::value& a, const json::value& b) {
    if (a.is_number() && b.is_number()) return compare_values(a, b) == 0;
    return api::json_equal(a, b);
}

// Below 0: the blanks stand behind it.
std::string padded(const std::string& text, int width) {
    const std::string blanks(
        static_cast<std::size_t>(std::max(0, std::abs(width) - static_cast<int>(text.size()))),
        ' ');
    return width < 0 ? text + blanks : blanks + text;
}

// Marks of Go's fmt: %s %v %q %d %f %x %%, with a width and a precision.
Answer format(const Arguments& a, const Surroundings&) {
    const std::string pattern = text(a[0]);
    std::string out;
    std::size_t next = 1;
    for (std::size_t i = 0; i < pattern.size(); ++i) {
        if (pattern[i] != '%' || i + 1 == pattern.size()) {
            out += pattern[i];
            continue;
        }
        const std::size_t end = pattern.find_first_not_of("-+0123456789.", i + 1);
        if (end == pattern.npos) return base::invalid_argument("invalid format string " + pattern);
        const std::string flags = pattern.substr(i + 1, end - i - 1);
        i = end;
        if (pattern[end] == '%') {
            out += '%';
            continue;
        }
        const json::value given = next < a.size() ? a[next++] : json::value();
        char part[512];
        const std::string as = "%" + flags;
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"  // `flags` has only signs, digits and dots
        switch (pattern[end]) {
            case 'd':
            case 'x':
                std::snprintf(part, sizeof part, (as + "ll" + pattern[end]).c_str(),
                              static_cast<long long>(whole(given)));
                out += part;
                break;
            case 'f':
                std::snprintf(part, sizeof part, (as + "f").c_str(), number(given));
#pragma GCC diagnostic pop
                out += part;
                break;
            case 'q':
                out += api::json_text(value(text(given)));
                break;
            case 's':
            case 'v':
                out += padded(to_text(given), std::atoi(flags.c_str()));
                break;
            default:
                return base::invalid_argument("invalid format string " + pattern);
        }
    }
    return value(out);
}

// Of maps and lists, one step after the other.
Answer index(const Arguments& a, const Surroundings&) {
    const json::value* at = &a[0];
    for (std::size_t i = 1; i < a.size(); ++i) {
        const json::value* found = nullptr;
        if (const auto* map = at->if_object())
            found = map->if_contains(text(a[i]));
        else if (const auto* list = at->if_array(); list != nullptr && whole(a[i]) >= 0)
            found = list->if_contains(static_cast<std::size_t>(whole(a[i])));
        if (found == nullptr) return json::value();
        at = found;
    }
    return *at;
}

Answer length(const Arguments& a, const Surroundings&) {
    std::size_t out = 0;
    if (const auto* map = a[0].if_object()) out = map->size();
    if (const auto* list = a[0].if_array()) out = list->size();
    if (const auto* string = a[0].if_string()) out = string->size();
    return static_cast<std::int64_t>(out);
}

Answer yaml(const Arguments& a, const Surroundings&) {
    std::string out = api::to_yaml(a[0]);
    const std::int64_t indent = a.size() > 1 ? std::clamp<std::int64_t>(whole(a[1]), 0, 100) : 0;
    if (indent == 0) return value(out);
    std::string moved;
    for (const char c : "\n" + out) {
        moved += c;
        if (c == '\n') moved.append(static_cast<std::size_t>(indent) * 2, ' ');
    }
    return value(moved);
}

// As KWOK's: a text in quotes, whatever it was.
Answer quote(const Arguments& a, const Surroundings&) {
    const std::string plain = api::json_text(a[0]);
    return value(a[0].is_string() ? plain : api::json_text(value(plain)));
}

Answer node_conditions(const Arguments&, const Surroundings&) {
    const auto condition = [](const char* type, const char* status, const char* reason,
                              const char* message) {
        return json::object{
            {"type", type}, {"status", status}, {"reason", reason}, {"message", message}};
    };
    return json::array{
        condition("Ready", "True", "KubeletReady", "kubelet is posting ready status"),
        condition("MemoryPressure", "False", "KubeletHasSufficientMemory",
                  "kubelet has sufficient memory available"),
        condition("DiskPressure", "False", "KubeletHasNoDiskPressure",
                  "kubelet has no disk pressure"),
        condition("PIDPressure", "False", "KubeletHasSufficientPID",
                  "kubelet has sufficient PID available"),
        condition("NetworkUnavailable", "False", "RouteCreated",
                  "RouteController created a route")};
}

Answer dict(const Arguments& a, const Surroundings&) {
    json::object out;
    for (std::size_t i = 0; i < a.size(); i += 2)
        out.insert_or_assign(text(a[i]), i + 1 < a.size() ? a[i + 1] : json::value(""));
    return out;
}

Answer until(const Arguments& a, const Surroundings&) {
    const std::int64_t count = whole(a[0]);
    if (count > kMostElements) return base::invalid_argument("the list is too long");
    json::array out;
    for (std::int64_t i = 0; i < count; ++i)
        out.push_back(i);
    return out;
}

// As Go's strings.Split: without a separator, into characters.
std::vector<std::string> parts_of(const std::string& all, const std::string& by) {
    std::vector<std::string> out;
    if (!by.empty()) return boost::algorithm::iter_split(out, all, boost::first_finder(by));
    for (const char c : all) {
        if (out.empty() || (c & 0xC0) != 0x80) out.emplace_back();
        out.back() += c;
    }
    return out;
}

Answer replace(const Arguments& a, const Surroundings&) {
    const std::string from = text(a[0]);
    const std::string to = text(a[1]);
    const auto parts = parts_of(text(a[2]), from);
    const std::string out = fmt::to_string(fmt::join(parts, to));
    return value(from.empty() ? to + out + (parts.empty() ? "" : to) : out);
}

// Sprig leaves out nulls.
std::string joined(const json::array& list, const std::string& by, bool quotes) {
    std::vector<std::string> parts;
    for (const auto& item : list)
        if (!item.is_null())
            parts.push_back(quotes ? api::json_text(value(text(item))) : text(item));
    return fmt::to_string(fmt::join(parts, by));
}

Answer join(const Arguments& a, const Surroundings&) {
    return value(a[1].is_array() ? joined(a[1].get_array(), text(a[0]), false) : text(a[1]));
}

Answer split(const Arguments& a, const Surroundings&) {
    const auto parts = parts_of(text(a[1]), text(a[0]));
    return json::array(parts.begin(), parts.end());
}

template <class Op>
Answer fold(const Arguments& a, Op op) {
    std::int64_t out = whole(a[0]);
    for (std::size_t i = 1; i < a.size(); ++i)
        out = op(out, whole(a[i]));
    return out;
}
// Wraps as Go's integers do.
std::int64_t wrapped(std::uint64_t v) {
    return static_cast<std::int64_t>(v);
}
Answer divide(const Arguments& a, bool rest) {
    const std::int64_t by = whole(a[1]);
    if (by == 0) return base::invalid_argument("division by zero");
    if (by == -1)
        return rest ? std::int64_t{0} : wrapped(0 - static_cast<std::uint64_t>(whole(a[0])));
    return rest ? whole(a[0]) % by : whole(a[0]) / by;
}

using A = const Arguments&;
using S = const Surroundings&;

constexpr Function kFunctions[] = {
    // Go's
    {"and", 1, kMany,
     [](A a, S) -> Answer {
         for (const auto& v : a)
             if (!is_true(v)) return v;
         return a.back();
     }},
    {"or", 1, kMany,
     [](A a, S) -> Answer {
         for (const auto& v : a)
             if (is_true(v)) return v;
         return a.back();
     }},
    {"not", 1, 1, [](A a, S) -> Answer { return !is_true(a[0]); }},
    {"eq", 2, kMany,
     [](A a, S) -> Answer {
         return std::any_of(a.begin() + 1, a.end(), [&](const auto& v) { return equal(a[0], v); });
     }},
    {"ne", 2, 2, [](A a, S) -> Answer { return !equal(a[0], a[1]); }},
    {"lt", 2, 2, [](A a, S) -> Answer { return compare_values(a[0], a[1]) < 0; }},
    {"le", 2, 2, [](A a, S) -> Answer { return compare_values(a[0], a[1]) <= 0; }},
    {"gt", 2, 2, [](A a, S) -> Answer { return compare_values(a[0], a[1]) > 0; }},
    {"ge", 2, 2, [](A a, S) -> Answer { return compare_values(a[0], a[1]) >= 0; }},
    {"index", 1, kMany, index},
    {"len", 1, 1, length},
    {"printf", 1, kMany, format},
    // KWOK's
    {"Quote", 1, 1, quote},
    {"YAML", 1, 2, yaml},
    {"Now", 0, 0, [](A, S s) -> Answer { return value(s.now()); }},
    {"StartTime", 0, 0, [](A, S s) -> Answer { return value(s.start_time()); }},
    {"Version", 0, 0,
     [](A, S) -> Answer { return value(api::emulated_release().first_version()); }},
    {"NodeConditions", 0, 0, node_conditions},
    {"NodeName", 0, 0, [](A, S s) -> Answer { return value(s.node_name()); }},
    {"NodePort", 0, 0, [](A, S s) -> Answer { return s.node_port(); }},
    {"NodeIP", 0, 0, [](A, S s) -> Answer { return value(s.node_ip("")); }},
    {"NodeIPWith", 1, 1, [](A a, S s) -> Answer { return value(s.node_ip(text(a[0]))); }},
    {"NodeIPsWith", 1, 1,
     [](A a, S s) -> Answer { return json::array{value(s.node_ip(text(a[0])))}; }},
    {"PodIPWith", 5, 5,
     [](A a, S s) -> Answer { return value(s.pod_ip(text(a[0]), is_true(a[1]), text(a[2]))); }},
    {"PodIPsWith", 5, 5,
     [](A a, S s) -> Answer {
         return json::array{value(s.pod_ip(text(a[0]), is_true(a[1]), text(a[2])))};
     }},
    // Sprig's
    {"default", 1, 2, [](A a, S) -> Answer { return a.size() > 1 && is_true(a[1]) ? a[1] : a[0]; }},
    {"empty", 1, 1, [](A a, S) -> Answer { return !is_true(a[0]); }},
    {"coalesce", 1, kMany,
     [](A a, S) -> Answer {
         for (const auto& v : a)
             if (is_true(v)) return v;
         return json::value();
     }},
    {"ternary", 3, 3, [](A a, S) -> Answer { return is_true(a[2]) ? a[0] : a[1]; }},
    {"dict", 0, kMany, dict},
    {"list", 0, kMany, [](A a, S) -> Answer { return json::array(a.begin(), a.end()); }},
    {"get", 2, 2,
     [](A a, S) -> Answer {
         const auto* found = a[0].is_object() ? a[0].get_object().if_contains(text(a[1])) : nullptr;
         return found == nullptr ? value("") : *found;
     }},
    {"hasKey", 2, 2,
     [](A a, S) -> Answer { return a[0].is_object() && a[0].get_object().contains(text(a[1])); }},
    {"until", 1, 1, until},
    {"add", 1, kMany,
     [](A a, S) -> Answer {
         return fold(a, [](auto x, auto y) {
             return wrapped(static_cast<std::uint64_t>(x) + static_cast<std::uint64_t>(y));
         });
     }},
    {"add1", 1, 1,
     [](A a, S) -> Answer { return wrapped(static_cast<std::uint64_t>(whole(a[0])) + 1); }},
    {"sub", 2, 2,
     [](A a, S) -> Answer {
         return wrapped(static_cast<std::uint64_t>(whole(a[0])) -
                        static_cast<std::uint64_t>(whole(a[1])));
     }},
    {"mul", 1, kMany,
     [](A a, S) -> Answer {
         return fold(a, [](auto x, auto y) {
             return wrapped(static_cast<std::uint64_t>(x) * static_cast<std::uint64_t>(y));
         });
     }},
    {"div", 2, 2, [](A a, S) -> Answer { return divide(a, false); }},
    {"mod", 2, 2, [](A a, S) -> Answer { return divide(a, true); }},
    {"min", 1, kMany,
     [](A a, S) -> Answer { return fold(a, [](auto x, auto y) { return std::min(x, y); }); }},
    {"max", 1, kMany,
     [](A a, S) -> Answer { return fold(a, [](auto x, auto y) { return std::max(x, y); }); }},
    {"int", 1, 1, [](A a, S) -> Answer { return whole(a[0]); }},
    {"int64", 1, 1, [](A a, S) -> Answer { return whole(a[0]); }},
    {"float64", 1, 1, [](A a, S) -> Answer { return number(a[0]); }},
    {"toString", 1, 1, [](A a, S) -> Answer { return value(text(a[0])); }},
    {"toJson", 1, 1, [](A a, S) -> Answer { return value(api::canonical_json(a[0])); }},
    {"quote", 1, kMany,
     [](A a, S) -> Answer { return value(joined(json::array(a.begin(), a.end()), " ", true)); }},
    {"lower", 1, 1, [](A a, S) -> Answer { return value(boost::to_lower_copy(text(a[0]))); }},
    {"upper", 1, 1, [](A a, S) -> Answer { return value(boost::to_upper_copy(text(a[0]))); }},
    {"trim", 1, 1, [](A a, S) -> Answer { return value(std::string(base::trim(text(a[0])))); }},
    {"trimPrefix", 2, 2,
     [](A a, S) -> Answer {
         const std::string t = text(a[1]);
         const std::string p = text(a[0]);
         return value(t.starts_with(p) ? t.substr(p.size()) : t);
     }},
    {"trimSuffix", 2, 2,
     [](A a, S) -> Answer {
         const std::string t = text(a[1]);
         const std::string p = text(a[0]);
         return value(t.ends_with(p) ? t.substr(0, t.size() - p.size()) : t);
     }},
    {"hasPrefix", 2, 2, [](A a, S) -> Answer { return text(a[1]).starts_with(text(a[0])); }},
    {"hasSuffix", 2, 2, [](A a, S) -> Answer { return text(a[1]).ends_with(text(a[0])); }},
    {"contains", 2, 2,
     [](A a, S) -> Answer { return text(a[1]).find(text(a[0])) != std::string::npos; }},
    {"replace", 3, 3, replace},
    {"join", 2, 2, join},
    {"splitList", 2, 2, split},
};

}  // namespace

const Function* find_function(std::string_view name) {
    const auto it = std::find_if(std::begin(kFunctions), std::end(kFunctions),
                                 [&](const Function& f) { return f.name == name; });
    return it == std::end(kFunctions) ? nullptr : &*it;
}

bool is_true(const json::value& v) {
    if (const auto* b = v.if_bool()) return *b;
    if (const auto* s = v.if_string()) return !s->empty();
    if (const auto* list = v.if_array()) return !list->empty();
    if (const auto* map = v.if_object()) return !map->empty();
    return v.is_number() && v.to_number<double>() != 0;
}

std::string to_text(const json::value& v) {
    if (v.is_null()) return "<no value>";
    if (const auto* s = v.if_string()) return std::string(*s);
    std::string out;
    if (const auto* list = v.if_array()) {
        for (const auto& item : *list)
            out += (out.empty() ? "" : " ") + to_text(item);
        return "[" + out + "]";
    }
    if (const auto* map = v.if_object()) {
        std::map<std::string, std::string> sorted;
        for (const auto& entry : *map)
            sorted.emplace(entry.key(), to_text(entry.value()));
        for (const auto& [key, item] : sorted)
            out += (out.empty() ? "" : " ") + key + ":" + item;
        return "map[" + out + "]";
    }
    return api::json_text(v);
}

}  // namespace tools::stages
