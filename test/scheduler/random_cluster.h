#pragma once
// Nodes and pods by chance, from a seed: few labels and values, so that much of it matches.

#include <memory>
#include <string>

#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/v1.h"
#include "base/random.h"

namespace test {

// Claims that pods may have in each namespace; the first is for one pod at a time.
inline constexpr std::initializer_list<const char*> kClaims = {"alone", "v1", "v2", "v3"};

class RandomCluster {
  public:
    explicit RandomCluster(std::uint64_t seed) : random_(seed) {}

    base::Random& random() { return random_; }
    std::shared_ptr<api::core::Node> node(const std::string& name);
    // In one of the namespaces a, b and c.
    std::shared_ptr<api::core::Pod> pod(const std::string& name);

  private:
    template <class T>
    T one_of(std::initializer_list<T> values) {
        return *(values.begin() + random_.below(values.size()));
    }
    bool chance(std::uint64_t percent) { return random_.chance(percent, 100); }
    template <class Selector>
    void select(Selector* selector);
    void add_spread(api::core::PodSpec* spec);
    void add_term(api::core::PodAffinityTerm* term);
    template <class Affinity>
    void add_terms(Affinity* affinity);
    void add_node_affinity(api::core::PodSpec* spec);

    base::Random random_;
};

}  // namespace test
