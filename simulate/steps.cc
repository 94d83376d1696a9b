#include "simulate/steps.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include "api/patch/patch.h"
#include "api/proto/batch_v1.pb.h"
#include "api/status.h"
#include "apiserver/operations/patch.h"
#include "base/clock.h"
#include "simulate/loader.h"
#include "simulate/model/nodes.h"
#include "simulate/pools.h"

namespace simulate {
namespace {

// For a new node to become ready and start its agents.
constexpr std::chrono::seconds kJoinTime{10};

struct Found {
    const api::ResourceInfo* resource = nullptr;
    std::vector<api::ObjectPtr> objects;  // not empty
};

base::Task<Found> find_target(World* world, const Target* target) {
    Found out{find_stored_kind(world, "", target->kind)};
    if (out.resource == nullptr) co_return base::invalid_argument("unknown kind " + target->kind);
    const std::string ns = out.resource->namespaced ? target->namespace_name : "";
    for (const std::string& name : target->names) {
        CO_TRY(out.objects.emplace_back(), co_await world->admin().get(*out.resource, ns, name));
    }
    if (!out.objects.empty()) co_return out;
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

// Controllers and other steps may delete an object at any time.
template <class T>
base::Status unless_gone(const base::Result<T>& result) {
    if (result || api::is_not_found(result.error())) return {};
    return result.error();
}

base::Task<void> add_replacement(World* world, NodePtr node) {
    const Objects& objects = world->mirror().objects();
    const std::string pool = pool_of(*node);
    const std::vector<Node> model{node_like(*node, nodes_by(pool_of, objects)[pool], objects)};
    CO_TRY_VOID(co_await create_nodes(world, pool, model, 1));
    co_return co_await world->wait(kJoinTime);
}

base::Task<void> submit(World* world, const TraceAction* trace, const Arrival* arrival) {
    using api::batch::Job;
    CO_TRY(const auto value,
           api::strategic_merge_patch(arrival->job(), trace->job_patch, Job::descriptor()));
    auto job = std::make_unique<Job>();
    CO_TRY_VOID(read_strictly(value, job.get()));
    job->mutable_metadata()->set_namespace_(trace->namespace_name);
    CO_TRY_VOID(co_await world->create(std::move(job), World::admin_context().user));
    co_return base::Status();
}

}  // namespace

void discard_finished_jobs(World* world) {
    world->mirror().on<api::batch::Job>([world](const api::batch::Job& job, bool exists) {
        if (!exists || api::annotation(job, kFromTrace).empty() ||
            job.spec().has_ttlsecondsafterfinished() ||
            (!find_condition(job, "Complete") && !find_condition(job, "Failed")))
            return;
        const auto& m = job.metadata();
        std::vector<std::string> keys;
        for (const auto& [key, pod] : world->mirror().pods_of(id_of(job)))
            keys.push_back(
                api::resource_of<Pod>().storage_key(m.namespace_(), pod->metadata().name()));
        keys.push_back(api::resource_of<api::batch::Job>().storage_key(m.namespace_(), m.name()));
        world->time().schedule(base::steady_now(), [world, keys] {
            for (const std::string& key : keys)
                if (world->store().find(key)) world->store().erase(key);
        });
    });
}

StepRunner::StepRunner(World& world, std::span<const Step> steps, OnBlocked on_blocked)
    : world_(world),
      steps_(steps),
      on_blocked_(std::move(on_blocked)),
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

bool StepRunner::is_done() const {
    return std::ranges::all_of(progress_, [](const Progress& p) { return p.finished.has_value(); });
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
        if (!steps_[index].is_physical && !world_.has_control_plane())
            if (const auto waited = co_await world_.wait(base::Millis(0)); !waited) co_return;
        progress_[index].started = now();
        auto task = std::visit([&](const auto& action) { return this->perform(&action, index); },
                               steps_[index].action);
        if (const auto done = co_await std::move(task); !done) co_return fail(index, done.error());
        progress_[index].finished = now();
    } while (++index < steps_.size() && steps_[index].follows);
}

base::Task<void> StepRunner::perform(const ApplyAction* action, std::size_t) {
    return load_input(&world_, action->input);
}

base::Task<void> StepRunner::perform(const NodePool* action, std::size_t) {
    CO_TRY(auto templates, pool_templates(*action, world_.mirror().objects()));
    co_return co_await create_nodes(&world_, action->name, std::move(templates), *action->count);
}

base::Task<void> StepRunner::perform(const LoadAction* action, std::size_t) {
    CO_TRY(const Found found, co_await find_target(&world_, &action->target));
    for (const auto& object : found.objects)
        CO_TRY_VOID(world_.load().set(id_of(*object), action->load, &world_.caveats()));
    co_return base::Status();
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
        CO_TRY_VOID(co_await world_.wait(wait));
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
        CO_TRY_VOID(co_await base::sleep_for(std::chrono::seconds(1)));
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
    const NodePtr old = world_.mirror().node(node);
    if (old == nullptr) co_return base::Status();
    if (action->then == "replace") CO_TRY_VOID(co_await add_replacement(&world_, old));
    const bool was_cordoned = old->spec().unschedulable();
    const DrainLimits limits{action->timeout, action->skip_after, action->protect};
    DrainBlock& block = progress->blocked[node];
    const auto drained = co_await drain_node(&world_, node, limits, &block);
    if (drained && !*drained) {
        for (const PodPtr& pod : std::exchange(block.rejected, {}))
            on_blocked_(*pod, block.protected_pods.contains(pod));
        if (limits.patience.count() > 0)
            CO_TRY_VOID(co_await set_cordon(&world_, node, was_cordoned));
        co_return base::Status();
    }
    progress->blocked.erase(node);
    CO_TRY_VOID(drained);
    CO_TRY_VOID(co_await world_.wait(action->downtime));
    if (action->then == "uncordon" || (action->then == "restore" && !was_cordoned))
        CO_TRY_VOID(co_await set_cordon(&world_, node, false));
    if (action->then == "delete" || action->then == "replace")
        CO_TRY_VOID(co_await world_.admin().remove<Node>("", node));
    co_return base::Status();
}

void StepRunner::report(json::object* run) const {
    const auto or_null = [](std::optional<double> t) { return t ? json::value(*t) : nullptr; };
    json::array rows;
    int unfinished = 0;
    for (std::size_t i = 0; i < steps_.size(); ++i) {
        const Progress& progress = progress_[i];
        json::array blocked;
        for (const auto& [node, block] : progress.blocked) {
            blocked.emplace_back(fmt::format("{} is not drained: {}", node, block.why));
            for (const PodPtr& pod : block.rejected)
                on_blocked_(*pod, block.protected_pods.contains(pod));
        }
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
