#include "api/schema/apply/fields_text.h"

#include <algorithm>

#include "api/codec/reader.h"
#include "base/bytes.h"

namespace api::apply {

namespace {

using codec::Reader;

// Null when the set has nothing at or below that element.
const FieldSet::Node* member_named(const FieldSet& set, std::string_view name) {
    constexpr std::string_view kLetters = "fkvi";
    const std::size_t letter = name.size() < 2 ? kLetters.npos : kLetters.find(name[0]);
    if (letter == kLetters.npos) return nullptr;
    const auto kind = static_cast<PathElement::Kind>(letter);
    const std::string_view text = name.substr(2);
    const auto is_it = [&](const FieldSet::Node& node) {
        return node.element.kind == kind && node.element.text == text;
    };
    const auto& nodes = set.nodes();
    // Most sets are so small that to look at all is faster than to compare.
    constexpr std::size_t kFew = 16;
    auto found = nodes.end();
    if (nodes.size() <= kFew) {
        found = std::find_if(nodes.begin(), nodes.end(), is_it);
    } else {
        found = std::lower_bound(
            nodes.begin(), nodes.end(), PathElement{kind, std::string(text)},
            [](const FieldSet::Node& node, const PathElement& e) { return node.element < e; });
        if (found != nodes.end() && !is_it(*found)) found = nodes.end();
    }
    return found == nodes.end() ? nullptr : &*found;
}

// Counts within one object. `self`: whether it stands for itself.
std::size_t count(Reader* in, const FieldSet& set, bool* self) {
    std::size_t out = 0;
    std::string name;
    bool first = true;
    bool empty = true;
    if (in->peek() != Reader::Kind::kObject || !in->enter()) return 0;
    while (in->next_key(&name, &first)) {
        empty = false;
        if (name == ".") *self = true;
        const FieldSet::Node* node = member_named(set, name);
        if (node == nullptr) {
            if (!in->skip()) return out;
            continue;
        }
        bool member = false;
        out += count(in, node->below, &member);
        if (member && node->member) ++out;
    }
    if (empty) *self = true;
    return out;
}

// Whether a letter may be written as \uXXXX. The compiler vectorizes this loop.
bool has_escape(std::string_view json) {
    const char* const text = json.data();
    unsigned char found = 0;
    for (std::size_t i = 1; i < json.size(); ++i)
        found |= static_cast<unsigned char>(int{text[i - 1] == '\\'} & int{text[i] == 'u'});
    return found != 0;
}

}  // namespace

bool may_overlap(std::string_view fields_v1, const FieldSet& set) {
    // Managers usually own different top-level fields, such as spec and status.
    const auto is_absent = [&](const FieldSet::Node& node) {
        const std::string& name = node.element.text;
        return node.element.kind == PathElement::Kind::kField &&
               std::ranges::all_of(name, [](char c) { return c >= 'a' && c <= 'z'; }) &&
               !base::contains(fields_v1, "\"f:" + name + '"') && !has_escape(fields_v1);
    };
    return set.nodes().size() > 2 || !std::ranges::all_of(set.nodes(), is_absent);
}

std::size_t common_members(std::string_view fields_v1, const FieldSet& set) {
    if (set.empty()) return 0;
    Reader in(fields_v1);
    bool self = false;
    return count(&in, set, &self);
}

}  // namespace api::apply
