#pragma once
// Conditions, as the status of pods, namespaces and others has them.

#include <algorithm>
#include <chrono>
#include <string>
#include <string_view>

#include "api/object.h"

namespace api {

// The first condition of that type, or null. It points into `all`.
template <class Conditions>
const typename Conditions::value_type* find_condition(const Conditions& all,
                                                      std::string_view type) {
    for (const auto& condition : all)
        if (condition.type() == type) return &condition;
    return nullptr;
}

// Whether any condition of that type has the status "True".
template <class Conditions>
bool is_condition_true(const Conditions& all, std::string_view type) {
    return std::any_of(all.begin(), all.end(), [&](const auto& condition) {
        return condition.type() == type && condition.status() == "True";
    });
}

// Says `status` and why, in the condition of that type, which is made when there is none. False
// when it says so already. The transition time is that of the last other status.
template <class Conditions>
bool set_condition(Conditions* all, const std::string& type, const std::string& status,
                   const std::string& reason, const std::string& message,
                   std::chrono::system_clock::time_point now) {
    const auto it =
        std::find_if(all->begin(), all->end(), [&](const auto& c) { return c.type() == type; });
    auto* condition = it == all->end() ? all->Add() : &*it;
    if (condition->status() == status && condition->reason() == reason &&
        condition->message() == message)
        return false;
    if (condition->status() != status) *condition->mutable_lasttransitiontime() = to_time(now);
    condition->set_type(type);
    condition->set_status(status);
    condition->clear_reason();
    condition->clear_message();
    if (!reason.empty()) condition->set_reason(reason);
    if (!message.empty()) condition->set_message(message);
    return true;
}

}  // namespace api
