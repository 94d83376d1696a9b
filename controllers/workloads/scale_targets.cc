#include "controllers/workloads/scale_targets.h"

#include <fmt/format.h>

#include "api/scheme.h"
#include "api/status.h"
#include "controllers/custom_resources.h"

namespace controllers {
namespace {

constexpr int kTries = 5;

}  // namespace

ScaleTargets::ScaleTargets(std::shared_ptr<api::Client> client, api::Informers& informers)
    : client_(std::move(client)) {
    follow(informers.of<api::apiextensions::CustomResourceDefinition>(), &custom_);
}

base::Result<const api::ResourceInfo*> ScaleTargets::find(const std::string& api_version,
                                                          const std::string& kind) const {
    if (std::count(api_version.begin(), api_version.end(), '/') > 1)
        return base::invalid_argument("unexpected GroupVersion string: " + api_version);
    const std::string_view group = api::split_api_version(api_version).group;
    const api::ResourceInfo* out = nullptr;
    const auto look = [&](const api::ResourceInfo& resource) {
        if (resource.kind != kind || resource.group != group) return;
        if (out == nullptr || resource.api_version() == api_version) out = &resource;
    };
    for (const auto& resource : api::all_resources())
        look(resource);
    for (const auto* resource : custom_.all())
        look(*resource);
    if (out != nullptr) return out;
    return base::invalid_argument(
        fmt::format("no matches for kind \"{}\" in group \"{}\"", kind, group));
}

base::Task<ScaleTarget> ScaleTargets::get(std::string api_version, std::string kind,
                                          std::string namespace_name, std::string name) {
    CO_TRY(const auto* resource, find(api_version, kind));
    if (resource->subresource("scale") == nullptr)
        co_return api::not_found(resource->qualified() + "/scale", name);
    co_return co_await read(resource, std::move(namespace_name), std::move(name));
}

base::Task<ScaleTarget> ScaleTargets::read(const api::ResourceInfo* resource,
                                           std::string namespace_name, std::string name) {
    CO_TRY(const auto object,
           co_await client_->get_scale(*resource, std::move(namespace_name), std::move(name)));
    ScaleTarget out;
    out.resource = resource;
    out.scale = api::as<api::autoscaling::Scale>(*object);
    co_return out;
}

base::Task<void> ScaleTargets::set_replicas(ScaleTarget target, std::int32_t replicas) {
    const api::meta::ObjectMeta m = target.scale.metadata();
    for (int i = 1;; ++i) {
        auto wanted = std::make_shared<api::autoscaling::Scale>(target.scale);
        wanted->mutable_spec()->set_replicas(replicas);
        api::ObjectPtr plain = std::move(wanted);
        const auto written =
            co_await client_->update(*target.resource, std::move(plain), std::string("scale"));
        if (written) co_return base::Status();
        if (i == kTries || !api::is_conflict(written.error())) co_return written.error();
        CO_TRY(target, co_await read(target.resource, m.namespace_(), m.name()));
    }
}

}  // namespace controllers
