#pragma once
// Trimmer: reduces objects to what scheduling reads, before an informer caches them. The View owns
// one. Pure; one thread. Never write a trimmed object back to the API server.
//
// Every trimmed object keeps its name, namespace, UID, resourceVersion and generation. In addition:
//   an assigned pod   its inline disks; everything else is in its PodInfo
//   a node            labels, spec, allocatable resources and declared features; see images_of()
//   a Service, ReplicationController, ReplicaSet or StatefulSet   spec.selector
// Pods without a node, and all other kinds, stay complete.

#include <string>

#include "api/client/informer.h"
#include "scheduler/images.h"
#include "scheduler/node_info.h"

namespace scheduler {

// Extenders may have to be sent complete objects.
struct TrimOptions {
    bool keep_pods = false;
    bool keep_nodes = false;
};

// Removes the largest parts of an assigned pod that a Trimmer does not read, before it is decoded.
api::InformerOptions informer_options(TrimOptions options, const api::ResourceInfo& resource);

class Trimmer {
  public:
    explicit Trimmer(TrimOptions options = {}) : options_(options) {}

    // `object` is as the API server sent it. `previous`, an earlier revision of a pod, saves work.
    api::ObjectPtr trim(api::ObjectPtr object, const PodInfo* previous = nullptr);

    // What was read from a pod or a node before it was trimmed. The argument must be a result of
    // trim(), or a copy of that pointer.
    static PodInfoPtr info_of(const api::ObjectPtr& pod);
    static NodeImages images_of(const api::ObjectPtr& node);

  private:
    api::ObjectPtr trim_pod(const PodPtr& pod, const PodInfo* previous);
    api::ObjectPtr trim_node(NodePtr node);

    TrimOptions options_;
    PodShapes shapes_;
    Interner<std::string> image_names_;
};

}  // namespace scheduler
