#include <fmt/format.h>

#include "api/client/http_client.h"
#include "api/kinds/kind.h"
#include "api/proto/apps_v1.pb.h"
#include "api/schema/conversion/conversion.h"
#include "api/schema/custom_resource.h"
#include "api/status.h"
#include "api/util.h"
#include "base/blocking.h"
#include "hosts/node/config_check.h"
#include "hosts/upstream_flags/translate.h"
#include "tools/coxswain/check_config.h"

namespace tools {
namespace {

void append_errors(const api::ResourceInfo& resource, const api::Message& stored,
                   std::string* out) {
    // A Deployment's history creates no pods.
    if (resource.kind == "ReplicaSet" && api::controller_of(stored) != nullptr &&
        api::as<api::apps::ReplicaSet>(stored).spec().replicas() == 0)
        return;
    const auto object = api::clone(stored);
    kinds::set_defaults(resource, object.get());
    for (const auto& error : kinds::validate_create(resource, *object)) {
        std::string line =
            fmt::format("{} {}: {}", resource.custom ? resource.qualified() : resource.kind,
                        api::key_of(stored), kinds::text_of({error}));
        std::ranges::replace_if(
            line, [](unsigned char c) { return c < ' '; }, ' ');
        *out += line + "\n";
    }
}

// Adds the CRDs that it meets to `custom`.
base::Task<std::string> validate_resource(api::Client* client, const api::ResourceInfo* resource,
                                          api::CustomResources* custom) {
    using Crd = api::apiextensions::CustomResourceDefinition;
    std::string out;
    api::ListOptions options;
    options.limit = 50;  // each may have megabytes
    do {
        const auto page = co_await client->list(*resource, "", options);
        // The running release does not serve it yet.
        if (!page && api::is_not_found(page.error())) break;
        if (!page) co_return page.error().with_context(resource->qualified());
        for (const auto& object : page->items) {
            append_errors(*resource, *object, &out);
            if (resource == &api::resource_of<Crd>()) custom->set(api::as<Crd>(object));
        }
        options.continue_token = page->continue_token;
    } while (!options.continue_token.empty());
    co_return out;
}

base::Task<std::string> validate_all(std::shared_ptr<api::Client> client) {
    std::string out;
    api::CustomResources custom;
    for (const api::ResourceInfo& resource : api::served_resources()) {
        if (resource.storage_prefix.empty() || !api::is_stored_as_served(resource) ||
            resource.kind == "Pod" || resource.kind == "Event")
            continue;
        CO_TRY(const auto lines, co_await validate_resource(client.get(), &resource, &custom));
        out += lines;
    }
    // A write is validated by the version that the client uses.
    for (const api::ResourceInfo* resource : custom.all()) {
        const auto lines = co_await validate_resource(client.get(), resource, &custom);
        // A conversion webhook may be down. As a line, that is a problem that --force overrides.
        out += lines ? *lines
                     : fmt::format("{}{} for {}: {:?}\n", resource->qualified(), kCannotBeChecked,
                                   api::emulated_release().text(), lines.error().message);
    }
    co_return out;
}

}  // namespace

base::Result<std::string> validate_objects(const std::string& host_directory,
                                           api::Release release) {
    TRY(const MasterHost host, MasterHost::open(host_directory));
    TRY(Spec settings, host.settings());
    TRY(const auto gates,
        hosts::upstream_flags::parse_feature_gates(settings["feature-gates"], release));
    api::emulate(release, gates);
    net::ClientOptions options;
    TRY(options.endpoint, net::Endpoint::parse(host.api_url()));
    options.tls = host.api_tls();
    return base::run_blocking<std::string>(
        [&](base::Loop& loop) { return validate_all(api::make_http_client(loop, options)); });
}

}  // namespace tools
