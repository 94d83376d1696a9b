#include "scheduler/devices/allocator.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "api/device_taints.h"
#include "api/util.h"
#include "scheduler/devices/counters.h"

namespace scheduler {
namespace {

using devices::DeviceAttribute;

// Of a claim, as many as the API takes.
constexpr std::size_t kMostResults = 32;
// Of one node. Claims for which so many combinations are not enough count as not satisfiable there.
constexpr int kMostSteps = 20'000;
// Bounds the depth of the search. Shared devices would allow 8,192.
constexpr int kMaxDevicesPerPod = 1024;
// Charged to the budget for each step, plus one for each device chosen so far.
constexpr std::int64_t kStepCost = 10;
constexpr const char* kTimedOut = "timed out trying to allocate devices";

bool wish_tolerates(const Wish& wish, const devices::DeviceTaint& taint) {
    return std::ranges::any_of(wish.tolerations,
                               [&](const auto& t) { return api::tolerates(t, taint); });
}

bool keeps_away(const devices::DeviceTaint& taint, const Wish& wish) {
    return (taint.effect() == "NoSchedule" || taint.effect() == "NoExecute") &&
           !wish_tolerates(wish, taint);
}

// What only newer schedulers can allocate; "" for all else.
std::string_view beyond_us(const devices::Device& device) {
    if (!device.nodeallocatableresources().empty()) return "devices with nodeAllocatableResources";
    return "";
}

const DeviceAttribute* attribute_of(const Offer& offer, const std::string& name) {
    const auto& attributes = offer.device->attributes();
    if (const auto it = attributes.find(name); it != attributes.end()) return &it->second;
    // The driver's own may go without its name.
    const auto slash = name.find('/');
    if (name.compare(0, slash, offer.id.driver) != 0) return nullptr;
    const auto it = attributes.find(name.substr(slash + 1));
    return it == attributes.end() ? nullptr : &it->second;
}

class Combining {
  public:
    Combining(const std::vector<WantedClaim>& claims, const std::vector<Offer>& offers,
              const Inventory& inventory, std::int64_t* budget)
        : budget_(budget),
          claims_(claims),
          offers_(offers),
          inventory_(inventory),
          counters_(inventory),
          chosen_(claims.size()) {}

    // Fails if a request for all devices cannot be evaluated, or the budget is used up.
    base::Status prepare() {
        for (const auto& claim : claims_)
            for (const auto& ways : claim.requests)
                for (const auto& wish : ways)
                    TRY_VOID(match(claim, wish));
        return {};
    }
    bool run() { return next(0, 0); }
    bool gave_up() const { return steps_ > kMostSteps || *budget_ < 0 || error_ != nullptr; }
    const base::Error* error() const { return error_; }
    std::string_view beyond_us() const { return beyond_us_; }
    const std::vector<std::vector<Chosen>>& chosen() const { return chosen_; }

  private:
    base::Status match(const WantedClaim& claim, const Wish& wish);
    base::Result<bool> matches(const WantedClaim& claim, const Wish& wish, const Offer& offer);
    bool next(std::size_t claim, std::size_t request);
    bool fill(std::size_t claim, std::size_t request, const Wish& wish, std::size_t from,
              std::size_t missing);
    bool has_enough(std::size_t claim, const Wish& wish, std::size_t from, std::size_t missing);
    bool has_room(const Wish& wish, const Offer& offer);
    bool is_free(std::size_t claim, const Wish& wish, const Offer& offer);
    bool keeps_constraints(std::size_t claim, const Wish& wish, const Offer& offer) const;

    std::int64_t* budget_;
    const std::vector<WantedClaim>& claims_;
    const std::vector<Offer>& offers_;
    const Inventory& inventory_;
    SharedCounters counters_;
    std::map<const Wish*, std::vector<const Offer*>> options_;
    std::vector<std::vector<Chosen>> chosen_;  // by claim
    // A selector that fails on a device is an error only if the search reaches that device.
    std::map<std::pair<const Wish*, const Offer*>, base::Error> selector_errors_;
    std::map<std::pair<const Wish*, const Offer*>, Capacities> consumption_;
    const base::Error* error_ = nullptr;  // the one that was reached
    std::string_view beyond_us_;
    int steps_ = 0;
    int depth_ = 0;
};

base::Result<bool> Combining::matches(const WantedClaim& claim, const Wish& wish,
                                      const Offer& offer) {
    for (const auto& selector : wish.selectors) {
        if (gave_up()) return base::not_found(kTimedOut);
        const auto match =
            inventory_.selectors().matches(selector, offer.id.driver, *offer.device, budget_);
        if (!match)
            return match.error().with_context(fmt::format("claim {}, request {}, device {}",
                                                          api::key_of(*claim.claim), wish.name,
                                                          offer.id.text()));
        if (!*match) return false;
    }
    return true;
}

base::Status Combining::match(const WantedClaim& claim, const Wish& wish) {
    auto& options = options_[&wish];
    for (const auto& offer : offers_) {
        if (--*budget_ < 0) return base::not_found(kTimedOut);
        const bool is_whole = offer.pool->is_complete && offer.pool->is_valid;
        if (wish.wants_all && !is_whole)
            return base::not_found(fmt::format(
                "claim {}, request {}: asks for all devices, but resource pool {}/{} is "
                "currently {}",
                api::key_of(*claim.claim), wish.name, offer.pool->driver, offer.pool->name,
                offer.pool->is_complete ? "invalid" : "being updated"));
        if (!is_whole) continue;
        const auto fits = matches(claim, wish, offer);
        if (!fits) {
            if (wish.wants_all || gave_up()) return fits.error();
            selector_errors_.emplace(std::pair(&wish, &offer), fits.error());
            options.push_back(&offer);
            continue;
        }
        if (!*fits) continue;
        if (!wish.capacity.empty() || offer.device->allowmultipleallocations()) {
            *budget_ -= kStepCost * offer.device->capacity_size();
            auto amounts = consumption_of(*offer.device, wish.capacity);
            if (!amounts) continue;
            consumption_[{&wish, &offer}] = std::move(*amounts);
        }
        if (const auto what = scheduler::beyond_us(*offer.device); !what.empty())
            beyond_us_ = what;
        else
            options.push_back(&offer);
    }
    return {};
}

// Of a device that allows multiple allocations.
bool Combining::has_room(const Wish& wish, const Offer& offer) {
    auto sum = inventory_.consumed(offer.id);
    if (!sum) return wish.as_admin;
    // The work is quadratic in a pod's shares of the device, even if it has no capacities.
    constexpr std::int64_t kShareCost = 100;
    const auto add = [&](const Wish* user) {
        *budget_ -= kShareCost + kStepCost * offer.device->capacity_size();
        for (const auto& [name, amount] : consumption_[{user, &offer}])
            (*sum)[name] += amount;
    };
    add(&wish);
    for (const auto& of_claim : chosen_)
        for (const auto& other : of_claim)
            if (other.offer == &offer) add(other.wish);
    return is_within_capacity(*offer.device, *sum);
}

bool Combining::is_free(std::size_t claim, const Wish& wish, const Offer& offer) {
    const bool is_shared = offer.device->allowmultipleallocations();
    if (is_shared ? !has_room(wish, offer) : !wish.as_admin && inventory_.is_taken(offer.id))
        return false;
    std::vector<const Offer*> others;
    for (std::size_t i = 0; i < chosen_.size(); ++i)
        for (const auto& other : chosen_[i]) {
            if (!is_shared && other.offer == &offer && (!wish.as_admin || i == claim)) return false;
            if (!other.wish->as_admin) others.push_back(other.offer);
        }
    *budget_ -= std::ssize(others);
    const auto taints = inventory_.taints_of(offer);
    return std::none_of(taints.begin(), taints.end(),
                        [&](const auto* taint) { return keeps_away(*taint, wish); }) &&
           (wish.as_admin || counters_.suffice(offer, others));
}

bool Combining::keeps_constraints(std::size_t claim, const Wish& wish, const Offer& offer) const {
    for (const auto& constraint : claims_[claim].claim->spec().devices().constraints()) {
        if (!concerns(constraint.requests(), wish)) continue;
        const bool same = constraint.has_matchattribute();
        const std::string& name =
            same ? constraint.matchattribute() : constraint.distinctattribute();
        const auto* own = attribute_of(offer, name);
        if (own == nullptr) return false;
        for (const auto& other : chosen_[claim])
            if (concerns(constraint.requests(), *other.wish) &&
                api::same(*attribute_of(*other.offer, name), *own) != same)
                return false;
    }
    return true;
}

bool Combining::next(std::size_t claim, std::size_t request) {
    if (claim == claims_.size()) return true;
    const auto& requests = claims_[claim].requests;
    if (request == requests.size()) return next(claim + 1, 0);
    return std::any_of(requests[request].begin(), requests[request].end(), [&](const Wish& wish) {
        const auto all = options_[&wish].size();
        const auto count = wish.wants_all ? all : static_cast<std::size_t>(wish.count);
        return count > 0 && count <= all && chosen_[claim].size() + count <= kMostResults &&
               fill(claim, request, wish, 0, count);
    });
}

// False if too few of the options from `from` on go with what is chosen, even each by itself.
bool Combining::has_enough(std::size_t claim, const Wish& wish, std::size_t from,
                           std::size_t missing) {
    const auto& options = options_[&wish];
    for (std::size_t i = from; missing > 0 && i < options.size() && --*budget_ >= 0; ++i) {
        if (selector_errors_.contains({&wish, options[i]})) return true;
        if (keeps_constraints(claim, wish, *options[i]) && is_free(claim, wish, *options[i]))
            --missing;
    }
    return missing == 0;
}

// Devices of one request stand for each other: each combination is tried in one order only.
bool Combining::fill(std::size_t claim, std::size_t request, const Wish& wish, std::size_t from,
                     std::size_t missing) {
    if (missing == 0) return next(claim, request + 1);
    const auto& options = options_[&wish];
    for (std::size_t i = from; i + missing <= options.size(); ++i) {
        ++steps_;
        *budget_ -= kStepCost;
        if (gave_up()) return false;
        if (!is_free(claim, wish, *options[i])) continue;
        if (const auto it = selector_errors_.find({&wish, options[i]});
            it != selector_errors_.end()) {
            error_ = &it->second;
            return false;
        }
        if (!keeps_constraints(claim, wish, *options[i])) continue;
        chosen_[claim].push_back({&wish, options[i]});
        if (++depth_ > kMaxDevicesPerPod) {
            static const auto too_many = base::not_found(
                fmt::format("a pod may have at most {} devices", kMaxDevicesPerPod));
            error_ = &too_many;
            return false;
        }
        // The first device fixes the matched attributes. Without this test, the search would try
        // every subset of a group that is too small.
        const bool is_possible = from > 0 || has_enough(claim, wish, i + 1, missing - 1);
        if (is_possible && fill(claim, request, wish, i + 1, missing - 1)) return true;
        --depth_;
        chosen_[claim].pop_back();
    }
    return false;
}

}  // namespace

base::Result<std::vector<devices::AllocationResult>> Allocator::allocate(
    const api::core::Node& node, std::int64_t* budget) const {
    if (*budget < 0) return base::not_found(kTimedOut);
    const auto offers = pools_->within_reach(node);
    Combining search(claims_, offers, inventory_, budget);
    TRY_VOID(search.prepare());
    if (!search.run()) {
        if (search.error() != nullptr) return *search.error();
        if (search.gave_up()) return base::not_found(kTimedOut);
        if (!search.beyond_us().empty())
            return base::not_found(fmt::format("cannot allocate all claims: {} are not supported",
                                               search.beyond_us()));
        return base::not_found("cannot allocate all claims");
    }
    std::vector<devices::AllocationResult> out;
    for (std::size_t i = 0; i < claims_.size(); ++i)
        out.push_back(result_of(claims_[i], search.chosen()[i], node.metadata().name()));
    return out;
}

}  // namespace scheduler
