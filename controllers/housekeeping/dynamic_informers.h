#pragma once
// DynamicInformers: informers for resources that come and go at run time. Nobody waits for them to
// sync, so check has_synced() before concluding anything from a cache. Owned by a controller and
// used on its loop; await stop() before destruction. Of custom objects they keep only the metadata.

#include <functional>
#include <memory>
#include <vector>

#include "api/client/informer.h"

namespace controllers {

class DynamicInformers {
  public:
    using Callback = std::function<void(api::Informer&)>;

    // `on_added` runs before an informer starts. After `on_removed`, which may be empty, no
    // reference to the informer may be kept, except by its own handlers.
    DynamicInformers(base::Loop& loop, std::shared_ptr<api::Client> client, Callback on_added,
                     Callback on_removed);

    // Runs informers for exactly these resources, which outlive this object. Removals come first.
    void set(const std::vector<const api::ResourceInfo*>& resources);
    base::Awaitable<void> stop();

  private:
    base::Awaitable<void> retire(std::shared_ptr<api::Informer> informer);

    base::Loop& loop_;
    std::shared_ptr<api::Client> client_;
    Callback on_added_;
    Callback on_removed_;
    // In the order of their start, which unlike that of addresses is the same in every run.
    std::vector<std::pair<const api::ResourceInfo*, std::shared_ptr<api::Informer>>> running_;
    std::vector<std::shared_ptr<api::Informer>> retiring_;
    base::TaskGroup tasks_;
};

}  // namespace controllers
