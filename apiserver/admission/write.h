#pragma once
// A write, as those are told of it who may have something against it, and the rules by which they
// ask for writes. Pure.

#include <memory>
#include <string>
#include <vector>

#include "api/object.h"
#include "api/proto/admissionregistration_v1.pb.h"
#include "api/selector.h"
#include "api/schema/cel/cost_budget.h"

namespace api {
struct DeleteOptions;
}

namespace apiserver {

class CacheSet;

// Objects are as they are stored.
struct AdmittedWrite {
    const api::ResourceInfo* asked = nullptr;  // the resource, in the version of the request
    std::string subresource;
    const char* operation = "CREATE";  // UPDATE, DELETE, CONNECT
    std::string name;
    std::string namespace_name;
    std::shared_ptr<api::Message> object;  // null: it is deleted
    api::ObjectPtr old;                    // null: it is new
    const api::DeleteOptions* deletion = nullptr;  // outlives admission; null unless it is deleted
    bool has_generated_name = false;  // false if the client set both name and generateName

    // The only way to assign to the whole object, which may share the spec of `old`.
    void replace_object(const api::Message& by) const;
    // Must precede any change to the spec, for the same reason.
    void unshare_spec() const;
    bool is_of_namespace() const { return asked->group.empty() && asked->plural == "namespaces"; }
    // `request.namespace` for webhooks and policies. A Namespace counts as being in itself.
    const std::string& request_namespace() const {
        return is_of_namespace() ? name : namespace_name;
    }
};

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

// A condition that a write has to meet to be shown at all.
struct MatchCondition {
    std::string name;
    base::Result<api::cel::Program> program;
};
// Whether all are true. One that is false counts more than one that breaks, which is an error.
base::Result<bool> are_met(const std::vector<MatchCondition>& conditions,
                           std::span<const api::cel::Value> values, api::cel::CostBudget* cost);

}  // namespace apiserver
