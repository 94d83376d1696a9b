#include "scheduler/configuration.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>

#include "api/codec/yaml.h"
#include "base/log.h"
#include "scheduler/configuration.pb.h"
#include "scheduler/plugins/plugins.h"

namespace scheduler {
namespace {

// They run always, at points of their own.
constexpr std::array<std::string_view, 3> kAlways = {"SchedulingGates", "PrioritySort",
                                                     "DefaultBinder"};

const BuiltIn* find_built_in(std::string_view name) {
    const auto& all = built_in_plugins();
    const auto it =
        std::find_if(all.begin(), all.end(), [&](const auto& p) { return p.name == name; });
    return it == all.end() ? nullptr : &*it;
}

using Names = std::vector<std::string>;
using Plugins = std::map<std::string, std::shared_ptr<const Plugin>>;

struct Use {
    std::string name;
    int weight = 0;  // 0: the plugin's own
    std::string at;  // the field that says so; "" by default
};

base::Status check_plugin_set(const file::PluginSet& set, const std::string& at) {
    for (int i = 0; i < set.enabled_size(); ++i) {
        const auto& one = set.enabled(i);
        const auto field = fmt::format("{}.enabled[{}]", at, i);
        if (find_built_in(one.name()) == nullptr && std::ranges::count(kAlways, one.name()) == 0)
            return base::invalid_argument(
                fmt::format("{}.name: unknown plugin \"{}\"", field, one.name()));
        if (one.weight() < 0)
            return base::invalid_argument(field + ".weight: must not be negative");
    }
    // Files of older versions disable plugins that no longer exist; kube-scheduler accepts them.
    for (int i = 0; i < set.disabled_size(); ++i) {
        const auto& name = set.disabled(i).name();
        if (name != "*" && find_built_in(name) == nullptr && std::ranges::count(kAlways, name) == 0)
            LOG_WARN("scheduler", "{}.disabled[{}].name: ignoring the unknown plugin \"{}\"", at, i,
                     name);
    }
    return {};
}

// What is enabled anew replaces what was there in its place; the rest comes behind.
std::vector<Use> merge(const std::vector<Use>& before, const file::PluginSet& set,
                       const std::string& at) {
    std::map<std::string, Use> enabled;
    for (int i = 0; i < set.enabled_size(); ++i)
        enabled[set.enabled(i).name()] = {set.enabled(i).name(), set.enabled(i).weight(),
                                          fmt::format("{}.enabled[{}]", at, i)};
    const auto disabled = [&](const std::string& name) {
        return std::any_of(set.disabled().begin(), set.disabled().end(),
                           [&](const auto& d) { return d.name() == "*" || d.name() == name; });
    };
    std::vector<Use> out;
    std::set<std::string> done;
    for (const auto& use : before) {
        if (disabled(use.name)) continue;
        const auto it = enabled.find(use.name);
        out.push_back(it == enabled.end() ? use : it->second);
        done.insert(use.name);
    }
    for (const auto& plugin : set.enabled())
        if (done.insert(plugin.name()).second) out.push_back(enabled[plugin.name()]);
    return out;
}

// The plugins of one point. Those that do not have it are an error only where the file puts them
// there by name.
template <class Kind, class Add>
base::Status choose(const std::vector<Use>& uses, const Plugins& plugins, const std::string& point,
                    Add add) {
    for (const auto& use : uses) {
        const auto it = plugins.find(use.name);
        if (it == plugins.end()) continue;
        const auto plugin = std::dynamic_pointer_cast<const Kind>(it->second);
        if (plugin != nullptr)
            add(plugin, use.weight);
        else if (use.at.compare(0, point.size(), point) == 0)
            return base::invalid_argument(
                fmt::format("{}.name: plugin \"{}\" does not implement this extension point",
                            use.at, use.name));
    }
    return {};
}

// NodeResourcesFit leaves these to others, too.
base::Result<std::string> ignore_also(const std::string& arguments, const Names& resources) {
    TRY(auto all, read_arguments<file::NodeResourcesFitArgs>(arguments, "NodeResourcesFitArgs"));
    for (const auto& name : resources)
        all.add_ignoredresources(name);
    return api::to_json(all);
}

base::Result<Plugins> make_plugins(const file::KubeSchedulerProfile& profile, const std::string& at,
                                   const Names& ignored) {
    std::map<std::string, std::pair<std::string, std::string>> arguments;  // with their field
    for (int i = 0; i < profile.pluginconfig_size(); ++i) {
        const auto& one = profile.pluginconfig(i);
        const auto field = fmt::format("{}.pluginConfig[{}]", at, i);
        if (find_built_in(one.name()) == nullptr && std::ranges::count(kAlways, one.name()) == 0)
            return base::invalid_argument(
                fmt::format("{}.name: unknown plugin \"{}\"", field, one.name()));
        if (!arguments.emplace(one.name(), std::pair(one.args().raw(), field + ".args")).second)
            return base::invalid_argument(
                fmt::format("{}.name: \"{}\" is configured twice", field, one.name()));
    }
    Plugins out;
    for (const auto& plugin : built_in_plugins()) {
        auto& [text, field] = arguments[std::string(plugin.name)];
        if (plugin.name == "NodeResourcesFit" && !ignored.empty()) {
            auto more = ignore_also(text, ignored);
            if (!more) return more.error().with_context(field);
            text = std::move(*more);
        }
        auto made = plugin.make(text);
        if (!made) return made.error().with_context(field);
        out.emplace(plugin.name, std::move(*made));
    }
    return out;
}

base::Result<Profile> make_profile(const file::KubeSchedulerProfile& from, const std::string& at,
                                   const Names& ignored) {
    TRY(const Plugins plugins, make_plugins(from, at, ignored));
    const auto& sets = from.plugins();
    const std::string in = at + ".plugins.";
    for (const auto& [set, name] : {std::pair{&sets.preenqueue(), "preEnqueue"},
                                    {&sets.queuesort(), "queueSort"},
                                    {&sets.prefilter(), "preFilter"},
                                    {&sets.filter(), "filter"},
                                    {&sets.postfilter(), "postFilter"},
                                    {&sets.prescore(), "preScore"},
                                    {&sets.score(), "score"},
                                    {&sets.reserve(), "reserve"},
                                    {&sets.permit(), "permit"},
                                    {&sets.prebind(), "preBind"},
                                    {&sets.bind(), "bind"},
                                    {&sets.postbind(), "postBind"},
                                    {&sets.multipoint(), "multiPoint"}})
        TRY_VOID(check_plugin_set(*set, in + name));
    for (const auto& [set, name] : {std::pair{&sets.placementgenerate(), "placementGenerate"},
                                    {&sets.placementscore(), "placementScore"},
                                    {&sets.podgrouppostfilter(), "podGroupPostFilter"}})
        if (!set->enabled().empty())
            return base::invalid_argument(in + name + ".enabled: pod groups are not supported");
    std::vector<Use> all;
    for (const auto& plugin : built_in_plugins())
        all.push_back({std::string(plugin.name), 0, ""});
    all = merge(all, sets.multipoint(), in + "multiPoint");

    Profile out;
    if (!from.schedulername().empty()) out.name = from.schedulername();
    out.percentage_of_nodes_to_score = from.percentageofnodestoscore();
    const std::string filter = in + "filter";
    TRY_VOID(choose<FilterPlugin>(merge(all, sets.filter(), filter), plugins, filter,
                                  [&](const auto& plugin, int) { out.filters.push_back(plugin); }));
    const std::string post_filter = in + "postFilter";
    TRY_VOID(choose<PostFilterPlugin>(
        merge(all, sets.postfilter(), post_filter), plugins, post_filter,
        [&](const auto& plugin, int) { out.post_filters.push_back(plugin); }));
    const std::string score = in + "score";
    TRY_VOID(choose<ScorePlugin>(
        merge(all, sets.score(), score), plugins, score, [&](const auto& plugin, int weight) {
            out.scorers.push_back({plugin, weight == 0 ? plugin->default_weight() : weight});
        }));
    return out;
}

base::Status check_percentage(int value, const std::string& field) {
    if (value < 0 || value > 100)
        return base::invalid_argument(field + ": must be between 0 and 100");
    return {};
}

}  // namespace

base::Result<Configuration> read_configuration(std::string_view text) {
    file::KubeSchedulerConfiguration file;
    TRY_VOID(api::read_settings(
        text, {"kubescheduler.config.k8s.io/v1", "KubeSchedulerConfiguration"}, &file));
    Configuration out;
    using std::chrono::seconds;
    if (file.has_podinitialbackoffseconds())
        out.first_backoff = seconds(file.podinitialbackoffseconds());
    if (file.has_podmaxbackoffseconds()) out.max_backoff = seconds(file.podmaxbackoffseconds());
    if (out.first_backoff.count() <= 0)
        return base::invalid_argument("podInitialBackoffSeconds: must be greater than 0");
    if (out.max_backoff < out.first_backoff)
        return base::invalid_argument(
            "podMaxBackoffSeconds: must not be less than podInitialBackoffSeconds");
    TRY_VOID(check_percentage(file.percentageofnodestoscore(), "percentageOfNodesToScore"));
    TRY(out.extenders, read_extenders(file));
    const Names ignored = resources_of_extenders(file);
    std::set<std::string> names;
    for (int i = 0; i < file.profiles_size(); ++i) {
        const auto at = fmt::format("profiles[{}]", i);
        const auto& from = file.profiles(i);
        if (file.profiles_size() > 1 && from.schedulername().empty())
            return base::invalid_argument(
                at + ".schedulerName: required when there is more than one profile");
        TRY_VOID(
            check_percentage(from.percentageofnodestoscore(), at + ".percentageOfNodesToScore"));
        TRY(Profile profile, make_profile(from, at, ignored));
        if (!from.has_percentageofnodestoscore())
            profile.percentage_of_nodes_to_score = file.percentageofnodestoscore();
        if (!names.insert(profile.name).second)
            return base::invalid_argument(at + ".schedulerName: already used by another profile");
        out.profiles.push_back(std::move(profile));
    }
    if (!out.profiles.empty()) return out;
    TRY(Profile profile, make_profile(file::KubeSchedulerProfile(), "profiles[0]", ignored));
    profile.percentage_of_nodes_to_score = file.percentageofnodestoscore();
    out.profiles.push_back(std::move(profile));
    return out;
}

Configuration default_configuration() {
    Configuration out;
    out.profiles.push_back(make_profile(file::KubeSchedulerProfile(), "", {}).value());
    return out;
}

}  // namespace scheduler
