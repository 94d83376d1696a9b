#include "api/codec/yaml.h"

#include <fmt/format.h>
#include <yaml.h>

#include <algorithm>
#include <boost/json.hpp>
#include <charconv>
#include <map>
#include <optional>
#include <set>

#include "api/codec/bounded.h"
#include "api/codec/duplicates.h"
#include "api/codec/json.h"
#include "api/codec/json_equal.h"
#include "api/codec/yaml_located.h"
#include "api/codec/yaml_scalar.h"
#include "base/ascii.h"
#include "base/bytes.h"
#include "base/planted_cluster.h"
#include "api/codec/underscores.h"

namespace api {
namespace {

namespace json = boost::json;

constexpr std::string_view kMergeKey = "<<";

// What is wrong with a document that libyaml can read.
struct Refused {
    std::string why;
    std::optional<codec::YamlFault> fault = {};  // if libyaml cannot
};

bool one_of(std::string_view s, std::initializer_list<std::string_view> all) {
    for (const auto a : all)
        if (a == s) return true;
    return false;
}

bool spells_null(std::string_view s) {
    return one_of(s, {"", "~", "null", "Null", "NULL"});
}

// Go's ParseInt with base 0: 0x, 0o, 0b, a leading 0 for octal.
bool integer(std::string_view s, json::value* out) {
    const bool negative = !s.empty() && s[0] == '-';
    if (!s.empty() && (s[0] == '-' || s[0] == '+')) s.remove_prefix(1);
    int radix = 10;
    if (s.size() > 1 && s[0] == '0') {
        const char c = static_cast<char>(s[1] | 0x20);
        radix = c == 'x' ? 16 : c == 'b' ? 2 : 8;
        s.remove_prefix(c == 'x' || c == 'b' || c == 'o' ? 2 : 1);
    }
    const auto magnitude = base::parse_number<std::uint64_t>(s, radix);
    if (!magnitude) return false;
    const std::uint64_t v = *magnitude;
    if (negative) {
        if (v > std::uint64_t{1} << 63) return false;
        *out = static_cast<std::int64_t>(0 - v);
    } else if (v <= INT64_MAX) {
        *out = static_cast<std::int64_t>(v);
    } else {
        *out = v;
    }
    return true;
}

// [-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?
bool real(std::string_view s, json::value* out) {
    const auto digits = [](std::string_view t, std::size_t* i) {
        const std::size_t from = *i;
        while (*i < t.size() && t[*i] >= '0' && t[*i] <= '9')
            ++*i;
        return *i - from;
    };
    const bool plus = !s.empty() && s[0] == '+';
    std::size_t i = !s.empty() && (s[0] == '-' || s[0] == '+') ? 1 : 0;
    const std::size_t whole = digits(s, &i);
    if (i < s.size() && s[i] == '.') {
        ++i;
        if (digits(s, &i) == 0 && whole == 0) return false;
    } else if (whole == 0) {
        return false;
    }
    if (i < s.size() && (s[i] == 'e' || s[i] == 'E')) {
        ++i;
        if (i < s.size() && (s[i] == '-' || s[i] == '+')) ++i;
        if (digits(s, &i) == 0) return false;
    }
    if (i != s.size()) return false;
    double v = 0;
    const auto [end, ec] = std::from_chars(s.data() + (plus ? 1 : 0), s.data() + s.size(), v);
    if (ec != std::errc()) return false;
    *out = v;
    return true;
}

json::value plain_scalar(const std::string& s) {
    if (spells_null(s)) return nullptr;
    if (one_of(s, {"y", "Y", "true", "True", "TRUE", "yes", "Yes", "YES", "on", "On", "ON"}))
        return true;
    if (one_of(s, {"n", "N", "false", "False", "FALSE", "no", "No", "NO", "off", "Off", "OFF"}))
        return false;
    if (one_of(s, {".nan", ".NaN", ".NAN", ".inf", ".Inf", ".INF", "+.inf", "+.Inf", "+.INF",
                   "-.inf", "-.Inf", "-.INF"}))
        throw Refused{"json: unsupported value: " + s};
    const char c = s[0];
    json::value out;
    if ((c >= '0' && c <= '9') || c == '-' || c == '+' || c == '.') {
        std::string digits = s;
        std::erase(digits, '_');
        // After a leading dot, an underscore counts only between digits.
        if (c == '.' && !codec::has_only_inner_underscores(s)) return json::value(s);
        if (digits.starts_with("0b-") || digits.starts_with("0b+"))
            std::rotate(digits.begin(), digits.begin() + 2, digits.begin() + 3);
        if (c != '.' && integer(digits, &out)) return out;
        if (real(digits, &out)) return out;
    }
    return json::value(s);
}

// `tag`: "" for none, and for the types that a plain scalar may turn out to be.
json::value scalar(std::string_view tag, bool plain, const std::string& s) {
    constexpr std::string_view kTypes = "tag:yaml.org,2002:";
    if (tag == "tag:yaml.org,2002:binary") {
        std::string text = s;
        std::erase_if(text, [](char c) { return c == '\n' || c == ' ' || c == '\r'; });
        auto bytes = base::base64_decode(text);
        if (!bytes) throw Refused{"yaml: !!binary value contains invalid base64 data"};
        return json::value(*bytes);
    }
    if (tag.empty()) return plain ? plain_scalar(s) : json::value(s);
    const bool resolved = tag.starts_with(kTypes) &&
                          one_of(tag.substr(kTypes.size()), {"bool", "int", "float", "null"});
    if (!resolved) return json::value(s);
    json::value out = plain_scalar(s);
    const std::string_view wanted = tag.substr(kTypes.size());
    const std::string_view found = out.is_string()   ? "str"
                                   : out.is_null()   ? "null"
                                   : out.is_bool()   ? "bool"
                                   : out.is_double() ? "float" : "int";
    if (found != wanted && (found != "int" || wanted != "float"))
        throw Refused{fmt::format("yaml: cannot decode !!{} `{:.100}` as a !!{}", found, s, wanted)};
    return out;
}

std::string key_text(const json::value& key) {
    if (key.is_string()) return std::string(key.get_string());
    if (key.is_array() || key.is_object()) throw Refused{"a mapping key is not a scalar"};
    if (key.is_null()) throw Refused{"a map's key is null"};
    return json_text(key);
}

// Builds a document's value out of the parser's events.
class Builder {
  public:
    // `file` is null for a request body.
    Builder(Budget* budget, JsonProblems* duplicates, codec::LocatedYaml* file = nullptr)
        : budget_(budget), duplicates_(duplicates), file_(file) {}

    json::value take() { return std::move(result_); }
    YamlDocument take_document() { return {take(), std::move(lines_)}; }

    void on_event(const yaml_event_t& e) {
        line_ = e.start_mark.line + 1;
        if (file_ != nullptr && e.type != YAML_SEQUENCE_END_EVENT &&
            e.type != YAML_MAPPING_END_EVENT)
            locate();
        switch (e.type) {
            case YAML_ALIAS_EVENT:
                return alias(text(e.data.alias.anchor));
            case YAML_SCALAR_EVENT:
                return on_scalar(e.data.scalar);
            case YAML_SEQUENCE_START_EVENT:
                return open(json::array(), text(e.data.sequence_start.anchor),
                            e.data.sequence_start.tag);
            case YAML_MAPPING_START_EVENT:
                return open(json::object(), text(e.data.mapping_start.anchor),
                            e.data.mapping_start.tag);
            case YAML_SEQUENCE_END_EVENT:
            case YAML_MAPPING_END_EVENT: {
                Open ended = std::move(open_.back());
                open_.pop_back();
                return done(std::move(ended.value), ended.anchor);
            }
            default:
                return;
        }
    }

  private:
    struct Open {
        json::value value;
        std::string anchor;
        bool has_key = false;
        bool merging = false;
        bool is_in_array = false;
        std::string key;
        std::size_t key_line = 0;
        std::string path;                 // as in YamlDocument::lines
        std::set<std::string> inherited;  // keys that only a merge has set

        bool expects_key() const { return value.is_object() && !has_key; }
    };

    static std::string text(const yaml_char_t* s) {
        return s == nullptr ? "" : reinterpret_cast<const char*>(s);
    }

    // Notes where the key or the value of this event begins.
    void locate() {
        if (open_.empty()) return void(lines_.emplace("", line_));
        Open& in = open_.back();
        if (in.expects_key()) return void(in.key_line = line_);
        if (!file_->records_lines) return;
        const auto* items = in.value.if_array();
        path_ = in.path + (items != nullptr ? fmt::format("[{}]", items->size()) : "." + in.key);
        lines_.emplace(path_, items != nullptr ? line_ : in.key_line);
    }
    void note_repeat(Open* in, const json::value& value) {
        const json::value* earlier = in->value.get_object().if_contains(in->key);
        if (earlier != nullptr && in->inherited.erase(in->key) == 0)
            file_->repeats.push_back({in->key_line, in->key, open_.size() == 1,
                                      json_equal(*earlier, value)});
    }
    void alias(const std::string& anchor) {
        const bool inside = std::any_of(open_.begin(), open_.end(),
                                        [&](const Open& o) { return o.anchor == anchor; });
        if (inside) throw Refused{"yaml: anchor '" + anchor + "' value contains itself"};
        const auto it = anchors_.find(anchor);
        if (it == anchors_.end()) throw Refused{"yaml: unknown anchor '" + anchor + "' referenced"};
        draw_copy(it->second);
        done(it->second, "");
    }
    template <class Scalar>
    void on_scalar(const Scalar& s) {
        const std::string value(reinterpret_cast<const char*>(s.value), s.length);
        // As in JSON, a key is part of its value's element.
        if (!open_.empty() && open_.back().expects_key())
            budget_->draw_bytes(value.size() + text(s.tag).size());
        else
            draw(value.size() + text(s.tag).size());
        const bool plain = s.style == YAML_PLAIN_SCALAR_STYLE;
        // A quoted "<<" is no merge.
        if (plain && value == kMergeKey && !open_.empty() && open_.back().expects_key()) {
            open_.back().has_key = open_.back().merging = true;
            return;
        }
        const std::string tag = text(s.tag);
        if (file_ != nullptr && file_->line_of_local_tag == 0 && tag.starts_with('!'))
            file_->line_of_local_tag = line_;
        const bool is_text = file_ != nullptr && file_->keeps_text && !spells_null(value);
        done(scalar(tag, plain && !is_text, value), text(s.anchor));
    }
    void draw(std::size_t bytes) {
        if (!budget_->draw(open_.size(), bytes)) throw Refused{"yaml: " + budget_->reason()};
    }
    void draw_copy(const json::value& value) {
        if (!PLANTED("alias-depth-uncounted") && !budget_->draw_value(value, open_.size()))
            throw Refused{"yaml: document contains excessive aliasing: " + budget_->reason()};
    }
    void open(json::value empty, std::string anchor, const yaml_char_t* tag) {
        draw(text(tag).size());
        if (static_cast<int>(open_.size()) >= kMaxJsonDepth)
            throw Refused{"yaml: exceeded max depth"};
        Open o;
        o.value = std::move(empty);
        o.anchor = std::move(anchor);
        o.path = path_;
        o.is_in_array = o.value.is_array() || (!open_.empty() && open_.back().is_in_array);
        open_.push_back(std::move(o));
    }
    void done(json::value v, const std::string& anchor) {
        if (!anchor.empty()) {
            draw_copy(v);
            anchors_[anchor] = v;
        }
        if (open_.empty()) {
            result_ = std::move(v);
            return;
        }
        Open& in = open_.back();
        if (in.value.is_array()) {
            in.value.get_array().push_back(std::move(v));
        } else if (!in.has_key) {
            in.key = key_text(v);
            in.has_key = true;
            if (!in.is_in_array) budget_->draw_key(in.value.get_object().size(), in.key);
            if (duplicates_ != nullptr && duplicates_->size() < kMaxProblems &&
                in.value.get_object().contains(in.key) && in.inherited.erase(in.key) == 0)
                duplicates_->push_back(fmt::format("line {}: key \"{}\" already set in map", line_,
                                                   in.key.substr(0, kMaxProblemPath)));
        } else {
            in.has_key = false;
            if (std::exchange(in.merging, false)) return merge(&in, v);
            if (file_ != nullptr) note_repeat(&in, v);
            in.value.get_object().insert_or_assign(in.key, std::move(v));
        }
    }
    // As Go's decoder does it, in the order of the text: what comes later wins. Of a list of maps
    // the first one does.
    static void merge(Open* into, const json::value& from) {
        if (from.is_array()) {
            const auto& maps = from.get_array();
            for (auto map = maps.rbegin(); map != maps.rend(); ++map)
                merge_map(into, *map);
        } else {
            merge_map(into, from);
        }
    }
    static void merge_map(Open* into, const json::value& from) {
        if (!from.is_object())
            throw Refused{"yaml: map merge requires map or sequence of maps as the value"};
        for (const auto& [key, value] : from.get_object())
            if (into->value.get_object().insert_or_assign(key, value).second)
                into->inherited.emplace(key);
    }

    Budget* budget_;
    JsonProblems* duplicates_;
    codec::LocatedYaml* file_;
    std::map<std::string, std::size_t> lines_;
    std::string path_;  // of the latest value
    std::size_t line_ = 0;
    std::vector<Open> open_;
    std::map<std::string, json::value> anchors_;
    json::value result_;
};

// libyaml's parser over a text that outlives it.
class Parser {
  public:
    explicit Parser(std::string_view text) : text_(text) {
        CHECK(yaml_parser_initialize(&parser_) == 1, "no memory for a parser");
        yaml_parser_set_input_string(&parser_, reinterpret_cast<const unsigned char*>(text.data()),
                                     text.size());
    }
    ~Parser() { yaml_parser_delete(&parser_); }
    Parser(const Parser&) = delete;
    Parser& operator=(const Parser&) = delete;

    // Calls `see` with the next event; false at the end of the text.
    template <class See>
    bool next(See see) {
        yaml_event_t event;
        if (yaml_parser_parse(&parser_, &event) != 1) throw fault();
        const std::unique_ptr<yaml_event_t, void (*)(yaml_event_t*)> held(&event,
                                                                          yaml_event_delete);
        if (event.type == YAML_STREAM_END_EVENT) return false;
        see(event);
        return true;
    }

  private:
    Refused fault() const {
        std::string problem =
            parser_.problem != nullptr ? parser_.problem : "unknown problem parsing YAML content";
        std::size_t line =
            (parser_.problem_mark.line != 0 ? parser_.problem_mark : parser_.context_mark).line;
        // Bytes that are no text have a place in the input only.
        if (parser_.error == YAML_READER_ERROR) {
            line = std::size_t(std::ranges::count(text_.substr(0, parser_.problem_offset), '\n'));
            problem += " (is it UTF-8?)";
        }
        const std::string context = parser_.context != nullptr ? parser_.context : "";
        return {fmt::format("yaml: line {}: {}", line + 1, problem),
                codec::YamlFault{line + 1, context.empty() ? problem : context + ": " + problem}};
    }

    std::string_view text_;
    yaml_parser_t parser_;
};

// libyaml compares each %TAG directive with all earlier ones before it reports the first.
void check_directives(std::string_view text) {
    constexpr int kMaxDirectives = 1000;
    using std::operator""sv;
    int found = 0;
    // In UTF-8, and in UTF-16 of either byte order.
    for (const std::string_view name : {"%TAG"sv, "%\0T\0A\0G"sv})
        for (auto at = text.find(name); at != text.npos; at = text.find(name, at + 1))
            if (++found > kMaxDirectives)
                throw Refused{fmt::format("yaml: more than {} %TAG directives", kMaxDirectives)};
}

// A file may be of any size, but its aliases must not make it much larger.
Budget budget_of_file(std::string_view text) {
    Budget out;
    out.extend({.elements = text.size(), .bytes = 2 * Budget::kElementBytes * text.size()});
    return out;
}

// kubectl splits a file before it parses it, so each document may begin with a byte order mark.
std::string without_inner_marks(std::string_view text) {
    constexpr std::string_view kMark = "\n\uFEFF";
    std::string kept;
    std::size_t from = 0;
    for (auto at = text.find(kMark); at != text.npos; at = text.find(kMark, at + 1)) {
        if (!text.substr(text.substr(0, at).rfind('\n') + 1).starts_with("---")) continue;
        kept += text.substr(from, at + 1 - from);
        from = at + kMark.size();
    }
    return kept.append(text.substr(from));
}

base::Result<std::vector<json::value>> parse(std::string_view text, bool only_first,
                                             JsonProblems* duplicates, Budget* budget) {
    std::vector<json::value> out;
    try {
        check_directives(text);
        Parser parser(text);
        std::optional<Builder> builder;
        bool ended = false;
        const auto see = [&](const yaml_event_t& event) {
            if (event.type == YAML_DOCUMENT_START_EVENT) {
                const auto* version = event.data.document_start.version_directive;
                if (version != nullptr && (version->major != 1 || version->minor != 1))
                    throw Refused{"yaml: found incompatible YAML document"};
                builder.emplace(budget, duplicates);
            } else if (event.type == YAML_DOCUMENT_END_EVENT) {
                auto value = builder->take();
                if (!value.is_null() || only_first) out.push_back(std::move(value));
                ended = only_first;
            } else if (builder) {
                builder->on_event(event);
            }
        };
        while (!ended && parser.next(see)) {
        }
    } catch (const Refused& e) {
        return base::invalid_argument("error converting YAML to JSON: " + e.why);
    }
    return out;
}

}  // namespace

bool codec::resolves_to_string(std::string_view text) {
    try {
        return plain_scalar(std::string(text)).is_string();
    } catch (const Refused&) {
        return false;
    }
}

base::Result<json::value> parse_yaml(std::string_view text, JsonProblems* duplicates) {
    Budget budget = budget_of_file(text);
    return parse_yaml(text, duplicates, &budget);
}

base::Result<json::value> parse_yaml(std::string_view text, JsonProblems* duplicates,
                                     Budget* budget) {
    TRY(auto all, parse(text, true, duplicates, budget));
    return all.empty() ? json::value() : std::move(all[0]);
}

base::Result<std::vector<json::value>> parse_yaml_documents(std::string_view text, JsonProblems* duplicates) {
    Budget budget = budget_of_file(text);
    return parse(without_inner_marks(text), false, duplicates, &budget);
}

void codec::parse_located_yaml(std::string_view text, LocatedYaml* out) {
    const std::string kept = without_inner_marks(text);
    Budget budget = budget_of_file(kept);
    std::size_t line = 1;
    try {
        check_directives(kept);
        Parser parser(kept);
        std::optional<Builder> builder;
        const auto see = [&](const yaml_event_t& event) {
            line = event.start_mark.line + 1;
            if (event.type == YAML_DOCUMENT_START_EVENT) {
                builder.emplace(&budget, nullptr, out);
            } else if (event.type == YAML_DOCUMENT_END_EVENT) {
                YamlDocument document = builder->take_document();
                if (!document.root.is_null()) out->documents.push_back(std::move(document));
            } else if (builder) {
                builder->on_event(event);
            }
        };
        while (parser.next(see)) {
        }
    } catch (const Refused& e) {
        out->fault = e.fault.value_or(YamlFault{line, e.why});
    }
}

base::Status read_settings(std::string_view text, const TypeMeta& type,
                           google::protobuf::Message* out) {
    TypeMeta found;
    JsonProblems problems;
    TRY(const auto value, parse_yaml(text, &problems));
    TRY_VOID(from_value(value, out, &found, &problems));
    if (found.api_version != type.api_version)
        return base::invalid_argument("apiVersion: must be " + type.api_version);
    if (found.kind != type.kind) return base::invalid_argument("kind: must be " + type.kind);
    if (!problems.empty()) return base::invalid_argument(strict_decoding_error(problems));
    return {};
}

}  // namespace api
