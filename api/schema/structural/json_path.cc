#include "api/schema/structural/json_path.h"

#include <algorithm>
#include <boost/json.hpp>
#include <charconv>

#include "api/schema/cel/pattern.h"
#include "api/schema/structural/node.h"

namespace api::structural {

namespace json = boost::json;

using Step = JsonPath::Step;
using Values = std::vector<const json::value*>;

// Reads `text_` from `at_` on. Within a filter, its operators and `)` end a name.
class JsonPathParser {
  public:
    explicit JsonPathParser(std::string_view text) : text_(text) {}

    base::Result<JsonPath> whole() {
        TRY(auto out, path(false));
        if (at_ < text_.size()) return unexpected();
        return out;
    }

  private:
    using Op = Step::Op;

    char peek() const { return at_ < text_.size() ? text_[at_] : '\0'; }
    bool take(std::string_view what) {
        if (!text_.substr(at_).starts_with(what)) return false;
        at_ += what.size();
        return true;
    }
    void skip_blanks() {
        while (peek() == ' ')
            ++at_;
    }
    base::Error unexpected() const {
        if (at_ >= text_.size()) return base::invalid_argument("unexpected end of the path");
        return base::invalid_argument("unexpected '" + std::string(1, text_[at_]) + "' at " +
                                      std::to_string(at_ + 1));
    }

    base::Result<JsonPath> path(bool in_filter) {
        JsonPath out;
        if (!take("$")) take("@");
        for (;;) {
            if (++steps_ > kMostSteps) return base::invalid_argument("the path has too many steps");
            Step step;
            if (take("..")) {
                step.kind = Step::Kind::kDescend;
                out.steps_.push_back(step);
                if (peek() == '[' || peek() == '\0') continue;
                step = name(in_filter);
            } else if (take(".")) {
                // A lone dot is the value itself.
                if (out.steps_.empty() && (peek() == '\0' || peek() == '[')) continue;
                step = name(in_filter);
            } else if (take("[?(")) {
                TRY(step, filter());
            } else if (take("[")) {
                TRY(step, brackets());
            } else {
                return out;
            }
            if (step.kind == Step::Kind::kField && step.name.empty()) return unexpected();
            out.steps_.push_back(std::move(step));
        }
    }

    Step name(bool in_filter) {
        const std::string_view ends = in_filter ? " \t.,[]{}$@!<>=~)" : " \t.,[]{}$@";
        Step out;
        while (at_ < text_.size() && ends.find(text_[at_]) == std::string_view::npos) {
            if (text_[at_] == '\\' && at_ + 1 < text_.size()) ++at_;
            out.name.push_back(text_[at_++]);
        }
        if (out.name == "*") out.kind = Step::Kind::kAll;
        return out;
    }

    base::Result<std::string> quoted() {
        const char quote = peek();
        std::string out;
        for (++at_; at_ < text_.size() && text_[at_] != quote; ++at_) {
            if (text_[at_] == '\\' && at_ + 1 < text_.size()) ++at_;
            out.push_back(text_[at_]);
        }
        if (!take(std::string_view(&quote, 1))) return unexpected();
        return out;
    }

    base::Result<std::optional<long>> number() {
        const std::size_t begin = at_;
        if (peek() == '-') ++at_;
        while (peek() >= '0' && peek() <= '9')
            ++at_;
        if (at_ == begin) return std::optional<long>();
        long out = 0;
        const auto read = std::from_chars(text_.data() + begin, text_.data() + at_, out);
        if (read.ec != std::errc() || std::abs(out) > kGreatestIndex) return unexpected();
        return std::optional<long>(out);
    }

    // One of what stands between brackets, with commas.
    base::Result<Step> part() {
        Step out;
        skip_blanks();
        if (peek() == '\'' || peek() == '"') {
            TRY(out.name, quoted());
        } else if (take("*")) {
            out.kind = Step::Kind::kAll;
        } else {
            out.kind = Step::Kind::kSlice;
            TRY(out.first, number());
            const bool slice = take(":");
            if (!slice && !out.first) return unexpected();
            if (slice) {
                TRY(out.last, number());
            } else if (*out.first != -1) {
                out.last = *out.first + 1;
            }
            if (slice && take(":")) {
                TRY(const auto stride, number());
                out.stride = stride.value_or(1);
                if (out.stride <= 0) return base::invalid_argument("step must be > 0");
            }
        }
        skip_blanks();
        return out;
    }

    base::Result<Step> brackets() {
        TRY(Step first, part());
        if (take("]")) return first;
        Step out;
        out.kind = Step::Kind::kUnion;
        for (;;) {
            out.paths.emplace_back();
            out.paths.back().steps_.push_back(std::move(first));
            if (take("]")) return out;
            if (!take(",")) return unexpected();
            if (++steps_ > kMostSteps) return base::invalid_argument("the path has too many steps");
            TRY(first, part());
        }
    }

    Op op() {
        constexpr std::pair<std::string_view, Op> kOps[] = {
            {"==", Op::kEqual},        {"!=", Op::kNotEqual}, {"<=", Op::kLessEqual},
            {">=", Op::kGreaterEqual}, {"=~", Op::kMatches},  {"<", Op::kLess},
            {">", Op::kGreater}};
        for (const auto& [text, op] : kOps)
            if (take(text)) return op;
        return Op::kExists;
    }

    base::Result<Step> filter() {
        Step out;
        out.kind = Step::Kind::kFilter;
        skip_blanks();
        TRY(auto left, path(true));
        out.paths.push_back(std::move(left));
        skip_blanks();
        out.op = op();
        if (out.op != Op::kExists) TRY_VOID(right(&out));
        skip_blanks();
        if (!take(")") || !take("]")) return unexpected();
        return out;
    }

    base::Status right(Step* out) {
        skip_blanks();
        const char c = peek();
        if (c == '@' || c == '$' || c == '.') {
            TRY(auto path, path(true));
            out->paths.push_back(std::move(path));
        } else if (c == '"' || c == '\'') {
            TRY(const std::string text, quoted());
            out->literal = json::string(text);
        } else {
            const auto end = std::min(text_.find_first_of(") ", at_), text_.size());
            out->literal = parse_raw(text_.substr(at_, end - at_));
            if (!out->literal.is_bool() && !is_number(out->literal)) return unexpected();
            at_ = end;
        }
        return {};
    }

    static constexpr int kMostSteps = 100;
    static constexpr long kGreatestIndex = 1 << 30;
    std::string_view text_;
    std::size_t at_ = 0;
    int steps_ = 0;
};

namespace {

void add_children(const json::value& v, Values* out) {
    if (const auto* object = v.if_object())
        for (const auto& field : *object)
            out->push_back(&field.value());
    if (const auto* array = v.if_array())
        for (const auto& item : *array)
            out->push_back(&item);
}

// Whatever has something in it, at any depth.
void add_containers(const json::value& v, Values* out) {
    Values children;
    add_children(v, &children);
    if (children.empty()) return;
    out->push_back(&v);
    for (const auto* child : children)
        add_containers(*child, out);
}

void add_slice(const json::value& v, const Step& step, Values* out) {
    const auto* array = v.if_array();
    if (array == nullptr) return;
    const long size = static_cast<long>(array->size());
    const auto place = [&](long i) { return i < 0 ? i + size : i; };
    const long first = place(step.first.value_or(0));
    const long last = step.last ? place(*step.last) : size;
    if (first < 0 || last > size) return;
    for (long i = first; i < last; i += step.stride)
        out->push_back(&(*array)[static_cast<std::size_t>(i)]);
}

bool compare(const json::value& a, const json::value& b, Step::Op op) {
    using Op = Step::Op;
    int order = 0;
    if (is_number(a) && is_number(b)) {
        order = as_double(a) < as_double(b) ? -1 : as_double(a) > as_double(b) ? 1 : 0;
    } else if (a.is_string() && b.is_string()) {
        const std::string_view left(a.get_string().data(), a.get_string().size());
        const std::string_view right(b.get_string().data(), b.get_string().size());
        if (op == Op::kMatches) {
            const auto regex = cel::Pattern::compile(right, left.size());
            return regex && regex->matches(left);
        }
        order = left.compare(right);
    } else if (a.is_bool() && b.is_bool() && (op == Op::kEqual || op == Op::kNotEqual)) {
        order = a.get_bool() == b.get_bool() ? 0 : 1;
    } else {
        return false;
    }
    switch (op) {
        case Op::kEqual:
            return order == 0;
        case Op::kNotEqual:
            return order != 0;
        case Op::kLess:
            return order < 0;
        case Op::kLessEqual:
            return order <= 0;
        case Op::kGreater:
            return order > 0;
        case Op::kGreaterEqual:
            return order >= 0;
        default:
            return false;
    }
}

bool passes(const json::value& element, const Step& filter) {
    const Values left = filter.paths[0].find(element);
    if (filter.op == Step::Op::kExists) return !left.empty();
    if (left.size() != 1) return false;
    if (filter.paths.size() == 1) return compare(*left[0], filter.literal, filter.op);
    const Values right = filter.paths[1].find(element);
    return right.size() == 1 && compare(*left[0], *right[0], filter.op);
}

void take_step(const json::value& v, const Step& step, Values* out) {
    switch (step.kind) {
        case Step::Kind::kField:
            if (const auto* object = v.if_object())
                if (const auto* field = object->if_contains(step.name)) out->push_back(field);
            return;
        case Step::Kind::kSlice:
            return add_slice(v, step, out);
        case Step::Kind::kAll:
            return add_children(v, out);
        case Step::Kind::kDescend:
            return add_containers(v, out);
        case Step::Kind::kUnion:
            for (const auto& path : step.paths)
                for (const auto* found : path.find(v))
                    out->push_back(found);
            return;
        case Step::Kind::kFilter:
            if (const auto* array = v.if_array())
                for (const auto& element : *array)
                    if (passes(element, step)) out->push_back(&element);
            return;
    }
}

// Several `..` find the same values again and again; nobody needs that many.
constexpr std::size_t kMostValues = 100'000;

Values walk(Values at, const Step* step, const Step* end) {
    for (; step != end && !at.empty(); ++step) {
        Values next;
        for (const auto* v : at) {
            take_step(*v, *step, &next);
            if (next.size() > kMostValues) return {};
        }
        at = std::move(next);
    }
    return at;
}

}  // namespace

base::Result<JsonPath> JsonPath::parse(std::string_view text) {
    return JsonPathParser(text).whole();
}

Values JsonPath::find(const json::value& value) const {
    return walk({&value}, steps_.data(), steps_.data() + steps_.size());
}

Values JsonPath::find(const json::object& object) const {
    // The first step is taken by hand: there is no value to begin from.
    const Step* first = steps_.data();
    const Step* end = first + steps_.size();
    if (first == end) return {};
    Values at;
    const auto add = [&](const Values& found) { at.insert(at.end(), found.begin(), found.end()); };
    const auto add_field = [&](const std::string& name) {
        if (const auto* field = object.if_contains(name)) at.push_back(field);
    };
    switch (first->kind) {
        case Step::Kind::kField:
            add_field(first->name);
            break;
        case Step::Kind::kAll:
            for (const auto& field : object)
                at.push_back(&field.value());
            break;
        case Step::Kind::kUnion:
            for (const auto& path : first->paths)
                add(path.find(object));
            break;
        case Step::Kind::kDescend:
            if (first + 1 != end && first[1].kind == Step::Kind::kField) add_field(first[1].name);
            at = walk(std::move(at), std::min(first + 2, end), end);
            for (const auto& field : object)
                add(walk({&field.value()}, first, end));
            return at;
        default:
            return {};
    }
    return walk(std::move(at), first + 1, end);
}

std::optional<std::vector<std::string>> JsonPath::names() const {
    auto out = leading_names();
    if (out.size() < steps_.size()) return std::nullopt;
    return out;
}

std::vector<std::string> JsonPath::leading_names() const {
    std::vector<std::string> out;
    for (const auto& step : steps_) {
        if (step.kind != Step::Kind::kField) break;
        out.push_back(step.name);
    }
    return out;
}

bool JsonPath::set(json::object* object, json::value value) const {
    const auto path = names();
    if (!path || path->empty()) return false;
    // First whether it can be done: nothing is left half made.
    const json::object* there = object;
    for (std::size_t i = 0; i + 1 < path->size() && there != nullptr; ++i) {
        const auto* next = there->if_contains((*path)[i]);
        if (next != nullptr && !next->is_object()) return false;
        there = next == nullptr ? nullptr : &next->get_object();
    }
    for (std::size_t i = 0; i + 1 < path->size(); ++i)
        object = &object->emplace((*path)[i], json::object()).first->value().get_object();
    (*object)[path->back()] = std::move(value);
    return true;
}

}  // namespace api::structural
