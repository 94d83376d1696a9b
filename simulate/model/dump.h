#pragma once
// Dump: the input, decoded and completed, from which any number of runs can start. Pure.

#include "simulate/input/input.h"
#include "simulate/input/objects.h"
#include "simulate/model/custom_workloads.h"

namespace simulate {

struct Dump {
    // Errors name the object's origin.
    static base::Result<Dump> decode(Input input);

    // Adds or replaces an object of a modeled kind.
    void set(const api::ObjectPtr& object);
    // The template that a dumped pod was created from; null if the dump lacks it.
    const api::core::PodTemplateSpec* template_of(const Pod& pod) const;
    // Whether one of the manifests is that of a workload.
    bool has_manifest_workloads() const;
    bool may_lack_pdbs() const { return !rest.lists_pdbs && has_pods; }

    // What has a UID and a modeled kind, by kind and by id_of().
    Objects objects;
    std::map<std::string, api::ObjectPtr> by_id;
    // All other objects, including the manifests.
    Input rest;
    std::set<std::string> manifests;  // their IDs
    std::vector<CustomWorkload> custom_workloads;
    // The custom resource that owns or scales an object. Both are IDs.
    std::map<std::string, std::string> managers;
    bool has_pods = false;
    bool lacks_nodes = false;  // so they are invented, or are those of the default cluster
};

// A dumped object in its stored version, with its defaults. InvalidArgument if it is invalid.
base::Result<std::shared_ptr<api::Message>> decode_dumped(const api::ResourceInfo& resource,
                                                          const json::value& value);

// Rebuilds what the pods show that the dump lacks: ReplicaSets, revisions, classes and volumes.
// Removes references to other missing owners, since the garbage collector would act on them.
void complete(Dump* dump);
// Adds the nodes that the pods run on, for a dump that has none.
void invent_nodes(Dump* dump);

}  // namespace simulate
