#pragma once
// Rules of parts that objects of several kinds have. Pure.

#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "api/selector.h"
#include "api/v1.h"
#include "api/kinds/place.h"

namespace k8s::io::apimachinery::pkg::apis::meta::v1 {
class LabelSelector;
}
namespace k8s::io::apimachinery::pkg::util::intstr {
class IntOrString;
}
namespace k8s::io::api::core::v1 {
class NodeSelector;
class NodeSelectorTerm;
}  // namespace k8s::io::api::core::v1

namespace kinds {

inline constexpr std::int64_t kMostId = 2147483647;  // of users, groups, seconds

void check_labels(const api::Labels& labels, const Place& at);
void check_selector(const api::meta::LabelSelector& selector, const Place& at);
void check_node_selector(const api::core::NodeSelector& selector, const Place& at);
// `preferred`: a wish, whose values nobody checks.
void check_node_selector_term(const api::core::NodeSelectorTerm& term, const Place& at,
                              bool preferred);
// A number from 0 on, or a percentage.
bool check_share(const api::intstr::IntOrString& value, const Place& at);
// The same, and a percentage of at most 100.
bool check_part(const api::intstr::IntOrString& value, const Place& at);
// Of a share or a part: none of anything (also what is neither), and the value as JSON has it.
bool is_none(const api::intstr::IntOrString& value);
std::string shown(const api::intstr::IntOrString& value);
// `["a","b"]`, for messages. The list must not be empty.
std::string shown(const google::protobuf::RepeatedPtrField<std::string>& list);
// A port's number, or its name.
void check_port(const api::intstr::IntOrString& port, const Place& at);
// Of several fields only one may be set: the first one is taken, and each further one refused.
class OnlyOne {
  public:
    // `at` outlives it.
    OnlyOne(const Place& at, const char* refusal) : at_(at), refusal_(refusal) {}
    bool takes(bool is_set, const char* field);
    bool none() const { return count_ == 0; }

  private:
    const Place& at_;
    const char* refusal_;
    int count_ = 0;
};

// Permission bits of a file.
void check_mode(std::int64_t mode, const Place& at);

// As the rules of api/names.h.
std::string bad_back_steps(std::string_view path);
std::string bad_local_path(std::string_view path);
// Names beginning with ".." are the kubelet's own.
std::string bad_free_path(std::string_view path);
std::string bad_ip(std::string_view text);

// Numbers of a status by their fields: none is negative.
using Counts = std::initializer_list<std::pair<const char*, std::int64_t>>;
void check_counts(Counts counts, const Place& at);

// The keys of a map in their order, so that answers have one.
template <class Map>
std::set<std::string_view> names_of(const Map& map) {
    std::set<std::string_view> out;
    for (const auto& entry : map)
        out.insert(entry.first);
    return out;
}

}  // namespace kinds
