#include "simulate/model/webhooks.h"

#include <fmt/format.h>

#include "api/status.h"

namespace simulate {

void Webhooks::set(const api::Message& configuration) {
    auto& list = by_configuration_[id_of(configuration)];
    list.clear();
    const auto add = [&](const auto* typed) {
        if (typed == nullptr) return;
        for (const auto& entry : typed->webhooks())
            if (auto webhook = apiserver::read_webhook(entry); !webhook.ignores_failure)
                list.push_back(std::move(webhook));
    };
    namespace admission = api::admissionregistration;
    add(dynamic_cast<const admission::MutatingWebhookConfiguration*>(&configuration));
    add(dynamic_cast<const admission::ValidatingWebhookConfiguration*>(&configuration));
}

bool Webhooks::is_backend(const api::core::Service& service) const {
    for (const auto& [id, list] : by_configuration_)
        for (const auto& webhook : list)
            if (webhook.server.service_name == service.metadata().name() &&
                webhook.server.service_namespace == service.metadata().namespace_())
                return true;
    return false;
}

bool Webhooks::is_down(const apiserver::WebhookServer& server) const {
    const Objects& objects = mirror_.objects();
    const auto service =
        objects.get<api::core::Service>(api::key_of(server.service_namespace, server.service_name));
    // Its Service has been deleted if the input has others of that namespace.
    if (service == nullptr) {
        bool has_others = false;
        objects.each_in<api::core::Service>(server.service_namespace, [&](const auto& other) {
            has_others = has_others || !other.spec().selector().empty();
        });
        return has_others;
    }
    if (service->spec().selector().empty()) return false;
    const auto selector = api::LabelSelector::from_set(service->spec().selector());
    bool serves = false;
    objects.each_in<Pod>(server.service_namespace, [&](const Pod& pod) {
        serves = serves || (selector.matches(pod.metadata().labels()) && is_serving(pod, objects));
    });
    return !serves;
}

const apiserver::Webhook* Webhooks::rejecting(const api::Message& object,
                                              const std::string& subresource) const {
    if (!is_enforced_) return nullptr;
    apiserver::AdmittedWrite write{.asked = &api::resource_of(object.GetDescriptor()),
                                   .subresource = subresource,
                                   .namespace_name = api::meta_of(object).namespace_()};
    for (const auto& [id, list] : by_configuration_)
        for (const auto& webhook : list) {
            if (webhook.filter.wanted_as(write) == nullptr || !is_down(webhook.server)) continue;
            // An Eviction has no labels for an objectSelector.
            write.object.reset(object.New());
            if (subresource.empty()) *api::mutable_meta(write.object.get()) = api::meta_of(object);
            if (const auto shown = webhook.filter.selects(write, caches_);
                !shown || *shown != nullptr)
                return &webhook;
        }
    return nullptr;
}

base::Error webhook_error(const apiserver::Webhook& webhook) {
    return api::unclassified(
        fmt::format("failed calling webhook {:?}: Service {}/{} has no ready pod", webhook.name,
                    webhook.server.service_namespace, webhook.server.service_name));
}

}  // namespace simulate
