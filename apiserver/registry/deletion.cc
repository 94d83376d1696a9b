#include "apiserver/registry/deletion.h"

#include <algorithm>

#include "base/later.h"
#include "api/kinds/kind_rules.h"

namespace apiserver {
namespace {

using std::chrono::seconds;

// Some thirty years: a time that can be written.
constexpr std::int64_t kMaxGraceSeconds = 1'000'000'000;

constexpr const char* kOrphan = "orphan";
constexpr const char* kForeground = "foregroundDeletion";

// What becomes of the dependents of an object that is asked to end stands in its finalizers, for
// the garbage collector: they stay (kOrphan), they go first (kForeground), or, with neither, they
// go afterwards. What the caller says counts, then what the object says, then what its kind does.
void set_dependents_policy(api::meta::ObjectMeta* m, std::string_view policy,
                           const kinds::Facts& facts) {
    auto* all = m->mutable_finalizers();
    const char* wanted = policy == "Orphan" ? kOrphan : policy == "Foreground" ? kForeground : "";
    if (policy.empty()) {
        const auto said = std::find_if(all->begin(), all->end(), [](const std::string& f) {
            return f == kOrphan || f == kForeground;
        });
        if (said != all->end())
            wanted = *said == kOrphan ? kOrphan : kForeground;
        else if (facts.orphans_dependents)
            wanted = kOrphan;
    }
    // In place, where it stands already: a second request changes nothing.
    for (const char* finalizer : {kOrphan, kForeground}) {
        const auto it = std::find(all->begin(), all->end(), finalizer);
        if (finalizer == std::string_view(wanted)) {
            if (it == all->end()) *all->Add() = finalizer;
        } else if (it != all->end()) {
            all->erase(it);
        }
    }
}

// Grace counts from the first request, and can only shorten.
void mark(api::meta::ObjectMeta* m, std::int64_t grace,
          std::chrono::system_clock::time_point began) {
    if (m->has_deletiontimestamp()) {
        if (grace >= m->deletiongraceperiodseconds()) return;
        began = api::from_time(m->deletiontimestamp()) - seconds(m->deletiongraceperiodseconds());
    } else if (m->generation() > 0) {
        m->set_generation(m->generation() + 1);
    }
    *m->mutable_deletiontimestamp() = api::to_time(base::later(began, seconds(grace)));
    m->set_deletiongraceperiodseconds(grace);
}

}  // namespace

bool is_due(const api::ResourceInfo& resource, const api::Message& object) {
    const auto& m = api::meta_of(object);
    return m.has_deletiontimestamp() && m.deletiongraceperiodseconds() <= 0 &&
           m.finalizers().empty() && !kinds::rules_of(resource).delays_deletion(object);
}

bool mark_deleted(const api::ResourceInfo& resource, const api::Message& old,
                  const api::DeleteOptions& options, std::chrono::system_clock::time_point now,
                  api::Message* object) {
    const kinds::KindRules& rules = kinds::rules_of(resource);
    auto* m = api::mutable_meta(object);
    if (!rules.facts().ignores_propagation_policy)
        set_dependents_policy(m, options.propagation_policy, rules.facts());
    const auto grace = rules.grace_seconds(old, options.grace_period_seconds);
    mark(m, std::min(grace.value_or(0), kMaxGraceSeconds), now);
    if (!api::is_deleting(old)) rules.prepare_delete(object);
    return grace.has_value();
}

}  // namespace apiserver
