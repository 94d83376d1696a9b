#pragma once
// The objects that a simulation is given, without those that it must not or cannot use. Secrets
// are dropped here, so that no later stage can reveal their values. Pure.

#include <boost/json/value.hpp>
#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "api/codec/json.h"
#include "base/result.h"
#include "simulate/caveats.h"

namespace simulate {

// Reports how much of a long task is done, from 0 to 1, and what it is doing.
using Progress = std::function<void(double done, const std::string& activity)>;

inline constexpr const char* kSecretsOmitted = "Secrets are not loaded";
inline constexpr const char* kCrdMissing =
    "Kinds without a CRD are not loaded, and their operators do not run";
inline constexpr const char* kInvalidOmitted =
    "Invalid objects that do not affect pods are not loaded";

// It has an apiVersion, a kind, and a name or a generateName.
struct InputObject {
    json::value value;
    std::string origin;  // for errors

    std::string kind() const { return api::string_at(value, "/kind"); }
    std::string uid() const { return api::string_at(value, "/metadata/uid"); }
    // "" until the API server has generated one.
    std::string name() const { return api::string_at(value, "/metadata/name"); }
    // "namespace/name", or "name". A generateName stands in for a missing name.
    std::string key() const;
    // Of a namespaced object: "default" if it states none.
    std::string home() const;
    // Of a namespaced object: as id_of().
    std::string id() const;
    // Whether its API group is one that only a CRD or an aggregated API server can serve.
    bool is_custom() const;
    json::object& metadata() { return value.at("metadata").as_object(); }
    void drop_owners_except(const std::set<std::string>& uids);
};

struct Input {
    // Adds an object, or the items of a List or an array.
    base::Status add(json::value value, const std::string& origin);

    // For a real API server: no manifest is left out or changed, not even a Secret.
    bool keeps_manifests = false;
    std::vector<InputObject> objects;
    std::size_t seen = 0;              // objects, including those that are left out
    bool lists_pdbs = false;           // otherwise, the cluster may have PDBs that the input lacks
    std::map<std::string, int> lists;  // how many it has had, by kind
    Caveats caveats;
    // Of a dump or snapshot: the time of the last activity that it shows.
    std::optional<std::chrono::system_clock::time_point> taken_at;
};

// An RFC 3339 time from 1970 to 2200. InvalidArgument.
base::Result<std::chrono::system_clock::time_point> parse_calendar_time(std::string_view text);

}  // namespace simulate
