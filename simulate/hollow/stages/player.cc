#include "simulate/hollow/stages/player.h"

#include <fmt/format.h>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "api/codec/json.h"
#include "api/codec/json_equal.h"
#include "api/codec/scalars.h"
#include "api/codec/yaml.h"
#include "api/patch/patch.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/status.h"
#include "api/util.h"
#include "base/clock.h"
#include "base/log.h"
#include "simulate/hollow/hollow_objects.h"

namespace tools::stages {
namespace {

namespace json = boost::json;
using api::core::Node;
using api::core::Pod;

std::string rfc3339(WallTime t) {
    const auto nanos =
        std::chrono::duration_cast<std::chrono::nanoseconds>(t.time_since_epoch()).count();
    std::string out;
    api::codec::append_rfc3339(
        &out, {nanos / 1'000'000'000, static_cast<std::int32_t>(nanos % 1'000'000'000)}, true);
    return out;
}

api::TypeMeta type_of(const api::ResourceInfo& resource) {
    return {resource.api_version(), std::string(resource.kind)};
}

std::string key_of(const api::ResourceInfo& resource, const api::Message& object) {
    return std::string(resource.plural) + "|" + api::key_of(object);
}

const std::string& node_of(const api::Message& object) {
    if (object.GetDescriptor() == Pod::descriptor()) return api::as<Pod>(object).spec().nodename();
    return api::meta_of(object).name();
}

}  // namespace

// What templates ask of the node that the object is on.
class StagePlayer::Place final : public Surroundings {
  public:
    Place(StagePlayer& player, const api::Message& object)
        : player_(player), node_(node_of(object)) {}

    std::string now() const override { return rfc3339(api::wall_now()); }
    std::string start_time() const override { return player_.started_; }
    std::string node_name() const override { return node_; }
    int node_port() const override { return 10250; }
    std::string node_ip(const std::string& node) const override {
        const auto number = player_.options_.number_of(node.empty() ? node_ : node);
        return number ? hollow_node_ip(*number) : "";
    }
    std::string pod_ip(const std::string& node, bool host_network,
                       const std::string& uid) const override {
        return host_network ? node_ip(node) : player_.free_pod_ip(uid);
    }

  private:
    StagePlayer& player_;
    const std::string node_;
};

StagePlayer::StagePlayer(base::Loop& loop, std::shared_ptr<api::Client> client,
                         StagePlayerOptions options)
    : Controller("stages", loop, options.workers),
      client_(std::move(client)),
      options_(std::move(options)),
      informers_(loop, client_),
      events_(loop, client_,
              [] {
                  api::EventRecorderOptions recorder;
                  recorder.component = "hollow-nodes";
                  return recorder;
              }()),
      random_(base::entropy64()),
      started_(rfc3339(api::wall_now())) {
    for (const auto& stage : options_.stages)
        if (std::find(resources_.begin(), resources_.end(), stage.resource) == resources_.end())
            follow(*stage.resource);
}

StagePlayer::~StagePlayer() = default;

void StagePlayer::follow(const api::ResourceInfo& resource) {
    resources_.push_back(&resource);
    informers_.of(resource).add_index(
        "node", [](const api::Message& object) { return std::vector{node_of(object)}; });
    informers_.of(resource).on_change([this, &resource](const auto& before, const auto& now) {
        if (now != nullptr) {
            if (is_played(*now)) queue().add(key_of(resource, *now));
            return;
        }
        scenes_.erase(key_of(resource, *before));
        const auto ip = pod_ips_.find(api::meta_of(*before).uid());
        if (ip == pod_ips_.end()) return;
        used_ips_.erase(ip->second);
        pod_ips_.erase(ip);
    });
}

void StagePlayer::start() {
    informers_.start();
    events_.start();
    Controller::start();
}

base::Awaitable<void> StagePlayer::stop() {
    co_await Controller::stop();
    co_await informers_.stop();
    co_await events_.stop();
}

void StagePlayer::resume(const std::string& node) {
    for (const auto* resource : resources_)
        for (const auto& object : informers_.of(*resource).by_index("node", node))
            queue().add(key_of(*resource, *object));
}

bool StagePlayer::is_played(const api::Message& object) const {
    const auto* type = object.GetDescriptor();
    if (type != Pod::descriptor() && type != Node::descriptor()) return true;
    return options_.number_of(node_of(object)).has_value();
}

std::string StagePlayer::free_pod_ip(const std::string& uid) {
    std::string& out = pod_ips_[uid];
    while (out.empty()) {
        next_ip_ = (next_ip_ + 1) % (1U << 24);
        const std::string ip = hollow_pod_ip(next_ip_);
        // Neither a network's own address nor the one that all in it hear.
        if ((next_ip_ & 255) == 0 || (next_ip_ & 255) == 255 || !used_ips_.insert(ip).second)
            continue;
        out = ip;
    }
    return out;
}

base::Task<void> StagePlayer::reconcile(std::string key) {
    const auto bar = key.find('|');
    const auto* resource = *std::find_if(resources_.begin(), resources_.end(), [&](const auto* r) {
        return r->plural == std::string_view(key).substr(0, bar);
    });
    const auto object = informers_.of(*resource).get(key.substr(bar + 1));
    if (object == nullptr || !is_played(*object)) co_return base::Status();
    const std::string version = api::meta_of(*object).resourceversion();
    auto scene = scenes_.find(key);
    if (scene == scenes_.end() || scene->second.version != version) {
        enter(key, object);
        scene = scenes_.find(key);
    }
    const Stage* stage = scene->second.stage;
    if (stage == nullptr) co_return base::Status();
    const auto left =
        std::chrono::ceil<base::Millis>(scene->second.due - base::steady_now());
    if (left > base::Millis(0)) {
        queue().add_after(key, left);
        co_return base::Status();
    }
    const auto played = co_await play(stage, object);
    // What it was meant for is gone, or another by now: the watch tells.
    if (!played && !api::is_not_found(played.error()) && !api::is_conflict(played.error()))
        co_return played.error().with_context("stage " + stage->name);
    scene = scenes_.find(key);
    if (scene != scenes_.end() && scene->second.version == version) scene->second.stage = nullptr;
    co_return base::Status();
}

void StagePlayer::enter(const std::string& key, const api::ObjectPtr& object) {
    const auto& resource = api::resource_of(object->GetDescriptor());
    std::vector<const Stage*> all;
    for (const auto& stage : options_.stages)
        if (stage.resource == &resource) all.push_back(&stage);
    const json::value shown = api::to_value(*object, type_of(resource));
    Scene scene;
    scene.version = api::meta_of(*object).resourceversion();
    scene.stage = pick(all, shown, random_);
    if (scene.stage != nullptr)
        scene.due =
            base::steady_now() + scene.stage->delay(shown, api::wall_now(), random_);
    scenes_[key] = std::move(scene);
}

base::Task<void> StagePlayer::play(const Stage* stage, api::ObjectPtr object) {
    const auto& m = api::meta_of(*object);
    const json::value shown = api::to_value(*object, type_of(*stage->resource));
    for (const auto& step : stage->steps) {
        if (const auto* event = std::get_if<EventStep>(&step)) {
            if (event->type == "Warning")
                events_.warning(*object, event->reason, event->message);
            else
                events_.normal(*object, event->reason, event->message);
        } else if (const auto* change = std::get_if<FinalizerStep>(&step)) {
            CO_TRY_VOID(co_await finalizers(change, object));
        } else if (const auto* how = std::get_if<PatchStep>(&step)) {
            CO_TRY_VOID(co_await patch(stage, how, object, &shown));
        } else if (const auto* other = std::get_if<ApplyStep>(&step)) {
            CO_TRY_VOID(co_await apply(other, object, &shown));
        } else {
            api::DeleteOptions now;
            now.grace_period_seconds = 0;
            now.uid = m.uid();
            co_return co_await client_->remove(*stage->resource, m.namespace_(), m.name(),
                                               std::move(now));
        }
    }
    co_return base::Status();
}

base::Task<void> StagePlayer::finalizers(const FinalizerStep* step, api::ObjectPtr object) {
    const auto& m = api::meta_of(*object);
    json::array added, removed;
    for (const auto& name : step->add)
        if (std::ranges::count(m.finalizers(), name) == 0) added.emplace_back(name);
    for (const auto& name : m.finalizers())
        if ((step->empty || std::ranges::count(step->remove, name) > 0) &&
            std::ranges::count(step->add, name) == 0)
            removed.emplace_back(name);
    if (added.empty() && removed.empty()) co_return base::Status();
    // Without a resourceVersion, because an earlier step may have changed the object.
    json::object metadata{
        {"uid", m.uid()}, {"finalizers", added}, {"$deleteFromPrimitiveList/finalizers", removed}};
    std::string body = api::json_text(json::object{{"metadata", std::move(metadata)}});
    CO_TRY_VOID(co_await client_->patch(api::resource_of(object->GetDescriptor()), m.namespace_(),
                                        m.name(), api::PatchType::kStrategic, std::move(body),
                                        std::string()));
    co_return base::Status();
}

base::Task<void> StagePlayer::patch(const Stage* stage, const PatchStep* step,
                                    api::ObjectPtr object, const json::value* shown) {
    using Type = PatchStep::Type;
    const Place place(*this, *object);
    CO_TRY(const std::string text, step->text.run(*shown, place));
    CO_TRY(json::value body, api::parse_yaml(text));
    if (step->type == Type::kJson && body.is_array()) {
        for (auto& change : body.get_array())
            if (auto* path = change.is_object() ? change.get_object().if_contains("path") : nullptr;
                path != nullptr && !step->root.empty())
                *path = json::string("/" + step->root + to_text(*path));
    } else if (!step->root.empty()) {
        json::value inner = std::move(body);
        body = json::object{{step->root, std::move(inner)}};
    }
    // What would change nothing is not sent.
    base::Result<json::value> after = base::internal_error("");
    if (step->type == Type::kJson)
        after = api::json_patch(*shown, body);
    else if (step->type == Type::kMerge)
        after = api::merge_patch(*shown, body);
    else
        after = api::strategic_merge_patch(*shown, body, object->GetDescriptor());
    if (after && api::json_equal(*after, *shown)) co_return base::Status();
    const api::PatchType type = step->type == Type::kJson    ? api::PatchType::kJson
                                : step->type == Type::kMerge ? api::PatchType::kMerge
                                                             : api::PatchType::kStrategic;
    const auto& m = api::meta_of(*object);
    CO_TRY_VOID(co_await client_->patch(*stage->resource, m.namespace_(), m.name(), type,
                                        api::json_text(body), step->subresource));
    co_return base::Status();
}

base::Task<void> StagePlayer::apply(const ApplyStep* step, api::ObjectPtr object,
                                    const json::value* shown) {
    const Place place(*this, *object);
    CO_TRY(const std::string text, step->text.run(*shown, place));
    CO_TRY(const json::value wanted, api::parse_yaml(text));
    CO_TRY(const api::TypeMeta type, api::peek_type(api::json_text(wanted)));
    const auto* resource = api::find_kind(type.api_version, type.kind);
    if (resource == nullptr)
        co_return base::invalid_argument("unknown kind " + type.kind + " in " + type.api_version);
    std::shared_ptr<api::Message> made(resource->prototype().New());
    CO_TRY_VOID(api::from_value(wanted, made.get()));
    auto* m = api::mutable_meta(made.get());
    if (resource->namespaced && m->namespace_().empty())
        m->set_namespace_(api::meta_of(*object).namespace_());
    const std::string ns = m->namespace_();
    const std::string name = m->name();
    if (step->subresource.empty()) {
        api::ObjectPtr plain = std::move(made);
        const auto created = co_await client_->create(*resource, std::move(plain));
        if (created || !api::is_already_exists(created.error()))
            co_return created ? base::Status() : base::Status(created.error());
    }
    const auto how = step->is_strategic ? api::PatchType::kStrategic : api::PatchType::kMerge;
    CO_TRY_VOID(co_await client_->patch(*resource, ns, name, how, api::json_text(wanted),
                                        step->subresource));
    co_return base::Status();
}

}  // namespace tools::stages
