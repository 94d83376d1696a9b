#include "controllers/housekeeping/aggregated_apis.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json.hpp>

#include "api/client/batch.h"
#include "api/client/query.h"
#include "api/proto/apiregistration_v1.pb.h"
#include "api/status.h"

namespace controllers {
namespace {

using APIService = ::k8s::io::kube_aggregator::pkg::apis::apiregistration::v1::APIService;

// Those that another server serves, the highest version priority first.
std::vector<api::Ptr<APIService>> remote_services(const api::Informer& informer) {
    auto out = api::Informer::all_as<APIService>(informer.list());
    std::erase_if(out, [](const auto& service) {
        const auto& spec = service->spec();
        return !spec.has_service() || std::ranges::any_of(api::all_resources(), [&](const auto& r) {
            return r.group == spec.group() && r.version == spec.version();
        });
    });
    std::stable_sort(out.begin(), out.end(), [](const auto& a, const auto& b) {
        return a->spec().versionpriority() > b->spec().versionpriority();
    });
    return out;
}

}  // namespace

AggregatedApis::AggregatedApis(std::shared_ptr<api::Client> client, api::Informers& informers)
    : client_(std::move(client)), api_services_(informers.of<APIService>()) {}

base::Awaitable<void> AggregatedApis::discover() {
    std::erase_if(discovered_,
                  [this](const auto& entry) { return api_services_.get(entry.first) == nullptr; });
    std::vector<base::Task<void>> queries;
    for (const auto& service : remote_services(api_services_))
        queries.push_back(discover_one(service));
    if (!queries.empty()) (void)co_await api::run_all(std::move(queries));
}

base::Task<void> AggregatedApis::discover_one(api::ObjectPtr api_service) {
    const auto service = api::as<APIService>(api_service);
    std::string path = "/apis/" + api::path_part(service->spec().group()) + "/" +
                       api::path_part(service->spec().version());
    const auto list = co_await client_->get_json(std::move(path));
    Discovered& state = discovered_[service->metadata().name()];
    if (!list)
        state.last_error = list.error().message;
    else if (auto resources = parse(*service, *list))
        state.resources = std::move(*resources);
    else
        state.last_error = resources.error().message;
    co_return base::Status();
}

base::Result<std::vector<const api::ResourceInfo*>> AggregatedApis::parse(
    const api::Message& api_service, const boost::json::value& list) {
    if (!list.is_object() || !list.get_object().contains("resources"))
        return base::invalid_argument("the response is not an APIResourceList");
    api::meta::APIResourceList parsed;
    TRY_VOID(api::from_value(list, &parsed));
    const auto& spec = api::as<APIService>(api_service).spec();
    std::vector<const api::ResourceInfo*> out;
    for (const auto& resource : parsed.resources()) {
        if (resource.name().empty() || resource.name().find('/') != std::string::npos) continue;
        api::ResourceInfo info;
        info.group = intern(spec.group());
        info.version = intern(spec.version());
        info.kind = intern(resource.kind());
        info.plural = intern(resource.name());
        info.namespaced = resource.namespaced();
        info.message_name = api::kCustomObject;
        std::string identity =
            fmt::format("{} {} {} {}", info.api_version(), info.plural, info.kind, info.namespaced);
        for (const auto& verb : resource.verbs().items()) {
            info.verbs.push_back(intern(verb));
            identity += " " + verb;
        }
        if (info.has_verb("delete"))
            out.push_back(&infos_.try_emplace(std::move(identity), std::move(info)).first->second);
    }
    return out;
}

base::Task<void> AggregatedApis::annotate() {
    const auto services = remote_services(api_services_);
    for (const auto& service : services) {
        const auto it = discovered_.find(service->metadata().name());
        if (it == discovered_.end() || !it->second.resources) continue;
        const bool has_objects = !it->second.resources->empty();
        if (has_objects == (api::annotation(*service, kHasObjectsAnnotation) == "true")) continue;
        std::string patch = fmt::format(R"({{"metadata":{{"annotations":{{"{}":{}}}}}}})",
                                        kHasObjectsAnnotation, has_objects ? "\"true\"" : "null");
        CO_TRY_VOID(co_await client_->patch(api_services_.resource(), std::string(),
                                            service->metadata().name(), api::PatchType::kMerge,
                                            std::move(patch), std::string()));
    }
    co_return base::Status();
}

std::vector<const api::ResourceInfo*> AggregatedApis::resources() const {
    std::vector<const api::ResourceInfo*> out;
    std::set<std::string> seen;
    for (const auto& service : remote_services(api_services_)) {
        const auto it = discovered_.find(service->metadata().name());
        if (it == discovered_.end() || !it->second.resources) continue;
        for (const auto* resource : *it->second.resources)
            if (seen.insert(resource->qualified()).second) out.push_back(resource);
    }
    return out;
}

base::Status AggregatedApis::check_complete() const {
    std::string missing;
    for (const auto& service : remote_services(api_services_)) {
        const auto it = discovered_.find(service->metadata().name());
        const bool queried = it != discovered_.end();
        if (queried &&
            (it->second.resources || api::annotation(*service, kHasObjectsAnnotation) != "true"))
            continue;
        missing += fmt::format("{}{}/{}: {}", missing.empty() ? "" : ", ", service->spec().group(),
                               service->spec().version(),
                               queried ? it->second.last_error : "not queried yet");
    }
    if (missing.empty()) return {};
    return base::unavailable("unable to retrieve the complete list of server APIs: " + missing);
}

}  // namespace controllers
