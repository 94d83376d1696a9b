#pragma once
// Webhooks: the fail-closed admission webhooks of the input. None is called. One rejects the
// creations that it matches while its Service has no serving pod, and otherwise allows them.

#include "api/proto/core_v1_service.pb.h"
#include "apiserver/admission/webhook.h"
#include "simulate/model/mirror.h"

namespace simulate {

class Webhooks {
  public:
    // Both outlive it.
    Webhooks(const Mirror& mirror, apiserver::CacheSet& caches)
        : mirror_(mirror), caches_(caches) {}

    // Adds or replaces a Mutating- or ValidatingWebhookConfiguration that has its defaults.
    void set(const api::Message& configuration);
    // Until this call, they reject nothing, since manifests have no order of installation.
    void enforce() { is_enforced_ = true; }
    bool is_backend(const api::core::Service& service) const;
    // The one that rejects creating `object`, or that subresource of it; null if none does. Its
    // matchConditions are assumed to hold.
    const apiserver::Webhook* rejecting(const api::Message& object,
                                        const std::string& subresource = "") const;

  private:
    bool is_down(const apiserver::WebhookServer& server) const;

    const Mirror& mirror_;
    apiserver::CacheSet& caches_;
    std::map<std::string, std::vector<apiserver::Webhook>> by_configuration_;
    bool is_enforced_ = false;
};

// What a client gets from a webhook that is down.
base::Error webhook_error(const apiserver::Webhook& webhook);

}  // namespace simulate
