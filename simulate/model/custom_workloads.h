#pragma once
// The manifests of custom resources that own or scale pods. Their operators do not run, so no
// verdict covers them. They are recognized by the names of their fields. Pure.

#include <optional>
#include <string>

#include "simulate/input/input.h"

namespace simulate {

struct CustomWorkload {
    // Nullopt for any other object, and for a dumped one, since a dump has its pods.
    static std::optional<CustomWorkload> of(const InputObject& object);

    std::string id;
    std::string target;    // the workload that it names, or ""
    json::value metadata;  // its annotations may state an objective
};

// The ID of the Deployment or StatefulSet that an HPA or a custom resource names; otherwise "".
std::string scale_target_of(const InputObject& object);

}  // namespace simulate
