#include "simulate/fixture.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <filesystem>

#include "api/codec/json.h"
#include "api/codec/yaml_file.h"
#include "api/kinds/kind.h"
#include "simulate/input/sources.h"
#include "simulate/loader.h"
#include "simulate/model/nodes.h"
#include "simulate/pools.h"
#include "simulate/report/report.h"

namespace simulate {
namespace {

// Whether the new cluster writes its own, or it would send requests to the dumped cluster's hosts.
bool stays_behind(const InputObject& object, const std::set<std::string>& controllers) {
    static const RE2 kOwn(
        R"((Endpoints|EndpointSlice|IPAddress|ServiceCIDR|VolumeAttachment|FlowSchema|)"
        R"(PriorityLevelConfiguration|CertificateSigningRequest|\w+WebhookConfiguration) .*|)"
        R"(Service default/kubernetes|PriorityClass system-.*|)"
        R"(ConfigMap .*/(kube-root-ca\.crt|extension-apiserver-authentication))");
    const auto has = [&](const char* pointer) {
        return !api::string_at(object.value, pointer).empty();
    };
    const bool is_replica = RE2::FullMatch(object.kind(), "Pod|ReplicaSet|ControllerRevision|Job");
    return RE2::FullMatch(object.kind() + " " + object.key(), kOwn) ||
           (is_replica && controllers.contains(
                              api::string_at(object.value, "/metadata/ownerReferences/0/uid"))) ||
           has("/metadata/deletionTimestamp") ||
           has("/metadata/labels/kubernetes.io~1bootstrapping") ||
           has("/metadata/annotations/kubernetes.io~1config.mirror");
}

// Removes what the dumped cluster has assigned.
void make_manifest(InputObject* object) {
    const auto erase = [&](const char* parent, std::initializer_list<const char*> keys) {
        boost::system::error_code ec;
        if (auto* fields = object->value.find_pointer(parent, ec); fields && fields->is_object())
            for (const char* key : keys)
                fields->get_object().erase(key);
    };
    erase("", {"status"});
    erase("/metadata", {"uid", "ownerReferences", "creationTimestamp", "generation", "selfLink"});
    if (object->kind() == "PersistentVolume") erase("/spec/claimRef", {"uid", "resourceVersion"});
    erase("/metadata/annotations", {"pv.kubernetes.io/bind-completed"});
    if (object->kind() == "Service" && api::string_at(object->value, "/spec/clusterIP") != "None")
        erase("/spec", {"clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"});
    if (auto* spec = object->value.as_object().if_contains("spec");
        object->kind() == "Job" && spec && spec->is_object())
        spec->get_object()["manualSelector"] = true;
}

class Fixture {
  public:
    base::Status add_input(Input input) {
        std::set<std::string> controllers;
        for (const InputObject& object : input.objects) {
            present_.insert(object.kind() + " " + object.key());
            if (api::find_kind(api::string_at(object.value, "/apiVersion"), object.kind()) !=
                nullptr)
                controllers.insert(object.uid());
        }
        controllers.erase("");
        // Manifests go on top of dumped objects.
        std::ranges::stable_sort(input.objects, {}, [](const InputObject& one) {
            return std::pair(one.kind() != "Namespace", one.uid().empty());
        });
        for (InputObject& object : input.objects) {
            const bool is_dumped = !object.uid().empty();
            if (object.kind() == "Node" && api::string_at(object.value, "/apiVersion") == "v1") {
                Node node;
                auto added = is_dumped ? api::from_value(object.value, &node)
                                       : read_strictly(object.value, &node);
                if (added) added = add_node(node);
                if (!added) return added.error().with_context(object.origin);
            }
            if (is_dumped && (object.kind() == "Node" || stays_behind(object, controllers)))
                continue;
            const std::string home = api::string_at(object.value, "/metadata/namespace");
            imply("Namespace", "", home);
            if (is_dumped) {
                for (const std::string pod : {"/spec", "/spec/template/spec"})
                    imply("ServiceAccount", home,
                          api::string_at(object.value, pod + "/serviceAccountName"));
                make_manifest(&object);
            }
            objects_.push_back({{"origin", printable(object.origin)},
                                {"object", object.value},
                                {"custom", object.is_custom()},
                                {"optional", is_dumped}});
        }
        for (const auto& row : input.caveats.report([](auto&&...) { return false; }))
            if (const auto& names = rows_of(row, "names"); !names.empty())
                warnings_.emplace_back(printable(fmt::format(
                    "{}: {}{}", api::string_at(row, "/why"), api::string_at(names[0], ""),
                    names.size() > 1 ? fmt::format(" and {} more", names.size() - 1) : "")));
        return {};
    }

    base::Status add_pool(const NodePool& pool) {
        if (pool.adopts || pool.max)
            return base::invalid_argument(
                "a local cluster has no autoscaler; use count, without selector or max");
        TRY(const auto templates, pool_templates(pool, nodes_));
        for (std::size_t added = 0, number = 0; added < *pool.count; ++number) {
            Node node = templates[added % templates.size()];
            name_node(fmt::format("{}-{}", pool.name, number), &node);
            (*node.mutable_metadata()->mutable_annotations())[kPoolAnnotation] = pool.name;
            if (nodes_.known(node) != nullptr) continue;
            TRY_VOID(add_node(node));
            ++added;
        }
        return {};
    }

    std::string text() const {
        json::array nodes;
        for (const NodePtr& node : nodes_.all<Node>())
            nodes.push_back(api::to_value(*node));
        return api::json_text(
            json::object{{"objects", objects_}, {"nodes", nodes}, {"warnings", warnings_}});
    }

  private:
    void imply(const std::string& kind, const std::string& home, const std::string& name) {
        const std::string id = kind + " " + api::key_of(home, name);
        if (name.empty() || name == "default" || !present_.insert(id).second) return;
        const json::object object{{"apiVersion", "v1"},
                                  {"kind", kind},
                                  {"metadata", {{"namespace", home}, {"name", name}}}};
        objects_.push_back({{"origin", printable(id)}, {"object", object}, {"optional", true}});
    }

    base::Status add_node(const Node& given) {
        auto node = std::make_shared<Node>();
        auto* m = node->mutable_metadata();
        m->set_name(given.metadata().name());
        *m->mutable_labels() = given.metadata().labels();
        *m->mutable_annotations() = given.metadata().annotations();
        *node->mutable_spec()->mutable_taints() = given.spec().taints();
        node->mutable_spec()->set_unschedulable(given.spec().unschedulable());
        *node->mutable_status()->mutable_capacity() = given.status().capacity();
        *node->mutable_status()->mutable_allocatable() = given.status().allocatable();
        kinds::set_defaults(api::resource_of<Node>(), node.get());
        if (const auto errors = kinds::validate_create(api::resource_of<Node>(), *node);
            !errors.empty())
            return base::invalid_argument(kinds::text_of(errors));
        nodes_.set(node);
        return {};
    }

    std::set<std::string> present_;  // IDs
    Objects nodes_;
    json::array objects_;
    json::array warnings_;
};

}  // namespace

base::Result<std::string> read_fixture(const std::string& request) {
    TRY(json::value parsed, api::parse_json(request));
    const Field flags = Field::of(std::move(parsed), "request");
    Scenario scenario;
    if (const std::string file = flags["scenario"].text(); !file.empty()) {
        TRY(scenario, read_scenario(file, ScenarioUse::kSettings));
    }
    for (const Field& text : flags["pools"].items()) {
        TRY(const auto pool, api::read_yaml_file(text.text(), "--node-pool"));
        TRY(const Scenario more,
            read_scenario(Field::of(json::object{{"nodes", pool.root}}, "--node-pool"),
                          ScenarioUse::kSettings));
        scenario.nodes.insert(scenario.nodes.end(), more.nodes.begin(), more.nodes.end());
    }
    for (const Field& path : flags["manifests"].items())
        scenario.cluster.push_back(path.text());
    TRY_VOID(flags.status());
    Input input{.keeps_manifests = true};
    for (const std::string& path : scenario.cluster)
        // The image has an empty directory as a mount point.
        if (std::error_code ec;
            !std::filesystem::is_directory(path, ec) || !std::filesystem::is_empty(path, ec))
            TRY_VOID(read_path(path, &input));
    Fixture out;
    TRY_VOID(out.add_input(std::move(input)));
    for (const NodePool& pool : scenario.nodes)
        if (const auto added = out.add_pool(pool); !added)
            return added.error().with_context(pool.origin);
    return out.text();
}

}  // namespace simulate
