#include "api/schema/apply/field_set.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <utility>

#include "api/codec/reader.h"
#include "api/schema/apply/element.h"

namespace api::apply {

using codec::Reader;
using Kind = PathElement::Kind;

namespace {

const FieldSet kNothing;

double number_of(std::string_view text) {
    double out = 0;
    std::from_chars(text.data(), text.data() + text.size(), out);
    return out;
}

std::weak_ordering order(int comparison) {
    return comparison < 0   ? std::weak_ordering::less
           : comparison > 0 ? std::weak_ordering::greater
                            : std::weak_ordering::equivalent;
}

// Numbers come before strings, those before booleans, null is last.
int rank(Reader::Kind kind) {
    return kind == Reader::Kind::kNumber   ? 0
           : kind == Reader::Kind::kString ? 1
           : kind == Reader::Kind::kBool   ? 2
                                           : 3;
}

std::weak_ordering compare_scalars(Reader* a, Reader* b) {
    const auto kind = a->peek();
    if (const int by_kind = rank(kind) - rank(b->peek()); by_kind != 0) return order(by_kind);
    if (kind == Reader::Kind::kString) {
        std::string x;
        std::string y;
        a->take_string(&x);
        b->take_string(&y);
        return order(x.compare(y));
    }
    std::string_view x;
    std::string_view y;
    a->skip(&x);
    b->skip(&y);
    if (kind != Reader::Kind::kNumber) return order(x.compare(y));
    const double left = number_of(x);
    const double right = number_of(y);
    return left < right   ? std::weak_ordering::less
           : left > right ? std::weak_ordering::greater
                          : std::weak_ordering::equivalent;
}

// Name by name; who has no more of them comes first.
std::weak_ordering compare_keys(std::string_view left, std::string_view right) {
    Reader a(left);
    Reader b(right);
    a.enter();
    b.enter();
    std::string x;
    std::string y;
    bool first_a = true;
    bool first_b = true;
    while (true) {
        const bool more_a = a.next_key(&x, &first_a);
        const bool more_b = b.next_key(&y, &first_b);
        if (!more_a || !more_b) return order(int{more_a} - int{more_b});
        if (const int by_name = x.compare(y); by_name != 0) return order(by_name);
        if (const auto by_value = compare_scalars(&a, &b); by_value != 0) return by_value;
    }
}

// The same for most texts, without reading them: those that first differ within a string, of which
// none has an escape. Empty: it has to be read.
std::optional<std::weak_ordering> compare_plain(std::string_view left, std::string_view right) {
    if (left.find('\\') != left.npos || right.find('\\') != right.npos) return {};
    const auto [a, b] = std::mismatch(left.begin(), left.end(), right.begin(), right.end());
    const bool in_string = std::count(left.begin(), a, '"') % 2 == 1;
    if (!in_string || a == left.end() || b == right.end()) return {};
    // Who ends here comes first.
    if (*a == '"' || *b == '"') return order(*a == '"' ? -1 : 1);
    return order(static_cast<unsigned char>(*a) - static_cast<unsigned char>(*b));
}

char letter_of(Kind kind) {
    return "fkvi"[static_cast<std::size_t>(kind)];
}

void append_name(std::string* out, const PathElement& element) {
    codec::append_json_string(out, std::string{letter_of(element.kind), ':'} + element.text);
}

// What an object below some element says.
struct Below {
    FieldSet set;
    bool member = false;
};

bool read_below(Reader* in, Below* out);

bool read_node(Reader* in, const std::string& name, std::vector<FieldSet::Node>* out) {
    std::optional<PathElement> element;
    if (!parse_element(name, &element)) return false;
    if (!element) return in->skip();
    Below below;
    if (!read_below(in, &below)) return false;
    out->push_back({std::move(*element), below.member, std::move(below.set)});
    return true;
}

bool read_below(Reader* in, Below* out) {
    if (in->peek() != Reader::Kind::kObject || !in->enter()) return false;
    std::vector<FieldSet::Node> nodes;
    std::string name;
    bool first = true;
    while (in->next_key(&name, &first)) {
        if (name == ".") out->member = true;
        if (!(name == "." ? in->skip() : read_node(in, name, &nodes))) return false;
    }
    out->set = FieldSet::of(std::move(nodes));
    // Nothing below it: the element itself is meant.
    if (out->set.empty()) out->member = true;
    return !in->failed();
}

// Both sets' nodes in order, those of equal elements together. `visit` is given one or two.
template <class Left, class Right, class Visit>
void zip(Left& a, Right& b, Visit visit) {
    auto left = a.begin();
    auto right = b.begin();
    while (left != a.end() || right != b.end()) {
        const auto by_element = left == a.end()    ? std::weak_ordering::greater
                                : right == b.end() ? std::weak_ordering::less
                                                   : left->element <=> right->element;
        auto* l = by_element > 0 ? nullptr : &*left++;
        auto* r = by_element < 0 ? nullptr : &*right++;
        visit(l, r);
    }
}

}  // namespace

std::weak_ordering operator<=>(const PathElement& a, const PathElement& b) {
    if (a.kind != b.kind) return a.kind <=> b.kind;
    if (a.text == b.text) return std::weak_ordering::equivalent;
    if (a.kind == Kind::kField) return order(a.text.compare(b.text));
    if (const auto plain = compare_plain(a.text, b.text)) return *plain;
    if (a.kind == Kind::kKey) return compare_keys(a.text, b.text);
    Reader left(a.text);
    Reader right(b.text);
    return compare_scalars(&left, &right);
}

FieldSet FieldSet::of(std::vector<Node> nodes) {
    const auto in_order = [](const Node& a, const Node& b) { return a.element < b.element; };
    FieldSet out;
    const auto is_void = [](const Node& node) { return !node.member && node.below.empty(); };
    std::erase_if(nodes, is_void);
    if (std::ranges::adjacent_find(nodes, std::not_fn(in_order)) == nodes.end()) {
        out.nodes_ = std::move(nodes);
        return out;
    }
    std::stable_sort(nodes.begin(), nodes.end(), in_order);
    for (Node& node : nodes)
        out.add(std::move(node.element), node.member, std::move(node.below));
    return out;
}

base::Result<FieldSet> FieldSet::parse(std::string_view fields_v1) {
    Reader in(fields_v1);
    Below all;
    if (!read_below(&in, &all) || !in.at_end())
        return base::invalid_argument("invalid FieldsV1: " +
                                      (in.failed() ? in.error() : std::string(fields_v1)));
    return std::move(all.set);
}

std::string FieldSet::to_json() const {
    std::string out;
    append_json(&out, false);
    return out;
}

std::size_t FieldSet::size() const {
    std::size_t out = 0;
    for (const Node& node : nodes_)
        out += (node.member ? 1 : 0) + node.below.size();
    return out;
}

void FieldSet::append_json(std::string* out, bool self) const {
    out->push_back('{');
    if (self && !empty()) out->append("\".\":{}");
    for (const Node& node : nodes_) {
        if (out->back() != '{') out->push_back(',');
        append_name(out, node.element);
        out->push_back(':');
        node.below.append_json(out, node.member);
    }
    out->push_back('}');
}

void FieldSet::add(PathElement element, bool member, FieldSet below) {
    if (!member && below.empty()) return;
    // Most are added in order.
    auto at = nodes_.end();
    if (!nodes_.empty() && !(nodes_.back().element < element))
        at = std::lower_bound(
            nodes_.begin(), nodes_.end(), element,
            [](const Node& node, const PathElement& e) { return node.element < e; });
    if (at == nodes_.end() || at->element != element) {
        nodes_.insert(at, Node{std::move(element), member, std::move(below)});
        return;
    }
    at->member |= member;
    at->below.merge(std::move(below));
}

void FieldSet::insert(const Path& path) {
    FieldSet below;
    bool member = true;
    for (auto element = path.rbegin(); element != path.rend(); ++element) {
        FieldSet outer;
        outer.add(*element, member, std::move(below));
        below = std::move(outer);
        member = false;
    }
    merge(std::move(below));
}

void FieldSet::cut(const PathElement& element) {
    std::erase_if(nodes_, [&](const Node& node) { return node.element == element; });
}

const FieldSet& FieldSet::below(const PathElement& element) const {
    const auto at =
        std::lower_bound(nodes_.begin(), nodes_.end(), element,
                         [](const Node& node, const PathElement& e) { return node.element < e; });
    return at == nodes_.end() || at->element != element ? kNothing : at->below;
}

bool FieldSet::has(const PathElement& element) const {
    const auto at =
        std::lower_bound(nodes_.begin(), nodes_.end(), element,
                         [](const Node& node, const PathElement& e) { return node.element < e; });
    return at != nodes_.end() && at->element == element && at->member;
}

bool FieldSet::has(const Path& path) const {
    if (path.empty()) return false;
    const FieldSet* set = this;
    for (std::size_t i = 0; i + 1 < path.size(); ++i)
        set = &set->below(path[i]);
    return set->has(path.back());
}

void FieldSet::for_each(const std::function<void(const Path&)>& f) const {
    Path path;
    for_each_below(&path, f);
}

void FieldSet::for_each_below(Path* path, const std::function<void(const Path&)>& f) const {
    for (const Node& node : nodes_) {
        if (!node.member) continue;
        path->push_back(node.element);
        f(*path);
        path->pop_back();
    }
    for (const Node& node : nodes_) {
        path->push_back(node.element);
        node.below.for_each_below(path, f);
        path->pop_back();
    }
}

void FieldSet::merge(FieldSet other) {
    if (empty()) std::swap(nodes_, other.nodes_);
    if (other.empty()) return;
    auto own = std::exchange(nodes_, {});
    nodes_.reserve(own.size() + other.nodes_.size());
    zip(own, other.nodes_, [&](Node* a, Node* b) {
        Node& node = nodes_.emplace_back(std::move(a != nullptr ? *a : *b));
        if (a == nullptr || b == nullptr) return;
        node.member |= b->member;
        node.below.merge(std::move(b->below));
    });
}

void FieldSet::subtract(const FieldSet& other) {
    if (empty() || other.empty()) return;
    zip(nodes_, other.nodes_, [](Node* a, const Node* b) {
        if (a == nullptr || b == nullptr) return;
        a->member &= !b->member;
        a->below.subtract(b->below);
    });
    std::erase_if(nodes_, [](const Node& node) { return !node.member && node.below.empty(); });
}

FieldSet FieldSet::union_with(const FieldSet& other) const {
    FieldSet out = *this;
    out.merge(other);
    return out;
}

FieldSet FieldSet::difference(const FieldSet& other) const {
    FieldSet out = *this;
    out.subtract(other);
    return out;
}

FieldSet FieldSet::intersection(const FieldSet& other) const {
    FieldSet out;
    if (empty() || other.empty()) return out;
    zip(nodes_, other.nodes_, [&](const Node* a, const Node* b) {
        if (a != nullptr && b != nullptr)
            out.add(a->element, a->member && b->member, a->below.intersection(b->below));
    });
    return out;
}

bool FieldSet::operator==(const FieldSet& other) const {
    return nodes_ == other.nodes_;
}

bool FieldSet::Node::operator==(const Node& other) const {
    return element == other.element && member == other.member && below == other.below;
}

}  // namespace api::apply
