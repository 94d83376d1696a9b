#include "scheduler/pod_counts.h"

#include <fmt/format.h>

#include <algorithm>

namespace scheduler {
namespace {

constexpr std::size_t kMaxAnswerBytes = 16 << 20;

std::size_t answer_bytes(const PodQuery& query) {
    // The counts of a large cluster. This also allows only 256 answers, each of which costs a match
    // for every pod of its namespace that comes or goes.
    constexpr std::size_t kCountBytes = 64 << 10;
    // The ID spells out the selectors, which are larger when parsed.
    constexpr std::size_t kBytesPerIdByte = 16;
    return kCountBytes + kBytesPerIdByte * query.id.size();
}

void change_count(SparseCounts* counts, std::size_t slot, int sign) {
    const auto it = counts->try_emplace(static_cast<std::uint32_t>(slot), 0).first;
    it->second += sign;
    CHECK(it->second >= 0, "a pod left a node on which it was not counted");
    if (it->second == 0) counts->erase(it);
}

}  // namespace

void CountBySlot::add(std::size_t slot, int pods) {
    if (slot >= pods_.size()) pods_.resize(slot + 1);
    if (pods_[slot] == 0) occupied_.push_back(static_cast<std::uint32_t>(slot));
    pods_[slot] += pods;
    if (pods_[slot] != 0) return;
    *std::ranges::find(occupied_, slot) = occupied_.back();
    occupied_.pop_back();
}

void PodCounts::change(const PodShape& pod, std::size_t slot, int sign) {
    auto& shapes = pods_[pod.namespace_name];
    auto& counts = shapes[&pod];
    change_count(&counts, slot, sign);
    if (counts.empty()) shapes.erase(&pod);
    if (shapes.empty()) pods_.erase(pod.namespace_name);

    for (const auto& name : {pod.namespace_name, std::string()}) {
        const auto it = by_namespace_.find(name);
        if (it == by_namespace_.end()) continue;
        for (auto& [id, answer] : it->second)
            if (answer.query.matches(pod)) answer.counts->add(slot, sign);
    }
}

CountBySlot PodCounts::count(const PodQuery& query) const {
    CountBySlot out;
    const auto add = [&](const ByShape& shapes) {
        for (const auto& [shape, counts] : shapes)
            if (query.matches(*shape))
                for (const auto& [slot, pods] : counts)
                    out.add(slot, pods);
    };
    if (query.namespace_name.empty()) {
        for (const auto& [name, shapes] : pods_)
            add(shapes);
    } else if (const auto it = pods_.find(query.namespace_name); it != pods_.end()) {
        add(it->second);
    }
    return out;
}

void PodCounts::forget_oldest() {
    auto from = by_namespace_.end();
    Answers::iterator oldest;
    for (auto all = by_namespace_.begin(); all != by_namespace_.end(); ++all)
        for (auto it = all->second.begin(); it != all->second.end(); ++it)
            if (from == by_namespace_.end() || it->second.asked < oldest->second.asked) {
                from = all;
                oldest = it;
            }
    bytes_ -= answer_bytes(oldest->second.query);
    from->second.erase(oldest);
    if (from->second.empty()) by_namespace_.erase(from);
}

void PodCounts::clear() {
    by_namespace_.clear();
    bytes_ = 0;
}

std::shared_ptr<const CountBySlot> PodCounts::of(const PodQuery& query) {
    Answer& answer = by_namespace_[query.namespace_name][query.id];
    answer.asked = ++asked_;
    if (answer.counts == nullptr) {
        bytes_ += answer_bytes(query);
        answer.query = query;
        answer.counts = std::make_shared<CountBySlot>(count(query));
    }
    const auto out = answer.counts;
    while (bytes_ > kMaxAnswerBytes)
        forget_oldest();
    return out;
}

void TermGroups::change(const std::vector<AffinityTerm>& terms, std::size_t slot, int sign) {
    for (const auto& term : terms) {
        const auto groups = groups_.try_emplace(term.only_namespace()).first;
        const auto [it, is_new] = groups->second.try_emplace(
            fmt::format("{} {} {}", term.topology_key, term.weight, term.id));
        if (is_new) it->second.term = term;
        change_count(&it->second.pods, slot, sign);
        if (it->second.pods.empty()) groups->second.erase(it);
        if (groups->second.empty()) groups_.erase(groups);
    }
}

std::vector<const TermGroups::Group*> TermGroups::matching(
    const PodShape& pod, const api::Labels& namespace_labels) const {
    std::vector<const Group*> out;
    for (const auto& name : {pod.namespace_name, std::string()}) {
        const auto it = groups_.find(name);
        if (it == groups_.end()) continue;
        for (const auto& [key, group] : it->second)
            if (group.term.matches(pod, namespace_labels)) out.push_back(&group);
    }
    return out;
}

void PodTerms::change(const PodShape& pod, std::size_t slot, int sign) {
    affinity.change(pod.affinity, slot, sign);
    anti_affinity.change(pod.anti_affinity, slot, sign);
    preferred.change(pod.preferred, slot, sign);
}

}  // namespace scheduler
