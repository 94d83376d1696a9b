#include "controllers/selector_index.h"

#include <algorithm>

namespace controllers {
namespace {

std::string place(std::string_view ns, std::string_view label, std::string_view value) {
    std::string out;
    out.reserve(ns.size() + label.size() + value.size() + 2);
    out += ns;
    ((out += '\n') += label) += '=';
    out += value;
    return out;
}

bool is_counted_by(Members::Which which, const api::Message& object) {
    return which == Members::Which::kAll || api::controller_of(object) == nullptr;
}

bool needs_a_value(const api::LabelRequirement& r) {
    return r.op == api::LabelRequirement::Op::kEquals || r.op == api::LabelRequirement::Op::kIn;
}

}  // namespace

bool is_status_only(const api::ObjectPtr& before, const api::ObjectPtr& now) {
    if (before == nullptr || now == nullptr) return false;
    const auto& a = api::meta_of(*before);
    const auto& b = api::meta_of(*now);
    return b.generation() > 0 && a.generation() == b.generation() &&
           a.has_deletiontimestamp() == b.has_deletiontimestamp();
}

std::string SelectorIndex::place_of(const std::string& key, const api::LabelSelector& selector) {
    const std::string ns = api::split_key(key).namespace_name;
    for (const auto& r : selector.requirements())
        if (needs_a_value(r) && r.values.size() == 1) return place(ns, r.key, r.values[0]);
    return ns;
}

void SelectorIndex::set(const std::string& key, api::LabelSelector selector) {
    erase(key);
    std::string at = place_of(key, selector);
    by_place_[at].insert(key);
    entries_[key] = {std::move(selector), std::move(at)};
}

const api::LabelSelector* SelectorIndex::find(const std::string& key) const {
    const auto it = entries_.find(key);
    return it == entries_.end() ? nullptr : &it->second.selector;
}

void SelectorIndex::erase(const std::string& key) {
    const auto it = entries_.find(key);
    if (it == entries_.end()) return;
    const auto at = by_place_.find(it->second.place);
    at->second.erase(key);
    if (at->second.empty()) by_place_.erase(at);
    entries_.erase(it);
}

std::vector<std::string> SelectorIndex::matching(const api::Message& object) const {
    std::vector<std::string> out;
    const auto& m = api::meta_of(object);
    const auto look = [&](const std::string& where) {
        const auto at = by_place_.find(where);
        if (at == by_place_.end()) return;
        for (const auto& key : at->second)
            if (entries_.at(key).selector.matches(m.labels())) out.push_back(key);
    };
    look(m.namespace_());
    for (const auto& [label, value] : m.labels())
        look(place(m.namespace_(), label, value));
    std::sort(out.begin(), out.end());
    return out;
}

Members::Members(api::Informer& objects, Which which)
    : objects_(objects),
      which_(which),
      index_(which == Which::kAll ? "labels" : "labels of orphans") {
    objects.add_index(index_, [which](const api::Message& object) {
        std::vector<std::string> out;
        if (!is_counted_by(which, object)) return out;
        const auto& m = api::meta_of(object);
        out.reserve(m.labels().size() + 1);
        out.push_back(m.namespace_());
        for (const auto& [label, value] : m.labels())
            out.push_back(place(m.namespace_(), label, value));
        // Equal labels must give equal values, whatever the order of the map.
        std::ranges::sort(out);
        return out;
    });
}

void Members::on_owner(const api::ObjectPtr& before, const api::ObjectPtr& now,
                       const base::Result<api::LabelSelector>& selector) {
    if (now == nullptr)
        erase(api::key_of(*before));
    else if (selector && !selector->empty())
        set(api::key_of(*now), *selector);
    else
        erase(api::key_of(*now));
}

std::set<std::string> Members::on_change(const api::ObjectPtr& before,
                                         const api::ObjectPtr& now) const {
    std::set<std::string> out;
    if (selectors_.empty()) return out;
    if (now != nullptr)
        for (auto& key : owners(*now))
            out.insert(std::move(key));
    const bool same = which_ == Which::kAll && before != nullptr && now != nullptr &&
                      api::same_labels(*before, *now);
    if (before != nullptr && !same)
        for (auto& key : owners(*before))
            out.insert(std::move(key));
    return out;
}

Members::Candidates Members::candidates(const std::string& key) const {
    const auto* selector = selectors_.find(key);
    // The second is a selector that matches nothing.
    if (selector == nullptr || (selector->requirements().empty() && !selector->empty())) return {};
    const std::string ns = api::split_key(key).namespace_name;
    Candidates fewest{{ns}, objects_.count_by_index(index_, ns)};
    for (const auto& r : selector->requirements()) {
        if (!needs_a_value(r)) continue;
        Candidates these;
        for (const auto& value : std::set(r.values.begin(), r.values.end())) {
            these.values.push_back(place(ns, r.key, value));
            these.count += objects_.count_by_index(index_, these.values.back());
        }
        if (these.count < fewest.count) fewest = std::move(these);
    }
    return fewest;
}

std::vector<api::ObjectPtr> Members::of(const std::string& key) const {
    std::vector<api::ObjectPtr> out;
    const auto* selector = selectors_.find(key);
    const Candidates found = candidates(key);
    for (const auto& value : found.values)
        for (auto& object : objects_.by_index(index_, value))
            if (selector->matches(api::meta_of(*object).labels())) out.push_back(std::move(object));
    if (found.values.size() > 1)
        std::ranges::sort(out, {}, [](const api::ObjectPtr& object) {
            return std::string_view(api::meta_of(*object).name());
        });
    return out;
}

std::vector<std::string> Members::owners(const api::Message& object) const {
    return is_counted_by(which_, object) ? selectors_.matching(object) : std::vector<std::string>();
}

}  // namespace controllers
