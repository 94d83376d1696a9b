#include "api/kinds/scale.h"

#include <fmt/format.h>

#include <boost/json.hpp>
#include <map>

#include "api/codec/json.h"
#include "api/selector.h"
#include "api/status.h"
#include "api/kinds/cells.h"
#include "api/schema/custom_resource.h"
#include "api/schema/structural/json_path.h"

namespace kinds {

using api::structural::JsonPath;

namespace {

using google::protobuf::FieldDescriptor;

void fill_scale_meta(const api::meta::ObjectMeta& from, api::autoscaling::Scale* scale) {
    auto* m = scale->mutable_metadata();
    m->set_name(from.name());
    m->set_namespace_(from.namespace_());
    m->set_uid(from.uid());
    m->set_resourceversion(from.resourceversion());
    *m->mutable_creationtimestamp() = from.creationtimestamp();
}

const FieldDescriptor* field(const api::Message& m, const char* name) {
    const auto* f = m.GetDescriptor()->FindFieldByName(name);
    CHECK(f != nullptr, "{} has no {}", m.GetDescriptor()->full_name(), name);
    return f;
}

const api::Message& part(const api::Message& m, const char* name) {
    return m.GetReflection()->GetMessage(m, field(m, name));
}

std::int32_t replicas_of(const api::Message& m) {
    return m.GetReflection()->GetInt32(m, field(m, "replicas"));
}

// Some kinds select by a LabelSelector, older ones by labels alone.
std::string selector_of(const api::Message& spec) {
    const auto* f = field(spec, "selector");
    if (!f->is_map()) {
        const auto& selector = part(spec, "selector");
        const auto read = api::LabelSelector::from(api::as<api::meta::LabelSelector>(selector));
        return read ? read->to_string() : std::string();
    }
    std::map<std::string, std::string> sorted;
    const auto* reflection = spec.GetReflection();
    for (int i = 0; i < reflection->FieldSize(spec, f); ++i) {
        const auto& entry = reflection->GetRepeatedMessage(spec, f, i);
        const auto* r = entry.GetReflection();
        sorted.emplace(r->GetString(entry, f->message_type()->map_key()),
                       r->GetString(entry, f->message_type()->map_value()));
    }
    return joined(sorted, [](const auto& entry) { return entry.first + "=" + entry.second; });
}

// Where a definition says that the numbers of its objects stand.
struct CustomScale {
    JsonPath wanted;
    JsonPath observed;
    std::optional<JsonPath> selector;
};

base::Result<CustomScale> read_paths(const api::ResourceInfo& resource) {
    const auto& paths = resource.custom->version().subresources().scale();
    CustomScale out;
    TRY(out.wanted, JsonPath::parse(paths.specreplicaspath()));
    TRY(out.observed, JsonPath::parse(paths.statusreplicaspath()));
    if (!paths.has_labelselectorpath()) return out;
    TRY(out.selector, JsonPath::parse(paths.labelselectorpath()));
    return out;
}

}  // namespace

base::Result<api::autoscaling::Scale> custom_scale(const api::ResourceInfo& resource,
                                                   const api::Message& object) {
    TRY(const CustomScale paths, read_paths(resource));
    const auto fields = api::custom_fields(object);
    const auto number = [&](const JsonPath& path) -> std::optional<std::int32_t> {
        const auto found = path.find(fields);
        if (found.empty() || !found[0]->is_int64()) return std::nullopt;
        return static_cast<std::int32_t>(found[0]->as_int64());
    };
    const auto wanted = number(paths.wanted);
    if (!wanted)
        return api::internal("the spec replicas field \"" +
                             resource.custom->version().subresources().scale().specreplicaspath() +
                             "\" does not exist");
    api::autoscaling::Scale scale;
    fill_scale_meta(api::meta_of(object), &scale);
    scale.mutable_spec()->set_replicas(*wanted);
    scale.mutable_status()->set_replicas(number(paths.observed).value_or(0));
    if (!paths.selector) return scale;
    if (const auto found = paths.selector->find(fields); !found.empty() && found[0]->is_string())
        scale.mutable_status()->set_selector(std::string(found[0]->as_string()));
    return scale;
}

base::Status set_custom_replicas(const api::ResourceInfo& resource, api::Message* object,
                                 std::int32_t replicas) {
    TRY(const CustomScale paths, read_paths(resource));
    auto fields = api::custom_fields(*object);
    if (!paths.wanted.set(&fields, replicas))
        return api::internal("the replicas of the object cannot be set");
    api::set_custom_fields(object, fields);
    return {};
}

api::autoscaling::Scale built_in_scale(const api::Message& object) {
    const auto& spec = part(object, "spec");
    api::autoscaling::Scale out;
    fill_scale_meta(api::meta_of(object), &out);
    out.mutable_spec()->set_replicas(replicas_of(spec));
    out.mutable_status()->set_replicas(replicas_of(part(object, "status")));
    out.mutable_status()->set_selector(selector_of(spec));
    return out;
}

void set_built_in_replicas(api::Message* object, std::int32_t replicas) {
    auto* spec = object->GetReflection()->MutableMessage(object, field(*object, "spec"));
    spec->GetReflection()->SetInt32(spec, field(*spec, "replicas"), replicas);
}

std::string scale_table_json(const api::autoscaling::Scale& scale, const TableOptions& options) {
    const auto column = [](const char* name, const char* type, const char* description) {
        return boost::json::object{{"name", name},
                                   {"type", type},
                                   {"format", ""},
                                   {"description", description},
                                   {"priority", 0}};
    };
    const boost::json::array columns{
        column("Name", "string", "The name of the scaled object."),
        column("Desired", "integer", "The desired number of replicas."),
        column("Available", "integer", "The observed number of replicas."),
        column("Age", "string", "The time since the object was created.")};
    const Cells cells{scale.metadata().name(), scale.spec().replicas(), scale.status().replicas(),
                      age_of(scale, CellContext{options.now})};
    std::string object = partial_metadata_json(scale, options.version);
    if (options.include_object == "None") object = "null";
    if (options.include_object == "Object")
        object = api::to_json(scale, {"autoscaling/v1", "Scale"});
    return fmt::format(
        R"({{"kind":"Table","apiVersion":"meta.k8s.io/{}","metadata":{{"resourceVersion":"{}"}},)"
        R"("columnDefinitions":{},"rows":[{{"cells":{},"object":{}}}]}})",
        options.version, scale.metadata().resourceversion(), boost::json::serialize(columns),
        boost::json::serialize(cells), object);
}

}  // namespace kinds
