#include "scheduler/extenders.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/log.h"
#include "api/client/batch.h"
#include "net/client.h"
#include "scheduler/extender_messages.h"

namespace scheduler {
namespace {

// Its scores go from 0 to 10, those of plugins to kMaxScore.
constexpr std::int64_t kMaxExtenderScore = 10;
constexpr std::size_t kMaxAnswer = std::size_t{128} << 20;

net::ClientOptions client_options(const ExtenderOptions& from) {
    net::ClientOptions out;
    out.endpoint = from.server;
    out.tls = from.tls;
    out.max_response_bytes = kMaxAnswer;
    return out;
}

}  // namespace

// One of them. As a plugin it is who refused a node; any change may help then.
class Extender final : public Plugin {
  public:
    Extender(base::Loop& loop, ExtenderOptions o)
        : options(std::move(o)), client_(loop, client_options(options)) {}

    std::string_view name() const override { return options.url; }

    base::Task<boost::json::value> ask(std::string verb, std::string question) {
        const std::size_t request_bytes = question.size();
        net::Request request;
        request.method = "POST";
        request.target = options.path + "/" + verb;
        request.headers.set("content-type", "application/json");
        request.body = net::share(std::move(question));
        const auto answer = co_await client_.send(std::move(request), options.timeout);
        if (!answer) co_return answer.error().with_context(options.url);
        if (answer->status != 200)
            co_return base::unavailable(fmt::format("failed {} with extender at URL {}/{}, code {}",
                                                    verb, options.url, verb, answer->status));
        co_return parse_response(answer->text(), request_bytes);
    }
    void close() { client_.close(); }

    // An answer that was no good.
    base::Status judge(const base::Error& error) const {
        if (!options.may_fail) return error;
        LOG_WARN("scheduler", "skipping the ignorable extender {}: {}", options.url, error.message);
        return {};
    }

    const ExtenderOptions options;

  private:
    net::HttpClient client_;
};

Extenders::Extenders(base::Loop& loop, const std::vector<ExtenderOptions>& options) {
    for (const auto& one : options)
        extenders_.push_back(std::make_unique<Extender>(loop, one));
}
Extenders::~Extenders() = default;

void Extenders::close() {
    for (const auto& extender : extenders_)
        extender->close();
}

std::vector<Extender*> Extenders::for_pod(const PodInfo& pod,
                                          std::string ExtenderOptions::*verb) const {
    std::vector<Extender*> out;
    for (const auto& extender : extenders_)
        if (!(extender->options.*verb).empty() && is_for(extender->options, *pod.pod))
            out.push_back(extender.get());
    return out;
}

bool Extenders::care_for(const PodInfo& pod) const {
    return !for_pod(pod, &ExtenderOptions::filter).empty() ||
           !for_pod(pod, &ExtenderOptions::prioritize).empty() ||
           !for_pod(pod, &ExtenderOptions::preempt).empty();
}

namespace {

Verdict why_not(const Extender& extender, const FilterAnswer& answer, const std::string& node) {
    if (const auto it = answer.hopeless.find(node); it != answer.hopeless.end())
        return Verdict::never(it->second);
    if (const auto it = answer.refused.find(node); it != answer.refused.end())
        return Verdict::taken(it->second);
    return Verdict::taken("node(s) were rejected by the extender " + extender.options.url);
}

// Leaves the nodes that the extender lets through.
base::Status apply(const Extender& extender, const FilterAnswer& answer, Kept* kept) {
    std::set<std::string> passed(answer.nodes.begin(), answer.nodes.end());
    std::vector<NodePtr> feasible;
    std::vector<std::string> others;
    for (const auto& node : kept->feasible) {
        const auto& name = node->metadata().name();
        if (passed.erase(name) > 0)
            feasible.push_back(node);
        else
            others.push_back(name);
    }
    if (!passed.empty())
        return base::internal_error(
            fmt::format("extender \"{}\" claims a filtered node \"{}\" which is not found in the "
                        "input node list",
                        extender.options.url, *passed.begin()));
    kept->feasible = std::move(feasible);
    for (const auto& name : others)
        kept->refused.push_back({name, {&extender, why_not(extender, answer, name)}});
    return {};
}

Kept keep(const Sifted& sifted) {
    Kept out;
    for (const auto* node : sifted.feasible)
        out.feasible.push_back(node->shared_node());
    for (const auto& [node, refusal] : sifted.refused)
        out.refused.emplace_back(node->name(), refusal);
    return out;
}

}  // namespace

base::Task<void> Extenders::filter(PodInfoPtr pod, Kept* kept) {
    for (auto* extender : for_pod(*pod, &ExtenderOptions::filter)) {
        if (kept->feasible.empty()) break;
        std::string question =
            ask_of_nodes(*pod->pod, kept->feasible, extender->options.knows_nodes);
        const auto answer = co_await extender->ask(extender->options.filter, std::move(question));
        const auto applied =
            answer ? apply(*extender, read_filter_answer(*answer), kept) : answer.error();
        if (!applied) CO_TRY_VOID(extender->judge(applied.error()));
    }
    co_return base::Status();
}

// Who fails here has nothing to say.
base::Awaitable<ScoreByNode> Extenders::prioritize(PodInfoPtr pod, std::vector<NodePtr> nodes) {
    ScoreByNode out;
    const auto ask = [](Extender* extender, PodInfoPtr of, std::vector<NodePtr> among,
                        ScoreByNode* sum) -> base::Task<void> {
        std::string question = ask_of_nodes(*of->pod, among, extender->options.knows_nodes);
        CO_TRY(const auto answer,
               co_await extender->ask(extender->options.prioritize, std::move(question)));
        for (const auto& [node, score] : read_scores(answer))
            (*sum)[node] += score * extender->options.weight * (kMaxScore / kMaxExtenderScore);
        co_return base::Status();
    };
    std::vector<base::Task<void>> questions;
    const auto extenders = for_pod(*pod, &ExtenderOptions::prioritize);
    for (auto* extender : extenders)
        questions.push_back(ask(extender, pod, nodes, &out));
    const auto asked = co_await api::run_all(std::move(questions));
    for (std::size_t i = 0; i < asked.size(); ++i)
        if (!asked[i])
            LOG_WARN("scheduler", "extender {} failed to score nodes: {}",
                     extenders[i]->options.url, asked[i].error().message);
    co_return out;
}

base::Task<void> Extenders::preempt(PodInfoPtr pod, const Cluster* cluster,
                                    Preemption* preemption) {
    auto& candidates = preemption->candidates;
    for (auto* extender : for_pod(*pod, &ExtenderOptions::preempt)) {
        if (candidates.empty()) break;
        std::string question = ask_to_preempt(*pod->pod, candidates, extender->options.knows_nodes);
        const auto body = co_await extender->ask(extender->options.preempt, std::move(question));
        auto answer =
            body ? read_victims(*body, *cluster) : base::Result<std::vector<Victims>>(body.error());
        if (answer)
            candidates = std::move(*answer);
        else
            CO_TRY_VOID(extender->judge(answer.error()));
    }
    const auto* best = least_of(candidates);
    preemption->node = best == nullptr ? "" : best->node;
    preemption->victims = best == nullptr ? std::vector<PodInfoPtr>() : best->pods;
    co_return base::Status();
}

base::Task<Outcome> Extenders::schedule(Framework* framework, PodInfoPtr pod,
                                        const Cluster* cluster, base::Random* random) {
    Kept kept = keep(framework->sift(*pod, *cluster));
    CO_TRY_VOID(co_await filter(pod, &kept));
    if (kept.feasible.empty() && !cluster->nominated(pod->key).empty()) {
        // It may not go where room was made for it.
        kept = keep(framework->sift(*pod, *cluster, Search::kAllNodes));
        CO_TRY_VOID(co_await filter(pod, &kept));
    }
    ScoreByNode more;
    if (kept.feasible.size() > 1) more = co_await prioritize(pod, kept.feasible);
    Outcome out = framework->decide(framework->sift_again(kept, *pod, *cluster), more, random);
    if (!out.preemption.node.empty()) {
        CO_TRY_VOID(co_await preempt(pod, cluster, &out.preemption));
        if (out.preemption.node.empty())
            out.message += " preemption: no candidate node was left by the extenders.";
    }
    co_return out;
}

base::Task<bool> Extenders::bind(PodInfoPtr pod, std::string node) {
    for (auto* extender : for_pod(*pod, &ExtenderOptions::bind)) {
        std::string question = ask_to_bind(*pod->pod, node);
        const auto bound = co_await extender->ask(extender->options.bind, std::move(question));
        if (bound) co_return true;
        CO_TRY_VOID(extender->judge(bound.error()));
    }
    co_return false;
}

}  // namespace scheduler
