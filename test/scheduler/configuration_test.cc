#include "scheduler/configuration.h"

#include <gtest/gtest.h>

namespace {

std::string text(const std::string& rest) {
    return "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n" + rest;
}

// "PLUGIN weight, …" of the first profile's scores, and its filters.
std::string plugins(const std::string& rest) {
    const auto read = scheduler::read_configuration(text("profiles: [{plugins: " + rest + "}]"));
    if (!read) return read.error().message;
    std::string out;
    for (const auto& plugin : read->profiles[0].filters)
        out += std::string(plugin->name()) + " ";
    out += "|";
    for (const auto& [plugin, weight] : read->profiles[0].scorers)
        out += " " + std::string(plugin->name()) + " " + std::to_string(weight);
    return out;
}

TEST(Configuration, DefaultPluginsAreReplacedInTheirPlaceAndOthersComeBehind) {
    const std::string filters =
        "NodeName NodeUnschedulable TaintToleration NodeAffinity NodePorts NodeResourcesFit "
        "VolumeRestrictions NodeVolumeLimits VolumeBinding VolumeZone PodTopologySpread "
        "InterPodAffinity DynamicResources NodeDeclaredFeatures |";
    EXPECT_EQ(plugins("{}"),
              filters +
                  " TaintToleration 3 NodeAffinity 2 NodeResourcesFit 1 "
                  "VolumeBinding 1 PodTopologySpread 2 InterPodAffinity 2 DynamicResources 2 "
                  "NodeResourcesBalancedAllocation 1 ImageLocality 1");
    EXPECT_EQ(plugins("{score: {disabled: [{name: '*'}], enabled: [{name: ImageLocality, weight: "
                      "5}, {name: NodeAffinity}]}}"),
              filters + " ImageLocality 5 NodeAffinity 2");
    EXPECT_EQ(plugins("{multiPoint: {disabled: [{name: '*'}], enabled: [{name: NodeAffinity, "
                      "weight: 7}]}, score: {enabled: [{name: ImageLocality}]}}"),
              "NodeAffinity | NodeAffinity 7 ImageLocality 1");
    EXPECT_EQ(plugins("{filter: {disabled: [{name: NodePorts}, {name: VolumeZone}, {name: "
                      "DynamicResources}]}, score: "
                      "{disabled: [{name: '*'}]}}"),
              "NodeName NodeUnschedulable TaintToleration NodeAffinity NodeResourcesFit "
              "VolumeRestrictions NodeVolumeLimits VolumeBinding PodTopologySpread "
              "InterPodAffinity NodeDeclaredFeatures |");
    EXPECT_EQ(plugins("{score: {disabled: [{name: SelectorSpread}]}}"), plugins("{}"));
    EXPECT_EQ(plugins("{placementGenerate: {}, placementScore: {}, podGroupPostFilter: {}}"),
              plugins("{}"));
    EXPECT_TRUE(plugins("{placementScore: {enabled: [{name: A}]}}").ends_with("not supported"));
}

struct Wrong {
    const char* text;
    const char* message;
};

TEST(Configuration, ErrorsNameTheField) {
    for (const auto& [rest, message] : std::vector<Wrong>{
             {"podInitialBackoffSeconds: 0", "podInitialBackoffSeconds: must be greater than 0"},
             {"podMaxBackoffSeconds: 0",
              "podMaxBackoffSeconds: must not be less than podInitialBackoffSeconds"},
             {"percentageOfNodesToScore: 101",
              "percentageOfNodesToScore: must be between 0 and 100"},
             {"extenders: [{urlPrefix: x}]",
              "extenders[0].urlPrefix: must start with http:// or https://"},
             {"extenders: [{urlPrefix: 'http://x', prioritizeVerb: p}]",
              "extenders[0].weight: must be greater than 0"},
             {"extenders: [{urlPrefix: 'http://x', httpTimeout: soon}]",
              "extenders[0].httpTimeout: must be a duration such as 5s"},
             {"extenders: [{urlPrefix: 'http://x', bindVerb: b}, {urlPrefix: 'http://y', bindVerb: "
              "b}]",
              "extenders[1].bindVerb: only one extender may implement bind"},
             {"extenders: [{urlPrefix: 'http://x', managedResources: [{name: cpu}]}]",
              "extenders[0].managedResources[0].name: must be an extended resource"},
             {"extenders: [{urlPrefix: 'https://x', tlsConfig: {insecure: true, caFile: f}}]",
              "extenders[0].tlsConfig.insecure: must not be set together with caFile or caData"},
             {"profiles: [{}, {}]",
              "profiles[0].schedulerName: required when there is more than one profile"},
             {"profiles: [{schedulerName: a}, {schedulerName: a}]",
              "profiles[1].schedulerName: already used by another profile"},
             {"profiles: [{plugins: {filter: {enabled: [{name: Foo}]}}}]",
              "profiles[0].plugins.filter.enabled[0].name: unknown plugin \"Foo\""},
             {"profiles: [{plugins: {filter: {enabled: [{name: ImageLocality}]}}}]",
              "profiles[0].plugins.filter.enabled[0].name: plugin \"ImageLocality\" does not "
              "implement this extension point"},
             {"profiles: [{pluginConfig: [{name: InterPodAffinity, args: "
              "{hardPodAffinityWeight: 101}}]}]",
              "profiles[0].pluginConfig[0].args: hardPodAffinityWeight: must be between 0 and 100"},
             {"profiles: [{pluginConfig: [{name: NodeResourcesFit, args: {scoringStrategy: {type: "
              "Best}}}]}]",
              "profiles[0].pluginConfig[0].args: scoringStrategy.type: unknown strategy Best"},
             {"profiles: [{pluginConfig: [{name: PodTopologySpread, args: {defaultingType: List, "
              "defaultConstraints: [{maxSkew: 1, topologyKey: z}]}}]}]",
              "profiles[0].pluginConfig[0].args: defaultConstraints[0].whenUnsatisfiable: must be "
              "DoNotSchedule or ScheduleAnyway"},
             {"profiles: [{pluginConfig: [{name: NodeAffinity, args: {added: {}}}]}]",
              "profiles[0].pluginConfig[0].args: strict decoding error: unknown field \"added\""},
             {"profiles: [{pluginConfig: [{name: VolumeBinding, args: {bindTimeoutSeconds: -1}}]}]",
              "profiles[0].pluginConfig[0].args: bindTimeoutSeconds: must not be negative"},
             {"profiles: [{pluginConfig: [{name: NodeAffinity, args: {addedAffinity: "
              "{requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: "
              "[{matchExpressions: [{key: pool, operator: in, values: [a]}]}]}}}}]}]",
              "profiles[0].pluginConfig[0].args: "
              "addedAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms[0]."
              "matchExpressions[0].operator: must be In, NotIn, Exists, DoesNotExist, Gt or Lt"},
             {"profiles: [{name: x}]", "strict decoding error: unknown field \"profiles[0].name\""},
         }) {
        const auto read = scheduler::read_configuration(text(rest));
        ASSERT_FALSE(read) << rest;
        EXPECT_EQ(read.error().message, message);
    }
    EXPECT_EQ(scheduler::read_configuration("kind: Pod").error().message,
              "apiVersion: must be kubescheduler.config.k8s.io/v1");
}

TEST(Configuration, ReadsAFileAsOperatorsHaveIt) {
    const auto read = scheduler::read_configuration(text(R"(
parallelism: 8
leaderElection: {leaderElect: true}
clientConnection: {kubeconfig: /etc/kubernetes/scheduler.conf}
podMaxBackoffSeconds: 20
percentageOfNodesToScore: 50
profiles:
- schedulerName: default-scheduler
- schedulerName: tight
  percentageOfNodesToScore: 0
  pluginConfig:
  - name: NodeResourcesFit
    args:
      apiVersion: kubescheduler.config.k8s.io/v1
      kind: NodeResourcesFitArgs
      scoringStrategy: {type: MostAllocated}
)"));
    ASSERT_TRUE(read) << read.error().message;
    EXPECT_EQ(read->max_backoff, std::chrono::seconds(20));
    EXPECT_EQ(read->profiles[0].percentage_of_nodes_to_score, 50);
    EXPECT_EQ(read->profiles[1].percentage_of_nodes_to_score, 0);
    EXPECT_EQ(read->profiles[1].name, "tight");
}

}  // namespace
