#pragma once
// Objects as rows of a meta.k8s.io Table: what `kubectl get` prints. Pure; any thread.

#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include "api/object.h"

namespace kinds {

struct TableOptions {
    std::string version = "v1";  // of meta.k8s.io: "v1" or "v1beta1"
    std::string include_object;  // "", "Metadata", "Object" or "None"
    std::chrono::system_clock::time_point now;
    bool without_columns = false;  // columnDefinitions is null: a watch's later events
};

// The whole Table. `list_meta` is the JSON of its ListMeta.
std::string table_json(const api::ResourceInfo& resource,
                       const std::vector<api::ObjectPtr>& objects, std::string_view list_meta,
                       const TableOptions& options);

// The same in parts: the beginning, the rows with commas between them, and kTableEnd.
std::string table_begin(const api::ResourceInfo& resource, std::string_view list_meta,
                        const TableOptions& options);
std::string table_row(const api::ResourceInfo& resource, const api::Message& object,
                      const TableOptions& options);
// The same for a pod, from its well-formed message. Most of its spec is not decoded.
std::string pod_table_row(std::string_view message, const TableOptions& options);
// The same for a custom resource, from its JSON as a response has it.
std::string custom_table_row(const api::ResourceInfo& resource, std::string_view json,
                             const TableOptions& options);
inline constexpr std::string_view kTableEnd = "]}";

// The object as a PartialObjectMetadata of meta.k8s.io's `version`.
std::string partial_metadata_json(const api::Message& object, std::string_view version = "v1");
// The same from the JSON of its ObjectMeta.
std::string partial_metadata_json(std::string_view metadata, std::string_view version);

}  // namespace kinds
