#pragma once
// Revisions: the templates that an owner has had, as ControllerRevisions, so that it can tell its
// old pods from its new ones and go back (`kubectl rollout undo`). Shared by daemon sets and
// stateful sets. Used on the controller's loop.

#include <set>
#include <string>
#include <vector>

#include "api/proto/apps_v1.pb.h"
#include "api/selector.h"
#include "api/client/client.h"
#include "api/client/workqueue.h"
#include "controllers/selector_index.h"

namespace controllers {

using RevisionPtr = api::Ptr<api::apps::ControllerRevision>;

// On pods: which revision they are of.
inline constexpr const char* kRevisionHash = "controller-revision-hash";

// What a revision holds of a template, as kubectl reads it. Pure.
std::string revision_data(const api::core::PodTemplateSpec& pod_template);
// The template in it; InvalidArgument when there is none. Pure.
base::Result<api::core::PodTemplateSpec> template_of(const api::apps::ControllerRevision& revision);

struct RevisionWish {
    api::ObjectPtr owner;
    api::LabelSelector selector;
    const api::core::PodTemplateSpec* pod_template = nullptr;  // the owner's
    int collisions = 0;                                        // its status' collisionCount
};

struct RevisionHistory {
    std::vector<RevisionPtr> all;  // by number
    RevisionPtr present;           // of the present template
    int collisions = 0;

    // Null when there is none of this name.
    RevisionPtr find(const std::string& name) const;
};

class Revisions {
  public:
    // `queue` is told of owners whose revisions changed by another's hand.
    Revisions(const api::ResourceInfo& owners, std::shared_ptr<api::Client> client,
              api::Informers& informers, api::WorkQueue& queue);

    // To be told of each change of an owner. `selector` is that of `now`.
    void on_owner(const api::ObjectPtr& before, const api::ObjectPtr& now,
                  const base::Result<api::LabelSelector>& selector);
    // Finds the revision of the owner's template, or makes it; one that was there before becomes
    // the newest again.
    base::Task<RevisionHistory> sync(RevisionWish wish);
    // Deletes the oldest beyond `limit`, but for those whose names are in `used`.
    base::Task<void> clean_up(RevisionHistory history, std::set<std::string> used, int limit);

  private:
    base::Task<std::vector<RevisionPtr>> claim(RevisionWish wish);
    base::Task<RevisionPtr> create(RevisionWish wish, std::int64_t number, int* collisions);

    const api::ResourceInfo& resource_;
    std::shared_ptr<api::Client> client_;
    api::Informer& revisions_;
    Members orphans_;
};

}  // namespace controllers
