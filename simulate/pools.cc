#include "simulate/pools.h"

#include <fmt/format.h>

#include <cmath>

#include "api/util.h"
#include "base/clock.h"
#include "simulate/hollow/hollow_objects.h"
#include "simulate/loader.h"
#include "simulate/model/nodes.h"

namespace simulate {

base::Result<std::vector<NodePtr>> nodes_matching(const std::string& text, const Objects& objects) {
    TRY(const auto selector, api::LabelSelector::parse(text));
    auto out = objects.all<Node>();
    std::erase_if(out, [&](const NodePtr& n) { return !selector.matches(n->metadata().labels()); });
    if (out.empty()) return base::not_found(fmt::format("no Node matches \"{}\"", text));
    return out;
}

base::Result<std::vector<Node>> pool_templates(const NodePool& pool, const Objects& objects) {
    Node model;
    *model.mutable_metadata()->mutable_labels() = tools::hollow_node("").metadata().labels();
    model.mutable_metadata()->mutable_labels()->erase("type");
    std::vector<std::string> zones = pool.zones;
    if (pool.like) {
        TRY(const auto peers, nodes_matching(*pool.like, objects));
        model = node_like(*peers.front(), peers, objects);
        if (!pool.taints.is_null()) model.clear_spec();
        std::set<std::string> theirs;
        for (const NodePtr& peer : peers)
            theirs.insert(zone_of(*peer));
        theirs.erase("");
        if (zones.empty() && !pool.labels.contains(kZoneLabel))
            zones.assign(theirs.begin(), theirs.end());
    }
    json::object fields;
    fields["metadata"].emplace_object()["labels"] = pool.labels;
    fields["spec"].emplace_object()["taints"] = pool.taints;
    fields["status"].emplace_object()["capacity"] = pool.capacity;
    Node given;
    TRY_VOID(read_strictly(fields, &given));
    if (!zone_of(given).empty()) move_to_zone(zone_of(given), objects, &model);
    model.MergeFrom(given);
    // With the amounts that its kubelet will add.
    Node booted = model;
    tools::set_adopted_status(&booted, 0, api::wall_now());
    *model.mutable_status()->mutable_capacity() = booted.status().allocatable();
    std::vector<Node> out(std::max<std::size_t>(zones.size(), 1), model);
    for (std::size_t i = 0; i < zones.size(); ++i)
        move_to_zone(zones[i], objects, &out[i]);
    return out;
}

base::Task<void> create_nodes(World* world, std::string pool, std::vector<Node> templates,
                              std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) {
        const std::string name = world->new_node_name(pool);
        auto node = std::make_shared<Node>(tools::hollow_node(name));
        node->mutable_metadata()->clear_labels();
        node->MergeFrom(templates[i % templates.size()]);
        name_node(name, node.get());
        (*node->mutable_metadata()->mutable_annotations())[kPoolAnnotation] = pool;
        CO_TRY_VOID(co_await world->admin().create<Node>(std::move(node)));
    }
    co_return base::Status();
}

Pools::Pools(World& world, const std::vector<NodePool>& specs) : world_(world) {
    for (const NodePool& spec : specs)
        pools_.push_back({&spec});
    world.mirror().on<Node>([this](const Node& node, bool exists) {
        const auto pool = std::ranges::find(pools_, api::annotation(node, kPoolAnnotation),
                                            [](const Pool& one) { return one.spec->name; });
        if (pool == pools_.end()) return;
        advance();
        if (exists)
            pool->nodes.insert(node.metadata().name());
        else
            pool->nodes.erase(node.metadata().name());
    });
}

base::Status Pools::create() {
    for (Pool& pool : pools_)
        if (const auto created = world_.run(create(&pool)); !created)
            return created.error().with_context(pool.spec->origin);
    return {};
}

base::Task<void> Pools::create(Pool* pool) {
    const NodePool& spec = *pool->spec;
    const Objects& objects = world_.mirror().objects();
    CO_TRY(pool->templates, pool_templates(spec, objects));
    if (spec.adopts) {
        CO_TRY(const auto nodes, nodes_matching(*spec.like, objects));
        for (const NodePtr& node : nodes) {
            if (!api::annotation(*node, kPoolAnnotation).empty())
                co_return base::invalid_argument(id_of(*node) + " is in another pool");
            const auto member = api::copy(*node);
            (*member->mutable_metadata()->mutable_annotations())[kPoolAnnotation] = spec.name;
            CO_TRY_VOID(co_await world_.admin().update<Node>(member));
        }
    }
    CO_TRY_VOID(co_await world_.server().caches().wait_fresh());
    const std::size_t count = spec.count.value_or(spec.adopts ? pool->nodes.size() : spec.min);
    while (spec.adopts && pool->nodes.size() > count) {
        CO_TRY_VOID(co_await remove_emptiest(pool));
        CO_TRY_VOID(co_await world_.server().caches().wait_fresh());
    }
    co_return co_await create_nodes(&world_, spec.name, pool->templates,
                                    spec.adopts ? count - pool->nodes.size() : count);
}

// Of the zone that has the most nodes.
base::Task<void> Pools::remove_emptiest(const Pool* pool) {
    const Mirror& mirror = world_.mirror();
    std::map<std::string, int> in_zone;
    for (const std::string& name : pool->nodes)
        ++in_zone[zone_of(*mirror.node(name))];
    return world_.admin().remove<Node>(
        "", std::ranges::min(pool->nodes, {}, [&](const std::string& name) {
            return std::pair(-in_zone[zone_of(*mirror.node(name))], mirror.pods_on(name).size());
        }));
}

void Pools::start_counting() {
    counted_until_ = base::steady_now();
}

void Pools::advance() {
    if (!counted_until_) return;
    const std::chrono::duration<double, std::ratio<3600>> elapsed =
        base::steady_now() - std::exchange(*counted_until_, base::steady_now());
    for (Pool& pool : pools_) {
        pool.node_hours += elapsed.count() * static_cast<double>(pool.nodes.size());
        pool.peak = std::max(pool.peak, pool.nodes.size());
    }
}

void Pools::report(json::object* run) {
    advance();
    json::array rows;
    double total = 0;
    for (const Pool& pool : pools_) {
        const double cost = pool.node_hours * pool.spec->price.value_or(0);
        total += cost;
        rows.push_back({{"name", pool.spec->name},
                        {"nodes", pool.nodes.size()},
                        {"peakNodes", pool.peak},
                        {"nodeHours", rounded(pool.node_hours)},
                        {"cost", pool.spec->price ? json::value(rounded(cost)) : nullptr}});
    }
    (*run)["pools"] = std::move(rows);
    run->at("summary").as_object()["cost"] = rounded(total);
}

}  // namespace simulate
