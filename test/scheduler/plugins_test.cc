// Runs the cases in test/data/scheduler: a cluster, a pod that has no node yet, and what the
// plugins say. COXSWAIN_REWRITE=1 writes down what they say now; read the difference.
//
//     == title
//     KIND [NAMESPACE/]NAME {what the object has beyond that, as YAML}
//     ----
//     NODE: PLUGIN: why not
//     NODE: SCORE = PLUGIN weighted score, …
//     the message, or who is preempted where; which devices claims get

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "api/codec/yaml.h"
#include "scheduler/framework.h"
#include "test/support/source_root.h"

namespace {

using api::core::Node;
using api::core::Pod;

class Case {
  public:
    void read(const std::string& line) {
        std::istringstream in(line);
        std::string kind;
        std::string name;
        std::string rest;
        in >> kind >> name;
        std::getline(in, rest);
        if (kind == "Configuration") {
            configuration_ = scheduler::read_configuration(
                                 "{apiVersion: kubescheduler.config.k8s.io/v1, "
                                 "kind: KubeSchedulerConfiguration, " +
                                 name + rest + "}")
                                 .value();
            return;
        }
        const api::ResourceInfo* resource = nullptr;
        for (const auto& one : api::all_resources())
            if (one.kind == kind && !one.storage_prefix.empty()) resource = &one;
        ASSERT_NE(resource, nullptr) << line;
        std::unique_ptr<api::Message> object(resource->prototype().New());
        const auto value = api::parse_yaml(rest.empty() ? "{}" : rest);
        ASSERT_TRUE(value) << line << ": " << value.error().message;
        api::JsonProblems problems;
        const auto read = api::from_value(*value, object.get(), nullptr, &problems);
        ASSERT_TRUE(read && problems.empty()) << line << ": " << fmt::format("{}", problems);
        const auto key = api::split_key(name);
        auto* m = api::mutable_meta(object.get());
        m->set_name(key.name);
        if (resource->namespaced)
            m->set_namespace_(key.namespace_name.empty() ? "default" : key.namespace_name);
        m->set_uid("uid-" + key.name);
        add(std::move(object));
    }

    std::string run() {
        scheduler::Framework framework(configuration_.profiles[0]);
        base::Random random(1);
        const scheduler::PodInfo pod(pod_);
        std::string out;
        const auto explained = framework.explain(pod, cluster_);
        for (const auto& node : explained.nodes) {
            if (!node.refused_by.empty()) {
                out += fmt::format("{}: {}: {}\n", node.name, node.refused_by,
                                   fmt::join(node.reasons, ", "));
                continue;
            }
            std::vector<std::string> scores;
            for (std::size_t i = 0; i < node.scores.size(); ++i)
                scores.push_back(fmt::format("{} {}", explained.scorers[i], node.scores[i]));
            out += fmt::format("{}: {} = {}\n", node.name, node.total, fmt::join(scores, ", "));
        }
        const auto outcome = framework.schedule(pod, cluster_, &random);
        if (!outcome.message.empty()) out += outcome.message + "\n";
        for (const auto& [claim, allocation, timeout, extended] : outcome.devices) {
            out +=
                fmt::format("{}{} gets {}\n", api::key_of(*claim), claim->metadata().generatename(),
                            allocation ? api::to_json(*allocation) : "no more");
            if (!extended) continue;
            for (const auto& one : extended->requestmappings())
                out += fmt::format("{} uses {}\n", one.containername(), one.requestname());
        }
        for (const auto& item : outcome.volumes.items)
            out += fmt::format("{} gets {}\n", api::key_of(*item.claim),
                               item.volume ? item.volume->metadata().name() : "a new volume");
        if (outcome.preemption.unused_claim != nullptr)
            out += fmt::format("frees {}\n", api::key_of(*outcome.preemption.unused_claim));
        for (const auto& victim : outcome.preemption.victims)
            out += fmt::format("preempts {} on {}\n", victim->key, outcome.preemption.node);
        return out;
    }

  private:
    void add(std::shared_ptr<api::Message> object) {
        if (object->GetDescriptor() == Node::descriptor()) {
            auto node = std::static_pointer_cast<Node>(object);
            auto& labels = *node->mutable_metadata()->mutable_labels();
            labels.insert({"kubernetes.io/hostname", node->metadata().name()});
            auto& has = *node->mutable_status()->mutable_allocatable();
            for (const auto& [name, amount] :
                 {std::pair{"cpu", "4"}, {"memory", "8Gi"}, {"pods", "110"}})
                if (!has.contains(name)) has[name].set_string(amount);
            cluster_.set_node(node);
        } else if (object->GetDescriptor() == Pod::descriptor()) {
            const auto pod = std::static_pointer_cast<Pod>(object);
            if (pod->spec().nodename().empty() || pod->metadata().name() == "new")
                pod_ = pod;
            else
                cluster_.set_pod(std::make_shared<scheduler::PodInfo>(pod));
        } else {
            cluster_.set_object(object);
        }
    }

    scheduler::Cluster cluster_;
    scheduler::Configuration configuration_ = scheduler::default_configuration();
    api::Ptr<Pod> pod_ = std::make_shared<Pod>();
};

class Plugins : public ::testing::TestWithParam<std::string> {};

TEST_P(Plugins, SayWhatTheFileSays) {
    const std::string path = source_root() + "/test/data/scheduler/" + GetParam() + ".txt";
    std::ifstream in(path);
    std::string old;
    std::string now;
    std::string line;
    std::unique_ptr<Case> current;
    bool in_answer = false;
    const auto finish = [&] {
        if (current != nullptr) now += current->run();
    };
    while (std::getline(in, line)) {
        old += line + "\n";
        if (line.compare(0, 3, "== ") == 0) {
            finish();
            if (current != nullptr) now += "\n";
            current = std::make_unique<Case>();
            in_answer = false;
            now += line + "\n";
        } else if (!in_answer) {
            now += line + "\n";
            if (line == "----")
                in_answer = true;
            else
                current->read(line);
        }
    }
    finish();
    ASSERT_FALSE(now.empty()) << path;
    if (std::getenv("COXSWAIN_REWRITE") != nullptr) std::ofstream(path) << now;
    EXPECT_EQ(now, old);
}

std::vector<std::string> files() {
    std::vector<std::string> out;
    for (const auto& entry : std::filesystem::directory_iterator(source_root() + "/test/data/scheduler"))
        out.push_back(entry.path().stem().string());
    std::sort(out.begin(), out.end());
    return out;
}

INSTANTIATE_TEST_SUITE_P(Files, Plugins, ::testing::ValuesIn(files()),
                         [](const auto& one) { return one.param; });

}  // namespace
