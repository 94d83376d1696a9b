#pragma once
// What the controllers' shared informers keep of each resource. Cached Pods, Nodes, Secrets,
// ConfigMaps and custom objects are partial (api/client/field_filter.h): controllers change them
// with patches. A controller that needs a removed field reads the object from the API server, or
// takes the field off the list in cache_options.cc. Any thread.

#include "api/client/informer.h"

namespace controllers {

api::InformerOptions cache_options(const api::ResourceInfo& resource);

}  // namespace controllers
