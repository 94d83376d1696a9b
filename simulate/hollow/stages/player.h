#pragma once
// StagePlayer: lets objects go through stages: each enters the one that it matches, waits, and is
// changed as that says; a change of the object begins the choice anew. Nodes and pods are those of
// hollow nodes. Lives on the given loop; the client belongs to the same loop.

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "api/client/controller.h"
#include "api/client/events.h"
#include "simulate/hollow/stages/stage.h"

namespace tools::stages {

struct StagePlayerOptions {
    std::vector<Stage> stages;
    // The number of a node that is played; nullopt: it is somebody else's.
    std::function<std::optional<int>(const std::string& node)> number_of;
    int workers = 64;
};

class StagePlayer final : public api::Controller {
  public:
    StagePlayer(base::Loop& loop, std::shared_ptr<api::Client> client, StagePlayerOptions options);
    ~StagePlayer() override;

    void start() override;
    base::Awaitable<void> stop() override;
    // Call it when number_of() begins to know `node`.
    void resume(const std::string& node);

  private:
    class Place;
    // The stage that an object is in, as of a version of it.
    struct Scene {
        std::string version;
        const Stage* stage = nullptr;  // null: played, or there is none
        base::SteadyTime due{};
    };

    void follow(const api::ResourceInfo& resource);
    bool is_played(const api::Message& object) const;
    base::Task<void> reconcile(std::string key) override;
    void enter(const std::string& key, const api::ObjectPtr& object);
    base::Task<void> play(const Stage* stage, api::ObjectPtr object);
    base::Task<void> finalizers(const FinalizerStep* step, api::ObjectPtr object);
    base::Task<void> patch(const Stage* stage, const PatchStep* step, api::ObjectPtr object,
                           const boost::json::value* shown);
    base::Task<void> apply(const ApplyStep* step, api::ObjectPtr object,
                           const boost::json::value* shown);
    std::string free_pod_ip(const std::string& uid);

    std::shared_ptr<api::Client> client_;
    StagePlayerOptions options_;
    api::Informers informers_;
    api::EventRecorder events_;
    base::Random random_;
    const std::string started_;
    std::vector<const api::ResourceInfo*> resources_;
    std::map<std::string, Scene> scenes_;         // one an object
    std::map<std::string, std::string> pod_ips_;  // by uid
    std::set<std::string> used_ips_;
    std::uint32_t next_ip_ = 0;
};

}  // namespace tools::stages
