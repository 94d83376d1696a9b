#include "simulate/hollow/wire/encoding.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <boost/json.hpp>

#include "api/codec/json.h"
#include "api/codec/json_equal.h"

namespace tools::wire {
namespace {

// The members of `after` that differ, and null for those that it lacks.
boost::json::object changed_members(const boost::json::object& before,
                                    const boost::json::object& after) {
    boost::json::object out;
    for (const auto& member : after) {
        const auto* old = before.if_contains(member.key());
        if (old == nullptr || !api::json_equal(*old, member.value()))
            out[member.key()] = member.value();
    }
    for (const auto& member : before)
        if (!after.contains(member.key())) out[member.key()] = nullptr;
    return out;
}

// Conditions merge by type, so the patch has only their changed members, and their order.
void reduce_conditions(const boost::json::array& before, boost::json::object* patch) {
    boost::json::array order;
    boost::json::array changes;
    for (const auto& condition : patch->at("conditions").as_array()) {
        const auto& type = condition.at("type");
        order.push_back(boost::json::object{{"type", type}});
        const auto* old = std::find_if(before.begin(), before.end(),
                                       [&](const auto& other) { return other.at("type") == type; });
        auto change = old == before.end()
                          ? condition.as_object()
                          : changed_members(old->as_object(), condition.as_object());
        if (change.empty()) continue;
        change["type"] = type;
        changes.push_back(std::move(change));
    }
    (*patch)["$setElementOrder/conditions"] = std::move(order);
    (*patch)["conditions"] = std::move(changes);
}

}  // namespace

std::string_view take_field(std::string_view* message, int number) {
    constexpr std::uint32_t kVarint = 0;
    constexpr std::uint32_t kLengthDelimited = 2;
    const std::string_view all = std::exchange(*message, {});
    google::protobuf::io::CodedInputStream in(reinterpret_cast<const std::uint8_t*>(all.data()),
                                              static_cast<int>(all.size()));
    const auto position = [&] { return static_cast<std::size_t>(in.CurrentPosition()); };
    while (const std::uint32_t tag = in.ReadTag()) {
        const std::uint32_t type = tag & 7;
        const std::size_t begin = position();
        std::uint64_t value = 0;
        if ((type != kVarint && type != kLengthDelimited) || !in.ReadVarint64(&value)) break;
        const auto content =
            type == kVarint ? all.substr(begin, position() - begin) : all.substr(position(), value);
        if (type == kLengthDelimited) (void)in.Skip(static_cast<int>(content.size()));
        if (static_cast<int>(tag >> 3) != number) continue;
        *message = all.substr(position());
        return content;
    }
    return {};
}

std::string_view unwrap(std::string_view envelope) {
    constexpr std::string_view kMagic("k8s\0", 4);
    constexpr int kRawField = 2;
    if (!envelope.starts_with(kMagic)) return {};
    return field(envelope.substr(kMagic.size()), kRawField);
}

bool is_ready(std::string_view object, int conditions_field) {
    std::string_view status = field(object, kStatusField);
    while (!status.empty()) {
        const auto condition = take_field(&status, conditions_field);
        if (field(condition, 1) == "Ready") return field(condition, 2) == "True";
    }
    return false;
}

std::string status_patch(const google::protobuf::Message& before,
                         const google::protobuf::Message& after, std::string_view uid) {
    const boost::json::value old = api::to_value(before);
    auto status = changed_members(old.as_object(), api::to_value(after).as_object());
    if (status.empty()) return {};
    const auto* old_conditions = old.as_object().if_contains("conditions");
    if (old_conditions != nullptr && status.contains("conditions"))
        reduce_conditions(old_conditions->as_array(), &status);
    boost::json::object patch;
    if (!uid.empty()) patch["metadata"].emplace_object()["uid"] = uid;
    patch["status"] = std::move(status);
    return boost::json::serialize(patch);
}

}  // namespace tools::wire
