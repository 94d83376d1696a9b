#pragma once
// AggregatedApis: the deletable resources of aggregated API servers, learned from discovery. Owned
// by a controller and used on its loop. The resources that it returns live as long as it does.
//
// A server that is down keeps the resources that it last reported. One that has not responded to
// this instance yet matters only if its APIService carries kHasObjectsAnnotation, so a dead metrics
// API blocks nothing.

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "api/client/informer.h"

namespace controllers {

// "true" on an APIService whose server has reported deletable resources.
inline constexpr const char* kHasObjectsAnnotation = "coxswain/has-deletable-resources";

class AggregatedApis {
  public:
    AggregatedApis(std::shared_ptr<api::Client> client, api::Informers& informers);

    api::Informer& api_services() { return api_services_; }

    // Queries every server. Calls may overlap; failures show in check_complete().
    base::Awaitable<void> discover();
    // Brings kHasObjectsAnnotation up to date for the next leader. Needs permission to patch.
    base::Task<void> annotate();

    // One version of each resource, the one with the highest priority.
    std::vector<const api::ResourceInfo*> resources() const;
    // Unavailable, naming the group versions, if there may be objects that resources() omits.
    base::Status check_complete() const;

  private:
    struct Discovered {
        std::optional<std::vector<const api::ResourceInfo*>> resources;
        std::string last_error;
    };

    base::Task<void> discover_one(api::ObjectPtr api_service);
    base::Result<std::vector<const api::ResourceInfo*>> parse(const api::Message& api_service,
                                                              const boost::json::value& list);
    std::string_view intern(const std::string& word) { return *words_.insert(word).first; }

    std::shared_ptr<api::Client> client_;
    api::Informer& api_services_;
    std::map<std::string, Discovered> discovered_;  // by the name of the APIService
    // Never shrink: informers and requests refer to their entries.
    std::map<std::string, api::ResourceInfo> infos_;
    std::set<std::string> words_;
};

}  // namespace controllers
