#include "simulate/steps.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include "api/patch/patch.h"
#include "api/proto/batch_v1.pb.h"
#include "api/proto/policy_v1.pb.h"
#include "api/status.h"
#include "apiserver/operations/patch.h"
#include "base/clock.h"
#include "hollow/hollow_objects.h"
#include "simulate/loader.h"
#include "simulate/usage.h"

namespace simulate {
namespace {

using api::core::Node;
using api::core::Pod;

// As in kubectl drain: it looks for deletions every second, and retries evictions every five.
constexpr base::Millis kDrainPoll{1000};
constexpr int kPollsPerEviction = 5;

struct Found {
    const api::ResourceInfo* resource = nullptr;
    std::vector<api::ObjectPtr> objects;  // not empty
};

base::Task<Found> find_target(World* world, const Target* target) {
    Found out{find_stored_kind(world, "", target->kind)};
    if (out.resource == nullptr) co_return base::invalid_argument("unknown kind " + target->kind);
    const std::string ns = out.resource->namespaced ? target->namespace_name : "";
    if (!target->name.empty()) {
        CO_TRY(out.objects.emplace_back(),
               co_await world->admin().get(*out.resource, ns, target->name));
        co_return out;
    }
    const api::ListOptions options{.label_selector = target->selector};
    CO_TRY(auto list, co_await world->admin().list(*out.resource, ns, options));
    if (list.items.empty())
        co_return base::not_found(fmt::format("no {}{} matches \"{}\"", target->kind,
                                              ns.empty() ? "" : " in namespace " + ns,
                                              target->selector));
    if (list.items.size() < target->count.value_or(0))
        co_return base::not_found(fmt::format("count is {}, but only {} match \"{}\"",
                                              *target->count, list.items.size(), target->selector));
    out.objects = std::move(list.items);
    if (target->count) out.objects.resize(*target->count);
    co_return out;
}

base::Status reject_unknown_fields(const api::JsonProblems& problems) {
    if (problems.empty()) return {};
    return base::invalid_argument(api::strict_decoding_error(problems));
}

base::Status read_strictly(const json::value& value, api::Message* out) {
    api::JsonProblems problems;
    TRY_VOID(api::from_value(value, out, nullptr, &problems));
    return reject_unknown_fields(problems);
}

// Controllers and other steps may delete an object at any time.
template <class T>
base::Status unless_gone(const base::Result<T>& result) {
    if (result || api::is_not_found(result.error())) return {};
    return result.error();
}

base::Task<api::ObjectPtr> set_cordon(World* world, const std::string& node, bool cordoned) {
    return world->admin().patch(api::resource_of<Node>(), "", node, api::PatchType::kMerge,
                                fmt::format(R"({{"spec":{{"unschedulable":{}}}}})", cordoned));
}

// Returns why the eviction was rejected, or "".
base::Task<std::string> try_to_evict(World* world, api::ObjectPtr pod) {
    const auto& m = api::meta_of(*pod);
    auto eviction = std::make_shared<api::policy::Eviction>();
    eviction->mutable_metadata()->set_name(m.name());
    eviction->mutable_metadata()->set_namespace_(m.namespace_());
    const auto evicted = co_await world->admin().create_sub(
        api::resource_of<Pod>(), m.namespace_(), m.name(), "eviction", std::move(eviction));
    if (unless_gone(evicted)) co_return std::string();
    std::string why = evicted.error().message;
    const auto status = api::to_status(evicted.error());
    for (const auto& cause : status.details().causes())
        why += " " + cause.message();
    co_return why;
}

// Whether it belongs to the pool, rather than to the state of some of its nodes.
bool is_pool_taint(const api::core::Taint& taint, const std::vector<api::ObjectPtr>& nodes) {
    static const RE2 kTransient(
        R"(node\.(cloudprovider\.)?kubernetes\.io/.*|.*ClusterAutoscaler|karpenter\.sh/.*)");
    const auto has_it = [&](const api::ObjectPtr& node) {
        const auto& taints = api::as<Node>(*node).spec().taints();
        return std::ranges::count(taints, taint.key(), &api::core::Taint::key) > 0;
    };
    return !RE2::FullMatch(taint.key(), kTransient) && std::ranges::all_of(nodes, has_it);
}

std::vector<std::string> zones_of(const std::vector<api::ObjectPtr>& nodes) {
    std::set<std::string> zones;
    for (const auto& node : nodes)
        if (const auto& labels = api::meta_of(*node).labels(); labels.contains(kZoneLabel))
            zones.insert(labels.at(kZoneLabel));
    return {zones.begin(), zones.end()};
}

// The labels, taints and amounts that the pool's nodes share. Fills in `zones` from `like`.
base::Task<Node> pool_template(World* world, const NodePool* pool,
                               std::vector<std::string>* zones) {
    Node out = tools::hollow_node("");
    out.mutable_metadata()->mutable_labels()->erase("type");
    if (pool->like) {
        CO_TRY(const Found found, co_await find_target(world, &*pool->like));
        const auto& model = api::as<Node>(*found.objects.front());
        *out.mutable_metadata()->mutable_labels() = model.metadata().labels();
        *out.mutable_status()->mutable_capacity() = model.status().allocatable();
        for (const auto& taint : model.spec().taints())
            if (pool->taints.is_null() && is_pool_taint(taint, found.objects))
                *out.mutable_spec()->add_taints() = taint;
        if (zones->empty() && !pool->labels.contains(kZoneLabel)) *zones = zones_of(found.objects);
    }
    json::object fields;
    fields["metadata"].emplace_object()["labels"] = pool->labels;
    fields["spec"].emplace_object()["taints"] = pool->taints;
    fields["status"].emplace_object()["capacity"] = pool->capacity;
    Node given;
    CO_TRY_VOID(read_strictly(fields, &given));
    out.MergeFrom(given);
    co_return out;
}

base::Task<void> submit(World* world, const TraceAction* trace, const Arrival* arrival) {
    using api::batch::Job;
    CO_TRY(const auto value,
           api::strategic_merge_patch(arrival->job(), trace->job_patch, Job::descriptor()));
    auto job = std::make_shared<Job>();
    CO_TRY_VOID(read_strictly(value, job.get()));
    job->mutable_metadata()->set_namespace_(trace->namespace_name);
    CO_TRY_VOID(co_await world->admin().create<Job>(std::move(job)));
    co_return base::Status();
}

}  // namespace

base::Task<void> add_nodes(World* world, const NodePool* pool) {
    std::vector<std::string> zones = pool->zones;
    CO_TRY(const Node model, co_await pool_template(world, pool, &zones));
    for (std::size_t number = 0, added = 0; added < pool->count; ++number) {
        const std::string name = fmt::format("{}-{}", pool->name, number);
        auto node = api::copy(model);
        node->mutable_metadata()->set_name(name);
        *node->mutable_spec()->mutable_providerid() += name;
        auto& labels = *node->mutable_metadata()->mutable_labels();
        labels["kubernetes.io/hostname"] = name;
        if (!zones.empty()) {
            // Older labels, and those of CSI drivers, repeat the zone.
            labels.insert({kZoneLabel, ""});
            for (auto& [key, value] : labels)
                if (key.ends_with("/zone")) value = zones[added % zones.size()];
        }
        const auto created = co_await world->admin().create<Node>(std::move(node));
        if (!created && !api::is_already_exists(created.error())) co_return created.error();
        if (created) ++added;
    }
    co_return base::Status();
}

StepRunner::StepRunner(World& world, const std::vector<Step>& steps, Omissions& omissions)
    : world_(world),
      steps_(steps),
      omissions_(omissions),
      zero_(base::steady_now()),
      progress_(steps.size()),
      tasks_(world.time().loop()) {
    order_simultaneous_steps();
    for (std::size_t i = 0; i < steps.size(); ++i)
        if (i == 0 || !steps[i].follows) tasks_.spawn(steps[i].title, run_from(i));
}

StepRunner::~StepRunner() {
    world_.run(stop()).value();
}

base::Task<void> StepRunner::stop() {
    co_await tasks_.stop();
    co_return base::Status();
}

void StepRunner::order_simultaneous_steps() {
    std::map<base::Millis, std::size_t> last_due;
    std::optional<base::Millis> due = base::Millis(0);  // unknown after a step that takes time
    for (std::size_t i = 0; i < steps_.size(); ++i) {
        const Step& step = steps_[i];
        if (!step.follows) due = base::Millis(0);
        if (!due) continue;
        *due += step.delay;
        if (const auto it = last_due.find(*due); it != last_due.end())
            progress_[i].waits_for = it->second;
        if (std::holds_alternative<DrainAction>(step.action) ||
            std::holds_alternative<TraceAction>(step.action))
            due.reset();
        else
            last_due[*due] = i;
    }
}

double StepRunner::now() const {
    return to_seconds(base::steady_now() - zero_);
}

void StepRunner::fail(std::size_t index, const base::Error& error) {
    if (status_) status_ = error.with_context(steps_[index].origin);
}

base::Awaitable<void> StepRunner::run_from(std::size_t index) {
    do {
        if (const auto slept = co_await base::sleep_for(steps_[index].delay); !slept) co_return;
        for (const auto first = progress_[index].waits_for; first && !progress_[*first].finished;)
            if (const auto slept = co_await base::sleep_for(base::Millis(1)); !slept || !status_)
                co_return;
        progress_[index].started = now();
        auto task = std::visit([&](const auto& action) { return this->perform(&action, index); },
                               steps_[index].action);
        if (const auto done = co_await std::move(task); !done) co_return fail(index, done.error());
        progress_[index].finished = now();
    } while (++index < steps_.size() && steps_[index].follows);
}

base::Task<void> StepRunner::perform(const ApplyAction* action, std::size_t) {
    return load_input(&world_, action->input, &omissions_);
}

base::Task<void> StepRunner::perform(const NodePool* action, std::size_t) {
    return add_nodes(&world_, action);
}

base::Task<void> StepRunner::perform(const PatchAction* action, std::size_t) {
    CO_TRY(const Found found, co_await find_target(&world_, &action->target));
    const auto type =
        found.resource->has_own_message() ? api::PatchType::kStrategic : api::PatchType::kMerge;
    const auto patch =
        apiserver::patch_with(*found.resource, type, action->body, reject_unknown_fields);
    const auto context = World::admin_context();
    for (const auto& object : found.objects) {
        const auto& m = api::meta_of(*object);
        const auto patched = unless_gone(co_await world_.server().registry().update(
            *found.resource, m.namespace_(), m.name(), "", patch, context));
        if (patched) continue;
        // It may quote the whole object, with the values of its environment variables.
        std::string why = patched.error().message;
        RE2::Replace(&why, R"((?s).*patch: Invalid value: ".*}": )", "");
        co_return base::invalid_argument(std::move(why));
    }
    co_return base::Status();
}

base::Task<void> StepRunner::perform(const DeleteAction* action, std::size_t) {
    CO_TRY(const Found found, co_await find_target(&world_, &action->target));
    const api::DeleteOptions options{.propagation_policy = "Background"};
    for (const auto& object : found.objects) {
        const auto& m = api::meta_of(*object);
        CO_TRY_VOID(unless_gone(
            co_await world_.admin().remove(*found.resource, m.namespace_(), m.name(), options)));
    }
    co_return base::Status();
}

base::Task<void> StepRunner::perform(const TraceAction* action, std::size_t) {
    const auto began = base::steady_now();
    CO_TRY_VOID(co_await ensure_namespace(&world_, action->namespace_name));
    for (const Arrival& arrival : action->arrivals) {
        const auto wait = std::chrono::ceil<base::Millis>(began + arrival.at - base::steady_now());
        CO_TRY_VOID(co_await base::sleep_for(wait));
        if (const auto done = co_await submit(&world_, action, &arrival); !done)
            co_return done.error().with_context(fmt::format("{}:{}", action->file, arrival.line));
    }
    co_return base::Status();
}

base::Task<void> StepRunner::perform(const DrainAction* action, std::size_t index) {
    CO_TRY(const Found found, co_await find_target(&world_, &action->target));
    Progress& progress = progress_[index];
    for (const auto& node : found.objects)
        progress.nodes_left.push_back(api::key_of(*node));
    progress.workers = std::min(action->parallel, found.objects.size());
    for (std::size_t i = progress.workers; i > 0; --i)
        tasks_.spawn("drain", drain_nodes(action, index));
    while (progress.workers > 0)
        CO_TRY_VOID(co_await base::sleep_for(kDrainPoll));
    co_return base::Status();
}

base::Awaitable<void> StepRunner::drain_nodes(const DrainAction* action, std::size_t index) {
    Progress& progress = progress_[index];
    while (!progress.nodes_left.empty()) {
        std::string node = std::move(progress.nodes_left.front());
        progress.nodes_left.pop_front();
        const auto drained = unless_gone(co_await drain(action, std::move(node), &progress));
        if (!drained) co_return fail(index, drained.error());
    }
    --progress.workers;
}

base::Task<void> StepRunner::drain(const DrainAction* action, std::string node,
                                   Progress* progress) {
    const auto deadline = base::steady_now() + action->timeout;
    CO_TRY_VOID(co_await set_cordon(&world_, node, true));
    const api::ListOptions on_node{.field_selector = "spec.nodeName=" + node};
    // Only the pods that are there now: one that tolerates the cordon may come back.
    std::set<std::string> uids;
    for (int poll = 0;; ++poll) {
        CO_TRY(auto pods, co_await world_.admin().list(api::resource_of<Pod>(), "", on_node));
        std::erase_if(pods.items, [&](const api::ObjectPtr& pod) {
            if (poll == 0 && !is_node_agent(*pod)) uids.insert(api::meta_of(*pod).uid());
            return !uids.contains(api::meta_of(*pod).uid());
        });
        if (pods.items.empty()) break;
        if (action->timeout.count() > 0 && poll > 0 && base::steady_now() >= deadline)
            co_return base::Status();
        if (poll % kPollsPerEviction == 0) {
            std::string blocker = api::key_of(*pods.items.front()) + " is terminating";
            for (const auto& pod : pods.items) {
                if (api::is_deleting(*pod)) continue;
                CO_TRY(const std::string why, co_await try_to_evict(&world_, pod));
                if (!why.empty()) blocker = api::key_of(*pod) + ": " + why;
            }
            progress->blocked[node] = std::move(blocker);
        }
        CO_TRY_VOID(co_await base::sleep_for(kDrainPoll));
    }
    progress->blocked.erase(node);
    if (action->then == "uncordon") CO_TRY_VOID(co_await set_cordon(&world_, node, false));
    if (action->then == "delete") CO_TRY_VOID(co_await world_.admin().remove<Node>("", node));
    co_return base::Status();
}

void StepRunner::report(json::object* run) const {
    const auto or_null = [](std::optional<double> t) { return t ? json::value(*t) : nullptr; };
    json::array rows;
    int unfinished = 0;
    for (std::size_t i = 0; i < steps_.size(); ++i) {
        const Progress& progress = progress_[i];
        json::array blocked;
        for (const auto& [node, why] : progress.blocked)
            blocked.emplace_back(fmt::format("{} is not drained: {}", node, why));
        if (!progress.finished || !blocked.empty()) ++unfinished;
        rows.push_back({{"title", steps_[i].title},
                        {"started", or_null(progress.started)},
                        {"finished", or_null(progress.finished)},
                        {"blocked", std::move(blocked)}});
    }
    (*run)["steps"] = std::move(rows);
    run->at("summary").as_object()["unfinishedSteps"] = unfinished;
}

}  // namespace simulate
