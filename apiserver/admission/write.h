#pragma once
// The rules by which webhooks and policies ask for writes. Pure.

#include <memory>
#include <string>
#include <vector>

#include "api/object.h"
#include "api/proto/admissionregistration_v1.pb.h"
#include "api/selector.h"
#include "apiserver/external/match_conditions.h"
#include "apiserver/registry/admission.h"

namespace apiserver {

class CacheSet;

// Policies do not apply to policies and their bindings, so that a broken one can be repaired. They
// do apply to webhook configurations. Webhooks apply to none of these. Both skip the pod update
// that carries out a Binding, because they have seen the Binding. Static ones are repaired on
// disk, so they apply to policies and webhook configurations too.
bool is_exempt_from_policies(const AdmittedWrite& write, bool is_static);
bool is_exempt_from_webhooks(const AdmittedWrite& write, bool is_static);

// Which writes somebody asks for.
struct WriteFilter {
    struct Rule {
        api::admissionregistration::RuleWithOperations rule;
        std::vector<std::string> names;  // of objects; empty: all
    };

    std::vector<Rule> rules;
    std::vector<Rule> excluded;
    bool exact = false;  // only the versions that the rules name; else any version of a resource
    base::Result<api::LabelSelector> namespaces;
    base::Result<api::LabelSelector> objects;

    // The version that the write is wanted in; null when it is not asked for, by the rules alone.
    const api::ResourceInfo* wanted_as(const AdmittedWrite& write) const;
    // The same with what the selectors say, which may be faulty.
    base::Result<const api::ResourceInfo*> selects(const AdmittedWrite& write,
                                                   CacheSet& caches) const;
};

}  // namespace apiserver
