// What a claim's status says of the devices that it got.

#include <algorithm>

#include "api/util.h"
#include "scheduler/devices/allocator.h"

namespace scheduler {
namespace {

using api::core::NodeSelector;
using api::core::NodeSelectorRequirement;

template <class Requirements>
void add_new(const google::protobuf::RepeatedPtrField<NodeSelectorRequirement>& from,
             Requirements* to) {
    for (const auto& one : from)
        if (std::none_of(to->begin(), to->end(),
                         [&](const auto& other) { return api::same(one, other); }))
            *to->Add() = one;
}

// Which nodes can reach all of them; no terms: any.
NodeSelector nodes_of(const std::vector<Chosen>& chosen, const std::string& node) {
    NodeSelector out;
    auto* term = out.add_nodeselectorterms();
    for (const auto& [wish, offer] : chosen) {
        const auto& spec = offer->slice->spec();
        const bool each = spec.perdevicenodeselection();
        const auto& name = each ? offer->device->nodename() : spec.nodename();
        if (!name.empty() || offer->device->bindstonode()) {
            term->Clear();
            auto* field = term->add_matchfields();
            field->set_key("metadata.name");
            field->set_operator_("In");
            field->add_values(node);
            return out;
        }
        const auto& selector = each ? offer->device->nodeselector() : spec.nodeselector();
        // The API takes one term.
        for (const auto& more : selector.nodeselectorterms()) {
            add_new(more.matchfields(), term->mutable_matchfields());
            add_new(more.matchexpressions(), term->mutable_matchexpressions());
        }
    }
    if (term->matchfields().empty() && term->matchexpressions().empty())
        out.clear_nodeselectorterms();
    return out;
}

// The ways that were taken, in the order of the requests.
std::vector<const Wish*> wishes_of(const std::vector<Chosen>& chosen) {
    std::vector<const Wish*> out;
    for (const auto& [wish, offer] : chosen)
        if (out.empty() || out.back() != wish) out.push_back(wish);
    return out;
}

void add_configuration(const WantedClaim& claim, const std::vector<Chosen>& chosen,
                       devices::DeviceAllocationResult* out) {
    const auto wishes = wishes_of(chosen);
    std::vector<const devices::DeviceClass*> done;
    for (const auto* wish : wishes) {
        if (std::find(done.begin(), done.end(), wish->kind.get()) != done.end()) continue;
        done.push_back(wish->kind.get());
        for (const auto& config : wish->kind->spec().config()) {
            auto* one = out->add_config();
            one->set_source("FromClass");
            *one->mutable_deviceconfiguration() = config.deviceconfiguration();
            for (const auto* other : wishes)
                if (other->kind == wish->kind) one->add_requests(other->name);
            // None means all.
            if (one->requests_size() == std::ssize(wishes)) one->clear_requests();
        }
    }
    for (const auto& config : claim.claim->spec().devices().config()) {
        const auto& names = config.requests();
        if (!names.empty() &&
            std::ranges::none_of(wishes, [&](const Wish* wish) { return concerns(names, *wish); }))
            continue;
        auto* one = out->add_config();
        one->set_source("FromClaim");
        if (!std::ranges::all_of(wishes, [&](const Wish* wish) { return concerns(names, *wish); }))
            *one->mutable_requests() = names;
        *one->mutable_deviceconfiguration() = config.deviceconfiguration();
    }
}

}  // namespace

devices::AllocationResult result_of(const WantedClaim& claim, const std::vector<Chosen>& chosen,
                                    const std::string& node) {
    devices::AllocationResult out;
    for (const auto& [wish, offer] : chosen) {
        auto* result = out.mutable_devices()->add_results();
        result->set_request(wish->name);
        result->set_driver(offer->id.driver);
        result->set_pool(offer->id.pool);
        result->set_device(offer->id.name);
        if (wish->as_admin) result->set_adminaccess(true);
        for (const auto& toleration : wish->tolerations)
            *result->add_tolerations() = toleration;
        *result->mutable_bindingconditions() = offer->device->bindingconditions();
        *result->mutable_bindingfailureconditions() = offer->device->bindingfailureconditions();
        if (!offer->device->allowmultipleallocations()) continue;
        result->set_shareid("");
        const Capacities amounts = consumption_of(*offer->device, wish->capacity).value();
        for (const auto& [name, amount] : amounts)
            (*result->mutable_consumedcapacity())[name] = amount.to_message();
    }
    add_configuration(claim, chosen, out.mutable_devices());
    if (auto nodes = nodes_of(chosen, node); nodes.nodeselectorterms_size() > 0)
        *out.mutable_nodeselector() = std::move(nodes);
    return out;
}

}  // namespace scheduler
