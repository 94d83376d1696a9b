#include "api/schema/settled_spec.h"

#include "api/codec/reader.h"
#include "api/proto/custom.pb.h"
#include "api/util.h"

namespace api {
namespace {

using coxswain::api::CustomObject;

constexpr std::string_view kSpecKey = R"({"spec":)";

// The beginning of the object's fields, up to the end of the spec. Empty unless that comes first
// and is an object.
std::string_view leading_spec(const Message& object) {
    const std::string_view fields = as<CustomObject>(object).fields();
    if (!fields.starts_with(kSpecKey)) return {};
    codec::Reader reader(fields.substr(kSpecKey.size()), 2 * kMaxJsonDepth);
    if (reader.peek() != codec::Reader::Kind::kObject || !reader.skip()) return {};
    return fields.substr(0, kSpecKey.size() + reader.position());
}

}  // namespace

SettledSpec::SettledSpec(const ResourceInfo& resource, const Message& stored) {
    if (version_of(stored) >= resource.complete_since) text_ = leading_spec(stored);
}

std::unique_ptr<Message> SettledSpec::stub_of(const Message& object) const {
    const auto& whole = as<CustomObject>(object);
    if (text_.empty() || !whole.fields().starts_with(text_)) return nullptr;
    auto out = std::make_unique<CustomObject>();
    *out->mutable_metadata() = whole.metadata();
    out->mutable_fields()->append(kSpecKey).append("{}").append(whole.fields(), text_.size());
    return out;
}

bool SettledSpec::restore(Message* stub) const {
    const std::size_t length = leading_spec(*stub).size();
    if (length > 0) static_cast<CustomObject*>(stub)->mutable_fields()->replace(0, length, text_);
    return length > 0;
}

}  // namespace api
