#include "simulate/hollow/hollow_cluster.h"

#include "base/file.h"
#include "base/log.h"

namespace tools {

base::Result<std::vector<stages::Stage>> read_stage_files(const std::vector<std::string>& files) {
    std::vector<stages::Stage> out;
    for (const auto& file : files) {
        TRY(const std::string text, base::read_file(file));
        auto read = stages::read_stages(text, file);
        if (!read) return read.error().with_context(file);
        if (read->empty()) LOG_WARN("hollow", "--stages {} contains no usable Stage", file);
        std::move(read->begin(), read->end(), std::back_inserter(out));
    }
    return out;
}

HollowCluster::HollowCluster(base::Loop& loop, const std::shared_ptr<api::Client>& client,
                             HollowNodesOptions options, std::vector<stages::Stage> stages,
                             HollowVolumes::Classes classes)
    : volumes_(loop, client, classes) {
    for (const auto& stage : stages) {
        options.leave_pods |= stage.resource->kind == "Pod";
        options.leave_status |= stage.resource->kind == "Node";
    }
    if (!stages.empty()) {
        const auto number_of = [this](const std::string& node) { return nodes_->number_of(node); };
        player_.emplace(loop, client, stages::StagePlayerOptions{std::move(stages), number_of});
        options.on_node_up = [this](const std::string& node) { player_->resume(node); };
    }
    nodes_.emplace(loop, client, std::move(options));
}

base::Status HollowCluster::start() {
    TRY_VOID(nodes_->start());
    volumes_.start();
    if (player_) player_->start();
    return {};
}

base::Awaitable<void> HollowCluster::stop() {
    if (player_) co_await player_->stop();
    co_await volumes_.stop();
    co_await nodes_->stop();
}

}  // namespace tools
