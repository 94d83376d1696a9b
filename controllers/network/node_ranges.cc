#include "controllers/network/node_ranges.h"

#include <map>
#include <set>

#include <fmt/format.h>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "api/proto/core_v1_node.pb.h"
#include "api/status.h"
#include "base/conditions.h"

namespace controllers {
namespace {

using api::core::Node;

class NodeRanges final : public api::Controller {
  public:
    NodeRanges(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
               api::EventRecorder& events, std::vector<AddressBlocks> blocks)
        : Controller("node-ipam-controller", loop, 1),
          client_(std::move(client)),
          events_(events),
          nodes_(informers.of<Node>()),
          blocks_(std::move(blocks)) {
        // Before the first one is given, all nodes that are there have been seen.
        const auto track = [this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
            const auto& node = api::as<Node>(now != nullptr ? *now : *before);
            if (now == nullptr || !node.spec().podcidrs().empty()) {
                end_wait(node.metadata().name());
                if (const auto reserved = reserved_.extract(node.metadata().name()))
                    give_back(reserved.mapped());
            }
            for (const auto& range : node.spec().podcidrs())
                for (auto& each : blocks_)
                    now != nullptr ? each.take(range) : each.free(range);
            if (now != nullptr && node.spec().podcidrs().empty())
                queue().add(node.metadata().name());
        };
        nodes_.on_change(track);
        nodes_.on_quarantined(track);  // its CIDRs must not go to another node
    }
    // The next leader reports for itself.
    ~NodeRanges() override { base::report_success(base::ConditionType::kPodCidrs); }

  private:
    base::Task<void> reconcile(std::string key) override {
        const auto node = nodes_.get_as<Node>(key);
        if (node == nullptr || !node->spec().podcidrs().empty() || api::is_deleting(*node))
            co_return base::Status();
        CO_TRY(const auto ranges, reserve(*node));
        const boost::json::value body{
            {"spec",
             {{"podCIDR", ranges.front()},
              {"podCIDRs", boost::json::array(ranges.begin(), ranges.end())}}}};
        const auto done =
            co_await client_->patch(api::resource_of<Node>(), "", key, api::PatchType::kStrategic,
                                    api::json_text(body), std::string());
        if (done) co_return base::Status();
        if (!api::is_not_found(done.error())) tell(*node, "CIDRAssignmentFailed");
        co_return done.error();
    }

    // A failed patch may have been applied, so a node keeps the same CIDRs for every attempt until
    // the cache shows the outcome.
    base::Result<std::vector<std::string>> reserve(const Node& node) {
        if (const auto it = reserved_.find(node.metadata().name()); it != reserved_.end())
            return it->second;
        std::vector<std::string> ranges;
        for (auto& blocks : blocks_) {
            auto range = blocks.give();
            if (!range) {
                give_back(ranges);
                tell(node, "CIDRNotAvailable");
                waiting_.insert(node.metadata().name());
                base::report_failure(base::ConditionType::kPodCidrs, "", "--cluster-cidr is full");
                return base::unavailable("no free pod CIDR is left in --cluster-cidr");
            }
            ranges.push_back(std::move(*range));
        }
        reserved_[node.metadata().name()] = ranges;
        return ranges;
    }

    void end_wait(const std::string& node) {
        if (waiting_.erase(node) > 0 && waiting_.empty())
            base::report_success(base::ConditionType::kPodCidrs);
    }

    void give_back(const std::vector<std::string>& ranges) {
        for (std::size_t i = 0; i < ranges.size(); ++i)
            blocks_[i].free(ranges[i]);
    }

    void tell(const Node& node, const char* what) {
        events_.normal(node, what,
                       fmt::format("Node {} status is now: {}", node.metadata().name(), what));
    }

    std::shared_ptr<api::Client> client_;
    api::EventRecorder& events_;
    api::Informer& nodes_;
    std::vector<AddressBlocks> blocks_;
    std::map<std::string, std::vector<std::string>> reserved_;  // by node, one for each of blocks_
    std::set<std::string> waiting_;  // the nodes for which no CIDR was free
};

constexpr const char* kTtl = "node.alpha.kubernetes.io/ttl";

class NodeTtl final : public api::Controller {
  public:
    NodeTtl(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers)
        : Controller("ttl-controller", loop, 1),
          client_(std::move(client)),
          nodes_(informers.of<Node>()) {
        nodes_.on_change([this](const auto&, const auto& now) {
            const int before = std::exchange(seconds_, cache_seconds(nodes_.size(), seconds_));
            if (before != seconds_)
                for (const auto& node : nodes_.list())
                    queue().add(api::key_of(*node));
            if (now != nullptr && !is_told(*now)) queue().add(api::key_of(*now));
        });
    }

  private:
    bool is_told(const api::Message& node) const {
        return api::annotation(node, kTtl) == std::to_string(seconds_);
    }

    base::Task<void> reconcile(std::string key) override {
        const auto node = nodes_.get(key);
        if (node == nullptr || is_told(*node)) co_return base::Status();
        const boost::json::value body{
            {"metadata", {{"annotations", {{kTtl, std::to_string(seconds_)}}}}}};
        CO_TRY_VOID(co_await client_->patch(api::resource_of<Node>(), "", key,
                                            api::PatchType::kMerge, api::json_text(body),
                                            std::string()));
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::Informer& nodes_;
    int seconds_ = -1;
};

}  // namespace

int cache_seconds(std::size_t nodes, int now) {
    struct Step {
        std::size_t up;    // from so many nodes on
        std::size_t down;  // not again below, until there are fewer than so many
        int seconds;
    };
    constexpr Step kSteps[] = {
        {0, 0, 0}, {101, 90, 15}, {501, 450, 30}, {1001, 900, 60}, {2001, 1800, 300}};
    int out = 0;
    for (const auto& step : kSteps)
        if (nodes >= step.up || (now >= step.seconds && nodes >= step.down)) out = step.seconds;
    return out;
}

std::unique_ptr<api::Controller> make_node_ranges(base::Loop& loop,
                                                  std::shared_ptr<api::Client> client,
                                                  api::Informers& informers,
                                                  api::EventRecorder& events,
                                                  std::vector<AddressBlocks> blocks) {
    return std::make_unique<NodeRanges>(loop, std::move(client), informers, events,
                                        std::move(blocks));
}

std::unique_ptr<api::Controller> make_node_ttl(base::Loop& loop,
                                               std::shared_ptr<api::Client> client,
                                               api::Informers& informers) {
    return std::make_unique<NodeTtl>(loop, std::move(client), informers);
}

}  // namespace controllers
