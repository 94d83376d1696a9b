#include "apiserver/flow/defaults.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/client/batch.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/registry/registry.h"

namespace apiserver::flow {
namespace {

constexpr const char* kAutoUpdate = "apf.kubernetes.io/autoupdate-spec";
using Names = std::initializer_list<const char*>;
using Rule = v1::PolicyRulesWithSubjects;

template <class Object>
std::shared_ptr<Object> default_named(const char* name) {
    auto out = std::make_shared<Object>();
    out->mutable_metadata()->set_name(name);
    (*out->mutable_metadata()->mutable_annotations())[kAutoUpdate] = "true";
    return out;
}

struct LevelFacts {
    const char* name;
    int shares;
    int lendable_percent;
    int queues = 0;  // 0: it rejects
    int hand_size = 0;
};

api::Ptr<v1::PriorityLevelConfiguration> make_level(const LevelFacts& facts) {
    auto out = default_named<v1::PriorityLevelConfiguration>(facts.name);
    auto* spec = out->mutable_spec();
    const auto set_shares = [&](auto* part) {
        part->set_nominalconcurrencyshares(facts.shares);
        part->set_lendablepercent(facts.lendable_percent);
    };
    spec->set_type(facts.shares == 0 ? "Exempt" : "Limited");
    if (facts.shares == 0) {
        set_shares(spec->mutable_exempt());
        return out;
    }
    set_shares(spec->mutable_limited());
    auto* response = spec->mutable_limited()->mutable_limitresponse();
    response->set_type(facts.queues == 0 ? "Reject" : "Queue");
    if (facts.queues == 0) return out;
    response->mutable_queuing()->set_queues(facts.queues);
    response->mutable_queuing()->set_handsize(facts.hand_size);
    response->mutable_queuing()->set_queuelengthlimit(50);
    return out;
}

struct Subjects {
    Names groups = {};
    Names users = {};
    bool kube_system_accounts = false;
};

Rule rule_for(const Subjects& subjects) {
    Rule out;
    const auto add = [&](const char* kind) {
        auto* subject = out.add_subjects();
        subject->set_kind(kind);
        return subject;
    };
    for (const char* name : subjects.groups)
        add("Group")->mutable_group()->set_name(name);
    for (const char* name : subjects.users)
        add("User")->mutable_user()->set_name(name);
    if (subjects.kube_system_accounts) {
        auto* account = add("ServiceAccount")->mutable_serviceaccount();
        account->set_namespace_("kube-system");
        account->set_name("*");
    }
    return out;
}

Rule with_resources(Rule rule, Names verbs, const char* group, Names resources) {
    auto* added = rule.add_resourcerules();
    added->mutable_verbs()->Add(verbs.begin(), verbs.end());
    added->add_apigroups(group);
    added->mutable_resources()->Add(resources.begin(), resources.end());
    added->add_namespaces("*");
    if (std::string_view(group) != "coordination.k8s.io") added->set_clusterscope(true);
    return rule;
}

Rule with_urls(Rule rule, const char* verb, Names urls) {
    auto* added = rule.add_nonresourcerules();
    added->add_verbs(verb);
    added->mutable_nonresourceurls()->Add(urls.begin(), urls.end());
    return rule;
}

Rule everything_of(const Subjects& subjects) {
    return with_urls(with_resources(rule_for(subjects), {"*"}, "*", {"*"}), "*", {"*"});
}

struct SchemaFacts {
    const char* name;
    int precedence;
    const char* level;
    const char* distinguisher = nullptr;
};

api::Ptr<v1::FlowSchema> make_schema(const SchemaFacts& facts, Rule rule) {
    auto out = default_named<v1::FlowSchema>(facts.name);
    auto* spec = out->mutable_spec();
    spec->mutable_prioritylevelconfiguration()->set_name(facts.level);
    spec->set_matchingprecedence(facts.precedence);
    if (facts.distinguisher != nullptr)
        spec->mutable_distinguishermethod()->set_type(facts.distinguisher);
    *spec->add_rules() = std::move(rule);
    return out;
}

// As Go's strconv.ParseBool.
std::optional<bool> auto_update_of(const api::Message& object) {
    const auto value = api::annotation(object, kAutoUpdate);
    for (const char* yes : {"1", "t", "T", "true", "True", "TRUE"})
        if (value == yes) return true;
    for (const char* no : {"0", "f", "F", "false", "False", "FALSE"})
        if (value == no) return false;
    return std::nullopt;
}

// `current` as it should be; null if it is.
template <class Object>
std::shared_ptr<Object> revised(const Object& current, const Object& wanted) {
    const bool mandatory = is_mandatory(wanted.metadata().name());
    const auto stated = auto_update_of(current);
    const bool follows = mandatory || stated.value_or(current.metadata().generation() == 1);
    // Validation keeps the specs of mandatory objects right.
    const bool differs = follows && !mandatory && !api::equivalent(current.spec(), wanted.spec());
    if (!differs && stated == follows) return nullptr;
    auto out = std::make_shared<Object>(current);
    (*out->mutable_metadata()->mutable_annotations())[kAutoUpdate] = follows ? "true" : "false";
    if (differs) *out->mutable_spec() = wanted.spec();
    return out;
}

enum class Change : std::uint8_t { kCreate, kUpdate, kUpdateStatus, kDelete };

base::Task<void> apply_change(Registry& registry, Change change, api::ObjectPtr object) {
    const auto& resource = api::resource_of(object->GetDescriptor());
    const std::string name = api::meta_of(*object).name();
    WriteContext context = WriteContext::own();
    context.manager = change == Change::kUpdateStatus
                          ? "api-priority-and-fairness-config-consumer-v1"
                          : "api-priority-and-fairness-config-producer-v1";
    base::Error error = base::internal_error("");
    if (change == Change::kDelete) {
        RemoveOptions options;
        options.options.resource_version = api::meta_of(*object).resourceversion();
        const auto done = co_await registry.remove(resource, "", name, options, context);
        if (done) co_return base::Status();
        error = done.error();
    } else {
        const Registry::Transform replace = [object](const api::Message&) {
            return base::Result<std::unique_ptr<api::Message>>(api::clone(*object));
        };
        const std::string subresource = change == Change::kUpdateStatus ? "status" : "";
        auto write = change == Change::kCreate
                         ? registry.create(resource, "", api::clone(*object), context)
                         : registry.update(resource, "", name, subresource, replace, context);
        const auto done = co_await std::move(write);
        if (done) co_return base::Status();
        error = done.error();
    }
    // Somebody else has changed the object, so it will be looked at again.
    if (api::is_already_exists(error) || api::is_conflict(error) || api::is_not_found(error))
        co_return base::Status();
    co_return error;
}

base::Task<void> apply_changes(Registry& registry, std::vector<base::Task<void>> changes) {
    if (changes.empty()) co_return base::Status();
    const auto results = co_await api::run_all(std::move(changes));
    CO_TRY_VOID(co_await registry.caches().wait_fresh());
    for (const auto& result : results)
        CO_TRY_VOID(result);
    co_return base::Status();
}

template <class Object>
void plan_defaults(Registry& registry, std::vector<api::Ptr<Object>> missing,
                   std::vector<base::Task<void>>* changes) {
    for (const auto& [key, cached] : registry.caches().of(api::resource_of<Object>()).objects()) {
        const auto current = api::as<Object>(cached->object());
        const auto wanted = std::ranges::find(missing, current->metadata().name(),
                                              [](const auto& o) { return o->metadata().name(); });
        if (wanted == missing.end()) {
            if (auto_update_of(*current).value_or(false) && !api::is_deleting(*current))
                changes->push_back(apply_change(registry, Change::kDelete, current));
            continue;
        }
        if (const auto update = revised(*current, **wanted))
            changes->push_back(apply_change(registry, Change::kUpdate, update));
        missing.erase(wanted);
    }
    for (const auto& object : missing)
        changes->push_back(apply_change(registry, Change::kCreate, object));
}

// `schema` with the right condition; null if it has it.
api::ObjectPtr with_condition(const v1::FlowSchema& schema, bool dangling) {
    auto out = std::make_shared<v1::FlowSchema>(schema);
    auto& all = *out->mutable_status()->mutable_conditions();
    const auto found = std::find_if(all.begin(), all.end(),
                                    [](const auto& one) { return one.type() == "Dangling"; });
    auto& condition = found != all.end() ? *found : *all.Add();
    const auto before = condition;
    condition.set_type("Dangling");
    condition.set_status(dangling ? "True" : "False");
    condition.set_reason(dangling ? "NotFound" : "Found");
    condition.set_message(fmt::format(
        "This FlowSchema references the PriorityLevelConfiguration object named \"{}\" {}",
        schema.spec().prioritylevelconfiguration().name(),
        dangling ? "but there is no such object" : "and it exists"));
    if (api::same(before, condition)) return nullptr;
    condition.mutable_lasttransitiontime()->set_seconds(
        std::chrono::system_clock::to_time_t(api::wall_now()));
    return out;
}

}  // namespace

const std::vector<api::Ptr<v1::PriorityLevelConfiguration>>& default_levels() {
    static const std::vector kAll{make_level({"exempt", 0, 0}),
                                  make_level({"leader-election", 10, 0, 16, 4}),
                                  make_level({"node-high", 40, 25, 64, 6}),
                                  make_level({"system", 30, 33, 64, 6}),
                                  make_level({"workload-high", 40, 50, 128, 6}),
                                  make_level({"workload-low", 100, 90, 128, 6}),
                                  make_level({"global-default", 20, 50, 128, 6}),
                                  make_level({"catch-all", 5, 0})};
    return kAll;
}

const std::vector<api::Ptr<v1::FlowSchema>>& default_schemas() {
    static const auto kAll = [] {
        constexpr const char* kLeases = "coordination.k8s.io";
        constexpr const char* kManager = "system:kube-controller-manager";
        constexpr const char* kScheduler = "system:kube-scheduler";
        const Names everyone = {"system:unauthenticated", "system:authenticated"};
        const Rule elections = with_resources(
            rule_for({.users = {kManager, kScheduler}, .kube_system_accounts = true}),
            {"get", "create", "update"}, kLeases, {"leases"});
        const Rule heartbeats =
            with_resources(with_resources(rule_for({.groups = {"system:nodes"}}), {"*"}, "",
                                          {"nodes", "nodes/status"}),
                           {"*"}, kLeases, {"leases"});
        return std::vector{
            make_schema({"exempt", 1, "exempt"}, everything_of({.groups = {"system:masters"}})),
            make_schema({"probes", 2, "exempt"}, with_urls(rule_for({.groups = everyone}), "get",
                                                           {"/healthz", "/readyz", "/livez"})),
            make_schema({"system-leader-election", 100, "leader-election", "ByUser"}, elections),
            make_schema({"system-node-high", 400, "node-high", "ByUser"}, heartbeats),
            make_schema({"system-nodes", 500, "system", "ByUser"},
                        everything_of({.groups = {"system:nodes"}})),
            make_schema({"kube-controller-manager", 800, "workload-high", "ByNamespace"},
                        everything_of({.users = {kManager}})),
            make_schema({"kube-scheduler", 800, "workload-high", "ByNamespace"},
                        everything_of({.users = {kScheduler}})),
            make_schema({"kube-system-service-accounts", 900, "workload-high", "ByNamespace"},
                        everything_of({.kube_system_accounts = true})),
            make_schema({"service-accounts", 9000, "workload-low", "ByUser"},
                        everything_of({.groups = {"system:serviceaccounts"}})),
            make_schema({"global-default", 9900, "global-default", "ByUser"},
                        everything_of({.groups = everyone})),
            make_schema({"catch-all", 10000, "catch-all", "ByUser"},
                        everything_of({.groups = everyone}))};
    }();
    return kAll;
}

bool is_mandatory(std::string_view name) {
    return name == "exempt" || name == "catch-all";
}

base::Task<void> ensure_defaults(Registry& registry) {
    std::vector<base::Task<void>> changes;
    plan_defaults(registry, default_levels(), &changes);
    plan_defaults(registry, default_schemas(), &changes);
    return apply_changes(registry, std::move(changes));
}

base::Task<void> update_conditions(Registry& registry) {
    const auto& levels = api::resource_of<v1::PriorityLevelConfiguration>();
    std::vector<base::Task<void>> changes;
    for (const auto& [key, cached] :
         registry.caches().of(api::resource_of<v1::FlowSchema>()).objects()) {
        const auto schema = api::as<v1::FlowSchema>(cached->object());
        const std::string& level = schema->spec().prioritylevelconfiguration().name();
        const bool dangling = !registry.caches().of(levels).find(levels.storage_key("", level));
        if (auto update = with_condition(*schema, dangling))
            changes.push_back(apply_change(registry, Change::kUpdateStatus, std::move(update)));
    }
    return apply_changes(registry, std::move(changes));
}

}  // namespace apiserver::flow
