#include "simulate/model/traits.h"

#include <re2/re2.h>

namespace simulate {
namespace {

// "redis" for "example.com/library/redis:7", if one of its words is in `programs`.
std::string image_among(const RE2& programs, const Pod& pod) {
    static const RE2 kImage("(?:.*/)?([^:@/]+)[^/]*");
    static const RE2 kHelper(
        "exporter|operator|proxy|backup|adapter|express|template|dataplane|injector|webhook|"
        R"(console|browser|\b(k8s|csi|ui|cli|client)\b)");
    for (const auto& container : pod.spec().containers())
        if (std::string name; RE2::FullMatch(container.image(), kImage, &name) &&
                              RE2::PartialMatch(name, programs) &&
                              !RE2::PartialMatch(name, kHelper))
            return name;
    return "";
}

bool has_flag(const Pod& pod, const RE2& flag) {
    for (const auto& container : pod.spec().containers())
        for (const auto* words : {&container.command(), &container.args()})
            for (const std::string& word : *words)
                if (RE2::FullMatch(word, flag)) return true;
    return false;
}

}  // namespace

std::string quorum_program(const Pod& pod) {
    static const RE2 kPrograms(
        R"(\b(zookeeper|etcd|consul|cockroach(db)?|mongo(db)?|galera|xtradb|clickhouse-keeper|)"
        R"(redis-sentinel|redpanda)\b)");
    return image_among(kPrograms, pod);
}

bool runs_as_pair(const Pod& pod) {
    static const RE2 kPrograms(
        R"(\b(prometheus|alertmanager|postgres(ql)?|mysql|mariadb|redis|valkey|memcached)\b)");
    return !image_among(kPrograms, pod).empty();
}

std::string stateful_program(const Pod& pod) {
    static const RE2 kPrograms(
        R"(\b(db|postgres(ql)?|postgis|mysql|mariadb|mssql|mongo(db)?|redis|valkey|memcached|etcd|)"
        R"(zookeeper|kafka|rabbitmq|nats|activemq|mosquitto|elasticsearch|opensearch|cassandra|)"
        R"(couchdb|documentdb|influxdb|clickhouse|neo4j|minio|prometheus|grafana|jenkins|dex|)"
        R"(vault|openbao|consul|cockroach(db)?|galera|xtradb|redpanda)\b)");
    return image_among(kPrograms, pod);
}

std::string local_data(const Pod& pod) {
    static const RE2 kData(R"(data\b|\b(db|database|storage|store|state|uploads)\b|/var/lib/)");
    static const RE2 kSystem(R"(^/(var/)?(run|log|dev|sys|proc|etc)\b|^/var/lib/(istio|kubelet))");
    // Its chart mounts /data even if it stores nothing.
    static const RE2 kStateless("^(mirrored-library-)?traefik$");
    if (!image_among(kStateless, pod).empty()) return "";
    for (const auto& volume : pod.spec().volumes())
        for (const auto& container : pod.spec().containers())
            for (const auto& mount : container.volumemounts()) {
                if (mount.name() != volume.name() || mount.readonly() ||
                    RE2::PartialMatch(mount.mountpath(), kSystem))
                    continue;
                if (volume.volumesource().has_hostpath() &&
                    !RE2::PartialMatch(volume.volumesource().hostpath().path(), kSystem))
                    return "a hostPath";
                if (volume.volumesource().has_emptydir() &&
                    RE2::PartialMatch(mount.name() + " " + mount.mountpath(), kData))
                    return "an emptyDir";
            }
    return "";
}

bool is_unelected_controller(const Pod& pod) {
    static const RE2 kName(R"(\b(operator|controller(-manager)?)$)");
    static const RE2 kElection("--?((enable-)?leader-elect(ion)?(=true)?|election-id=.+)");
    static const RE2 kImage("^flux$");
    const std::string id = workload_of(pod);
    // Each replica of an ingress controller is a proxy.
    return (RE2::PartialMatch(id, kName) || !image_among(kImage, pod).empty()) &&
           id.find("ingress") == id.npos && !has_flag(pod, kElection);
}

bool scales_deployment(const Pod& pod, const std::string& name) {
    static const RE2 kAutoscaler("proportional-autoscaler|cluster-autoscaler");
    return !image_among(kAutoscaler, pod).empty() &&
           has_flag(pod, RE2("(?i)--target=deployment/" + RE2::QuoteMeta(name)));
}

bool is_of_platform(const api::Message& object) {
    const std::string& home = api::meta_of(object).namespace_();
    return home.starts_with("openshift-") || home.starts_with("gke-managed-") ||
           api::label(object, "addonmanager.kubernetes.io/mode") == "Reconcile" ||
           api::label(object, "kubernetes.azure.com/managedby") == "aks";
}

}  // namespace simulate
