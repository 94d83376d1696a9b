#pragma once
// MemoryApi: a client with a real API server of its own behind it, on a store in memory. A test can
// make calls fail, hold watches back, and reach into the store. Used on one loop; the server has
// another.

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "api/client/forwarding_client.h"

namespace test {

using Call = api::ClientCall;
using api::ForwardingClient;

class MemoryApi final : public ForwardingClient {
  public:
    // Returns when the server is ready. Plug-ins that need controllers or other objects are off.
    MemoryApi();
    ~MemoryApi() override;

    // Straight to the store, with defaults and without checks. Creates or replaces, status and all.
    api::ObjectPtr put(const std::shared_ptr<api::Message>& object);
    // Whatever its finalizers say.
    void erase(const api::ResourceInfo& resource, const std::string& key);
    // What the store has now; null when nothing.
    api::ObjectPtr find(const api::ResourceInfo& resource, const std::string& key) const;
    template <class T>
    api::Ptr<T> find(const std::string& key) const {
        return api::as<T>(find(api::resource_of<T>(), key));
    }
    // Without what the server began with.
    std::vector<api::ObjectPtr> all(const api::ResourceInfo& resource) const;
    template <class T>
    std::vector<api::Ptr<T>> all() const {
        std::vector<api::Ptr<T>> out;
        for (const auto& object : all(api::resource_of<T>()))
            out.push_back(api::as<T>(object));
        return out;
    }

    // Asked before each call; an error is the call's answer.
    std::function<std::optional<base::Error>(const Call&)> reactor;
    int count(const std::string& verb, const std::string& resource) {
        return calls_[{verb, resource}];
    }

    // Watches are not told of this resource's changes until it is null again.
    void hold(const api::ResourceInfo* resource) { held_ = resource; }
    // Ends all watches in good order.
    void close_watches();
    // A watch from before now is answered with 410.
    void expire_history();

    base::Task<std::shared_ptr<api::WatchStream>> watch(const api::ResourceInfo& resource,
                                                        std::string ns,
                                                        api::WatchOptions options) override;

  private:
    struct Server;
    class Stream;
    explicit MemoryApi(std::unique_ptr<Server> server);
    std::optional<base::Error> refuse(const Call& call) override;

    std::unique_ptr<Server> server_;
    std::map<std::pair<std::string, std::string>, int> calls_;
    const api::ResourceInfo* held_ = nullptr;
    std::vector<std::weak_ptr<Stream>> streams_;
    std::int64_t oldest_ = 0;
};

}  // namespace test
