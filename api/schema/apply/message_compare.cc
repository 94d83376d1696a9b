// Differences of messages. Fields that say the same cost a look; JSON is made of those only that
// are not there in both, or of which lists have other elements.

#include <algorithm>
#include <boost/json/parse.hpp>

#include "api/codec/equal.h"
#include "api/codec/json.h"
#include "api/codec/server_json.h"
#include "api/schema/apply/element.h"
#include "api/schema/apply/message_layout.h"
#include "api/schema/apply/message_types.h"

namespace api::apply {

using google::protobuf::Message;

namespace {

class Comparison {
  public:
    enum class Part { kObject, kMetadata, kOther };
    explicit Comparison(Part part = Part::kOther) : part_(part) {}

    Difference run(const Message& before, const Message& after, const MessageType& type);

  private:
    void member(const Message& before, const Message& after, const Member& m);
    // False when the elements have to be compared one by one with those that they are known by.
    bool list(const Message& before, const Message& after, const Member& m);
    void as_json(const Message& before, const Message& after, const Member& m);
    void add(PathElement element, Difference below);

    const Part part_;
    std::vector<FieldSet::Node> added_;
    std::vector<FieldSet::Node> modified_;
    std::vector<FieldSet::Node> removed_;
    // Objects, still open, of the fields that are compared as JSON.
    std::string before_ = "{";
    std::string after_ = "{";
};

boost::json::value closed_and_parsed(const std::string& open_object) {
    auto value = parse_server_json(open_object + "}");
    CHECK(value.has_value(), "an object's own JSON is none: {}", value.error().message);
    return std::move(*value);
}

Difference Comparison::run(const Message& before, const Message& after, const MessageType& type) {
    for (const Member& m : type.members)
        if (part_ != Part::kMetadata || !m.servers) member(m.holder(before), m.holder(after), m);
    Difference out{FieldSet::of(std::move(added_)), FieldSet::of(std::move(modified_)),
                   FieldSet::of(std::move(removed_))};
    if (before_ == after_) return out;
    Difference rest = compare(closed_and_parsed(before_), closed_and_parsed(after_), type.type);
    out.added.merge(std::move(rest.added));
    out.modified.merge(std::move(rest.modified));
    out.removed.merge(std::move(rest.removed));
    return out;
}

void Comparison::member(const Message& before, const Message& after, const Member& m) {
    const codec::FieldInfo& f = *m.field;
    if (codec::is_equal(before, after, f)) return;
    if (m.kind != Member::Kind::kObject) {
        if (m.kind != Member::Kind::kList || !list(before, after, m)) as_json(before, after, m);
        return;
    }
    const bool in_both = f.pointer ? f.is_set(before) && f.is_set(after) : f.always;
    if (!in_both) return as_json(before, after, m);
    const Part part =
        part_ == Part::kObject && f.name == "metadata" ? Part::kMetadata : Part::kOther;
    add(field_element(f.name), Comparison(part).run(f.nested(before), f.nested(after), *m.inner));
}

bool Comparison::list(const Message& before, const Message& after, const Member& m) {
    // To find duplicates among more would take too long.
    constexpr int kMost = 32;
    const codec::FieldInfo& f = *m.field;
    const int size = f.size(before);
    if (m.inner == nullptr || m.keys.empty() || size > kMost || size != f.size(after)) return false;
    std::vector<std::string> keys;
    for (int i = 0; i < size; ++i) {
        keys.push_back(key_of(f.messages(before)[i], m));
        if (keys.back() != key_of(f.messages(after)[i], m) ||
            std::find(keys.begin(), keys.end() - 1, keys.back()) != keys.end() - 1)
            return false;
    }
    std::vector<FieldSet::Node> added;
    std::vector<FieldSet::Node> modified;
    std::vector<FieldSet::Node> removed;
    for (int i = 0; i < size; ++i) {
        if (codec::is_equal(f.messages(before)[i], f.messages(after)[i])) continue;
        Difference item = Comparison().run(f.messages(before)[i], f.messages(after)[i], *m.inner);
        const PathElement key{PathElement::Kind::kKey,
                              std::move(keys[static_cast<std::size_t>(i)])};
        added.push_back({key, false, std::move(item.added)});
        modified.push_back({key, false, std::move(item.modified)});
        removed.push_back({key, false, std::move(item.removed)});
    }
    add(field_element(m.field->name),
        {FieldSet::of(std::move(added)), FieldSet::of(std::move(modified)),
         FieldSet::of(std::move(removed))});
    return true;
}

void Comparison::as_json(const Message& before, const Message& after, const Member& m) {
    if (m.kind == Member::Kind::kWhole && m.field->is_set(before) && m.field->is_set(after)) {
        modified_.push_back({field_element(m.field->name), true, {}});
        return;
    }
    const std::size_t left = before_.size();
    const std::size_t right = after_.size();
    codec::append_json_field(&before_, before, *m.field);
    codec::append_json_field(&after_, after, *m.field);
    const bool was = before_.size() > left;
    const bool is = after_.size() > right;
    if (m.kind != Member::Kind::kWhole && (was || is)) return;
    // What is one thing is there or not, or another.
    const auto text = [](const std::string& all, std::size_t from) {
        const auto field = std::string_view(all).substr(from);
        return field.starts_with(',') ? field.substr(1) : field;
    };
    const bool same = text(before_, left) == text(after_, right);
    before_.resize(left);
    after_.resize(right);
    if (same) return;
    auto& changed = !was ? added_ : !is ? removed_ : modified_;
    changed.push_back({field_element(m.field->name), true, {}});
}

void Comparison::add(PathElement element, Difference below) {
    if (!below.added.empty()) added_.push_back({element, false, std::move(below.added)});
    if (!below.modified.empty()) modified_.push_back({element, false, std::move(below.modified)});
    if (!below.removed.empty()) removed_.push_back({element, false, std::move(below.removed)});
}

}  // namespace

Difference compare(const Message& before, const Message& after) {
    const MessageType* type = message_type(before.GetDescriptor());
    return type == nullptr ? compare(before, after, type_of(before.GetDescriptor()))
                           : Comparison(Comparison::Part::kObject).run(before, after, *type);
}

Difference compare(const Message& before, const Message& after, const Type& type) {
    Difference out = compare(to_value(before), to_value(after), type);
    out.added = out.added.difference(never_owned());
    out.modified = out.modified.difference(never_owned());
    return out;
}

}  // namespace api::apply
