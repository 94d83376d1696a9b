// PodNodeSelector: the node selector that a namespace adds to its pods, and the one that it allows.

#include <boost/algorithm/string/split.hpp>
#include <boost/algorithm/string/trim.hpp>

#include "api/names.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/admission/plugin.h"

namespace apiserver {
namespace {

NodeLabels configured_labels(const Admitting& write, const std::string& key) {
    const auto& all = *write.config().node_selectors;
    return all.contains(key) ? all.at(key) : NodeLabels();
}

base::Result<NodeLabels> namespace_node_labels(const Admitting& write) {
    TRY(const auto found, write.registry.get_cached(api::resource_of<api::core::Namespace>(), "",
                                                    write.write.namespace_name));
    const std::string key = "scheduler.alpha.kubernetes.io/node-selector";
    const auto object = found->pinned_object();
    if (!api::meta_of(*object).annotations().contains(key))
        return configured_labels(write, "clusterDefaultNodeSelector");
    auto out = parse_node_labels(api::annotation(*object, key));
    if (!out)
        return api::internal("the namespace's annotation " + key + ": " + out.error().message);
    return out;
}

}  // namespace

base::Result<NodeLabels> parse_node_labels(std::string_view text) {
    NodeLabels out;
    std::vector<std::string> pairs;
    if (!text.empty()) boost::split(pairs, text, [](char c) { return c == ','; });
    for (const std::string& pair : pairs) {
        if (std::ranges::count(pair, '=') != 1)
            return base::invalid_argument("expected KEY=VALUE, separated by commas");
        const std::size_t at = pair.find('=');
        const std::string key = boost::trim_copy(pair.substr(0, at));
        out[key] = boost::trim_copy(pair.substr(at + 1));
        for (const auto& wrong : {api::bad_qualified_name(key), api::bad_label_value(out[key])})
            if (!wrong.empty()) return base::invalid_argument(wrong).with_context(pair);
    }
    return out;
}

base::Status add_namespace_node_selector(const Admitting& write) {
    TRY(const NodeLabels labels, namespace_node_labels(write));
    for (const auto& [key, value] : labels)
        write.object_as<api::core::Pod>()->mutable_spec()->mutable_nodeselector()->insert(
            {key, value});
    return check_namespace_node_selector(write);
}

base::Status check_namespace_node_selector(const Admitting& write) {
    TRY(const NodeLabels labels, namespace_node_labels(write));
    const auto& own = write.object_as<api::core::Pod>()->spec().nodeselector();
    for (const auto& [key, value] : labels)
        if (own.contains(key) && own.at(key) != value)
            return write.refuse("spec.nodeSelector conflicts with the namespace's " + key + "=" +
                                value);
    const NodeLabels allowed = configured_labels(write, write.write.namespace_name);
    for (const auto& [key, value] : own)
        if (!allowed.empty() && (!allowed.contains(key) || allowed.at(key) != value))
            return write.refuse("spec.nodeSelector is not within the namespace's whitelist");
    return {};
}

}  // namespace apiserver
