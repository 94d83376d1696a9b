#include "scheduler/devices/requests.h"

#include <fmt/format.h>

#include <algorithm>

namespace scheduler {
namespace {

// `from`: of a request or of one of its alternatives; both have these fields.
template <class From>
base::Result<Wish> read(const From& from, const std::string& request, const std::string& name,
                        const Objects& objects) {
    Wish out;
    out.name = name;
    out.request = request;
    out.kind = objects.get<devices::DeviceClass>(from.deviceclassname());
    if (out.kind == nullptr)
        return base::invalid_argument(fmt::format("request {}: device class {} does not exist",
                                                  name, from.deviceclassname()));
    for (const auto& [capacity, amount] : from.capacity().requests())
        out.capacity[capacity] = api::Quantity::from(amount);
    for (const auto* selectors : {&out.kind->spec().selectors(), &from.selectors()})
        for (const auto& selector : *selectors)
            out.selectors.push_back(selector.cel().expression());
    out.wants_all = from.allocationmode() == "All";
    out.count = std::max<std::int64_t>(1, from.count());
    out.tolerations.assign(from.tolerations().begin(), from.tolerations().end());
    return out;
}

base::Result<std::vector<Wish>> read_request(const devices::DeviceRequest& request,
                                             const Objects& objects) {
    std::vector<Wish> out;
    if (request.has_exactly()) {
        TRY(auto wish, read(request.exactly(), request.name(), request.name(), objects));
        wish.as_admin = request.exactly().adminaccess();
        out.push_back(std::move(wish));
    }
    for (const auto& choice : request.firstavailable()) {
        TRY(auto wish, read(choice, request.name(), request.name() + "/" + choice.name(), objects));
        out.push_back(std::move(wish));
    }
    return out;
}

}  // namespace

base::Result<WantedClaim> read_claim(api::Ptr<devices::ResourceClaim> claim,
                                     const Objects& objects) {
    WantedClaim out;
    for (const auto& request : claim->spec().devices().requests()) {
        TRY(auto ways, read_request(request, objects));
        out.requests.push_back(std::move(ways));
    }
    out.claim = std::move(claim);
    return out;
}

bool concerns(const google::protobuf::RepeatedPtrField<std::string>& requests, const Wish& wish) {
    return requests.empty() || std::ranges::any_of(requests, [&](const auto& name) {
               return name == wish.request || name == wish.name;
           });
}

}  // namespace scheduler
