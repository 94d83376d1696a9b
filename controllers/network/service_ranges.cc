#include "controllers/network/service_ranges.h"

#include <algorithm>

#include "api/conditions.h"
#include "api/util.h"
#include "api/kinds/addresses.h"
#include "controllers/patches.h"

namespace controllers {
namespace {

using api::networking::IPAddress;
using kinds::WrittenNetwork;

constexpr const char* kFinalizer = "networking.k8s.io/service-cidr-finalizer";

std::vector<WrittenNetwork> networks_of(const ServiceRange& range) {
    std::vector<WrittenNetwork> out;
    for (const auto& text : range.spec().cidrs())
        if (const auto network = kinds::read_cidr(text)) out.push_back(*network);
    return out;
}

// Services never get the network address, nor an IPv4 broadcast address.
bool can_allocate(const WrittenNetwork& network, const kinds::Address& ip) {
    if (!network.holds(ip) || ip == ip.network(network.length)) return false;
    kinds::Address inverse = ip;
    for (std::size_t i = 0; i < 4; ++i)
        inverse.bytes[i] ^= 0xFF;
    return !ip.v4 || inverse != inverse.network(network.length);
}

class ServiceRanges final : public api::Controller {
  public:
    ServiceRanges(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
                  base::Millis grace)
        : Controller("service-cidr-controller", loop, 1),
          client_(std::move(client)),
          ranges_(informers.of<ServiceRange>()),
          addresses_(informers.of<IPAddress>()),
          grace_(grace) {
        watch_own(ranges_);
        const auto look_again = [this](const auto&, const auto&) {
            for (const auto& range : ranges_.list())
                if (api::is_deleting(*range)) queue().add(api::meta_of(*range).name());
        };
        ranges_.on_change(look_again);
        addresses_.on_change(look_again);
    }

  private:
    base::Task<void> reconcile(std::string name) override {
        const auto range = ranges_.get_as<ServiceRange>(name);
        if (range == nullptr) co_return base::Status();
        if (api::is_deleting(*range)) co_return co_await end(range);
        if (!api::has_finalizer(*range, kFinalizer)) {
            auto next = api::copy(*range);
            next->mutable_metadata()->add_finalizers(kFinalizer);
            CO_TRY_VOID(co_await client_->update<ServiceRange>(std::move(next)));
            co_return base::Status();
        }
        co_return co_await say(range, "True", "", "Kubernetes Service CIDR is ready");
    }

    base::Task<void> say(api::Ptr<ServiceRange> range, const char* status, const char* reason,
                         const char* message) {
        auto next = api::copy(*range);
        if (!api::set_condition(next->mutable_status()->mutable_conditions(), "Ready", status,
                                reason, message, api::wall_now()))
            co_return base::Status();
        co_return co_await apply_condition(client_, *next, "Ready", "service-cidr-controller");
    }

    base::Task<void> end(api::Ptr<ServiceRange> range) {
        if (!api::has_finalizer(*range, kFinalizer)) co_return base::Status();
        if (!is_dispensable(*range, api::Informer::all_as<ServiceRange>(ranges_.list()),
                            api::Informer::all_as<IPAddress>(addresses_.list())))
            co_return co_await say(range, "False", "Terminating",
                                   "There are still IPAddresses referencing the ServiceCIDR, "
                                   "please remove them or create a new ServiceCIDR");
        const auto since = api::wall_now() - api::from_time(range->metadata().deletiontimestamp());
        if (since < grace_) {
            queue().add_after(range->metadata().name(),
                              std::chrono::ceil<base::Millis>(grace_ - since));
            co_return base::Status();
        }
        auto next = api::copy(*range);
        api::remove_finalizer(next.get(), kFinalizer);
        CO_TRY_VOID(co_await client_->update<ServiceRange>(std::move(next)));
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::Informer& ranges_;
    api::Informer& addresses_;
    const base::Millis grace_;
};

}  // namespace

bool is_dispensable(const ServiceRange& range, const std::vector<api::Ptr<ServiceRange>>& all,
                    const std::vector<api::Ptr<IPAddress>>& addresses) {
    std::vector<WrittenNetwork> others;
    for (const auto& other : all)
        if (other->metadata().name() != range.metadata().name() && !api::is_deleting(*other))
            for (const auto& network : networks_of(*other))
                others.push_back(network);
    const auto hold = [](const std::vector<WrittenNetwork>& networks, const kinds::Address& ip) {
        return std::ranges::any_of(networks,
                                   [&](const auto& one) { return can_allocate(one, ip); });
    };
    const auto own = networks_of(range);
    return std::ranges::none_of(addresses, [&](const auto& one) {
        const auto ip = kinds::read_ip(one->metadata().name());
        return ip && hold(own, ip->address) && !hold(others, ip->address);
    });
}

std::unique_ptr<api::Controller> make_service_ranges(base::Loop& loop,
                                                     std::shared_ptr<api::Client> client,
                                                     api::Informers& informers,
                                                     base::Millis grace) {
    return std::make_unique<ServiceRanges>(loop, std::move(client), informers, grace);
}

}  // namespace controllers
