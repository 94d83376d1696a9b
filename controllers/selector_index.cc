#include "controllers/selector_index.h"

#include <algorithm>

namespace controllers {
namespace {

std::string place(std::string_view ns, std::string_view label, std::string_view value) {
    std::string out(ns);
    ((out += '\n') += label) += '=';
    return out += value;
}

bool same_labels(const api::Message& a, const api::Message& b) {
    const auto& x = api::meta_of(a).labels();
    const auto& y = api::meta_of(b).labels();
    return x.size() == y.size() && std::all_of(x.begin(), x.end(), [&](const auto& entry) {
               const auto it = y.find(entry.first);
               return it != y.end() && it->second == entry.second;
           });
}

constexpr std::string_view kOrphans = "orphans by namespace";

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
    using Op = api::LabelRequirement::Op;
    for (const auto& r : selector.requirements())
        if ((r.op == Op::kEquals || r.op == Op::kIn) && r.values.size() == 1)
            return place(ns, r.key, r.values[0]);
    return ns;
}

bool SelectorIndex::set(const std::string& key, api::LabelSelector selector) {
    const auto it = entries_.find(key);
    if (it != entries_.end() && it->second.selector.to_string() == selector.to_string() &&
        it->second.selector.empty() == selector.empty())
        return false;
    erase(key);
    std::string at = place_of(key, selector);
    by_place_[at].insert(key);
    entries_[key] = {std::move(selector), std::move(at)};
    return true;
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

Members::Members(api::Informer& objects, Which which) : objects_(objects), which_(which) {
    if (which_ == Which::kAll) return;
    objects.add_index(kOrphans, [](const api::Message& object) {
        return api::controller_of(object) != nullptr
                   ? std::vector<std::string>()
                   : std::vector<std::string>{api::meta_of(object).namespace_()};
    });
}

api::ObjectPtr Members::if_counted(const api::ObjectPtr& object) const {
    const bool owned = object != nullptr && api::controller_of(*object) != nullptr;
    return which_ == Which::kOrphans && owned ? nullptr : object;
}

void Members::set(const std::string& key, api::LabelSelector selector) {
    const auto fits = selector;
    if (!selectors_.set(key, std::move(selector))) return;
    const auto drop = [&](const std::string& object) {
        const auto it = owners_.find(object);
        std::erase(it->second, key);
        if (it->second.empty()) owners_.erase(it);
    };
    ByKey& mine = members_[key];
    for (const auto& [object, ptr] : mine)
        drop(object);
    mine.clear();
    // One that matches nothing.
    if (fits.requirements().empty() && !fits.empty()) return;
    const std::string ns = api::split_key(key).namespace_name;
    for (const auto& object :
         which_ == Which::kAll ? objects_.in_namespace(ns) : objects_.by_index(kOrphans, ns)) {
        if (!fits.matches(api::meta_of(*object).labels())) continue;
        const std::string name = api::key_of(*object);
        mine.emplace_hint(mine.end(), name, object);
        auto& owners = owners_[name];
        owners.insert(std::upper_bound(owners.begin(), owners.end(), key), key);
    }
}

void Members::erase(const std::string& key) {
    if (members_.count(key) == 0) return;
    set(key, api::LabelSelector::nothing());
    selectors_.erase(key);
    members_.erase(key);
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

std::set<std::string> Members::on_change(const api::ObjectPtr& was, const api::ObjectPtr& is) {
    if (selectors_.empty()) return {};
    const api::ObjectPtr before = if_counted(was);
    const api::ObjectPtr now = if_counted(is);
    if (before == nullptr && now == nullptr) return {};
    const std::string name = api::key_of(now != nullptr ? *now : *before);
    const auto it = owners_.find(name);
    if (before != nullptr && now != nullptr && same_labels(*before, *now)) {
        if (it == owners_.end()) return {};
        for (const auto& key : it->second)
            members_[key][name] = now;
        return {it->second.begin(), it->second.end()};
    }
    std::set<std::string> told;
    if (it != owners_.end()) {
        told.insert(it->second.begin(), it->second.end());
        for (const auto& key : it->second)
            members_[key].erase(name);
        owners_.erase(it);
    }
    if (now == nullptr) return told;
    auto owners = selectors_.matching(*now);
    if (owners.empty()) return told;
    for (const auto& key : owners)
        members_[key][name] = now;
    told.insert(owners.begin(), owners.end());
    owners_[name] = std::move(owners);
    return told;
}

const Members::ByKey& Members::of(const std::string& key) const {
    static const ByKey kNone;
    const auto it = members_.find(key);
    return it == members_.end() ? kNone : it->second;
}

const std::vector<std::string>& Members::owners(const std::string& object) const {
    static const std::vector<std::string> kNone;
    const auto it = owners_.find(object);
    return it == owners_.end() ? kNone : it->second;
}

}  // namespace controllers
