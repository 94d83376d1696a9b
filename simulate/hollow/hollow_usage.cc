#include "simulate/hollow/hollow_usage.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json.hpp>

#include "api/codec/scalars.h"
#include "api/quantity.h"

namespace tools {

namespace json = boost::json;
using api::core::Pod;
using Time = UsageMeter::Time;

namespace {

constexpr double kLeastCores = 0.01, kLeastMemory = 16 << 20;
// The node's own daemons.
constexpr double kNodeCores = 0.1, kNodeMemory = 512 << 20;

double amount(const Pod& pod, const api::core::Container& container, const char* annotation,
              const char* resource, double least) {
    if (const auto said = api::annotation(pod, annotation); !said.empty())
        if (const auto parsed = api::Quantity::parse(said)) return parsed->as_double();
    const auto& requests = container.resources().requests();
    const auto it = requests.find(resource);
    return it == requests.end() ? least : api::Quantity::from(it->second).as_double() / 2;
}

double seconds(Time time) {
    return std::chrono::duration<double>(time.time_since_epoch()).count();
}

std::string text_of(Time time) {
    std::string out;
    api::codec::append_rfc3339(&out, {static_cast<std::int64_t>(seconds(time)), 0}, false);
    return out;
}

json::object stats(const ContainerUsage& used, Time now) {
    constexpr double kNano = 1e9;
    const std::string time = text_of(now);
    return {{"startTime", text_of(used.started)},
            {"cpu", json::object{{"time", time},
                                 {"usageNanoCores", static_cast<std::int64_t>(used.cores * kNano)},
                                 {"usageCoreNanoSeconds",
                                  static_cast<std::int64_t>(used.cpu_seconds * kNano)}}},
            {"memory",
             json::object{{"time", time},
                          {"workingSetBytes", static_cast<std::int64_t>(used.memory_bytes)}}}};
}

}  // namespace

void UsageMeter::count(double cores, Time now, Count* count) {
    if (now <= count->at) return;
    count->seconds += cores * std::chrono::duration<double>(now - count->at).count();
    count->at = now;
}

NodeUsage UsageMeter::read(const std::vector<api::Ptr<Pod>>& pods, Time now) {
    NodeUsage out;
    out.whole.cores = kNodeCores;
    out.whole.memory_bytes = kNodeMemory;
    std::map<std::string, Count> next;
    for (const auto& pod : pods)
        for (const auto& container : pod->spec().containers()) {
            const auto& all = pod->status().containerstatuses();
            const auto status = std::find_if(all.begin(), all.end(), [&](const auto& s) {
                return s.name() == container.name() && s.state().has_running();
            });
            if (status == all.end()) continue;
            ContainerUsage used;
            used.namespace_name = pod->metadata().namespace_();
            used.pod = pod->metadata().name();
            used.container = container.name();
            used.started = api::from_time(status->state().running().startedat());
            used.cores = amount(*pod, container, kUsedCpu, "cpu", kLeastCores);
            used.memory_bytes = amount(*pod, container, kUsedMemory, "memory", kLeastMemory);
            const std::string id =
                fmt::format("{} {}", status->containerid(), status->restartcount());
            const auto last = counts_.find(id);
            Count& so_far = next[id];
            so_far = last == counts_.end() ? Count{0, used.started} : last->second;
            count(used.cores, now, &so_far);
            used.cpu_seconds = so_far.seconds;
            out.whole.cores += used.cores;
            out.whole.memory_bytes += used.memory_bytes;
            out.containers.push_back(std::move(used));
        }
    counts_ = std::move(next);
    // It counts on when pods go.
    if (began_ == Time()) began_ = whole_.at = now;
    count(out.whole.cores, now, &whole_);
    out.whole.cpu_seconds = whole_.seconds;
    out.whole.started = began_;
    return out;
}

std::string resource_metrics(const NodeUsage& used, Time now) {
    const auto at =
        std::chrono::duration_cast<std::chrono::milliseconds>(now.time_since_epoch()).count();
    std::string out;
    const auto add = [&](const char* name, const char* type, auto value) {
        out += fmt::format("# TYPE {} {}\n", name, type);
        for (const auto& c : used.containers)
            out += fmt::format("{}{{container=\"{}\",namespace=\"{}\",pod=\"{}\"}} {} {}\n", name,
                               c.container, c.namespace_name, c.pod, value(c), at);
    };
    add("container_cpu_usage_seconds_total", "counter",
        [](const auto& c) { return c.cpu_seconds; });
    add("container_memory_working_set_bytes", "gauge",
        [](const auto& c) { return c.memory_bytes; });
    add("container_start_time_seconds", "gauge", [](const auto& c) { return seconds(c.started); });
    out += fmt::format(
        "# TYPE node_cpu_usage_seconds_total counter\nnode_cpu_usage_seconds_total {} {}\n",
        used.whole.cpu_seconds, at);
    out += fmt::format(
        "# TYPE node_memory_working_set_bytes gauge\nnode_memory_working_set_bytes {} {}\n",
        used.whole.memory_bytes, at);
    return out + "# TYPE resource_scrape_error gauge\nresource_scrape_error 0\n";
}

std::string stats_summary(const std::string& node, const NodeUsage& used, Time now) {
    json::object about = stats(used.whole, now);
    about["nodeName"] = node;
    json::array pods;
    const auto& all = used.containers;
    for (std::size_t i = 0; i < all.size();) {
        // Containers of a pod follow each other.
        const ContainerUsage& first = all[i];
        ContainerUsage of_pod = first;
        of_pod.cores = of_pod.cpu_seconds = of_pod.memory_bytes = 0;
        json::array containers;
        for (; i < all.size() && all[i].pod == first.pod &&
               all[i].namespace_name == first.namespace_name;
             ++i) {
            json::object container = stats(all[i], now);
            container["name"] = all[i].container;
            containers.push_back(std::move(container));
            of_pod.cores += all[i].cores;
            of_pod.cpu_seconds += all[i].cpu_seconds;
            of_pod.memory_bytes += all[i].memory_bytes;
        }
        json::object pod = stats(of_pod, now);
        pod["podRef"] = json::object{{"name", first.pod}, {"namespace", first.namespace_name}};
        pod["containers"] = std::move(containers);
        pods.push_back(std::move(pod));
    }
    return json::serialize(json::object{{"node", std::move(about)}, {"pods", std::move(pods)}});
}

}  // namespace tools
