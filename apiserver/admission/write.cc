#include "apiserver/admission/write.h"

#include <algorithm>

#include "api/proto/core_v1_config.pb.h"
#include "api/shared_spec.h"
#include "apiserver/cache/object_cache.h"
#include "apiserver/auth/reviews.h"
#include "api/kinds/kind_rules.h"

namespace apiserver {

namespace {

using api::admissionregistration::RuleWithOperations;

template <class List>
bool names(const List& list, std::string_view word) {
    return std::any_of(list.begin(), list.end(),
                       [&](const std::string& one) { return one == "*" || one == word; });
}

// "pods", "pods/status", "*", "*/scale", "*/*".
bool names_resource(const RuleWithOperations& rule, std::string_view plural,
                    std::string_view subresource) {
    const auto& all = rule.rule().resources();
    return std::any_of(all.begin(), all.end(), [&](std::string_view one) {
        const auto slash = std::min(one.find('/'), one.size());
        const auto resource = one.substr(0, slash);
        const auto sub = one.substr(std::min(slash + 1, one.size()));
        return (resource == "*" || resource == plural) && (sub == "*" || sub == subresource);
    });
}

bool in_scope(const RuleWithOperations& rule, bool namespaced) {
    const std::string& scope = rule.rule().scope();
    return scope.empty() || scope == "*" || (scope == "Namespaced") == namespaced;
}

bool any_asks(const std::vector<WriteFilter::Rule>& rules, const AdmittedWrite& write,
              const api::ResourceInfo& resource) {
    return std::any_of(rules.begin(), rules.end(), [&](const WriteFilter::Rule& one) {
        const auto& rule = one.rule;
        return names(rule.operations(), write.operation) &&
               names(rule.rule().apigroups(), resource.group) &&
               names(rule.rule().apiversions(), resource.version) &&
               names_resource(rule, resource.plural, write.subresource) &&
               in_scope(rule, resource.namespaced) &&
               (one.names.empty() || names(one.names, write.name));
    });
}

bool matches(const api::LabelSelector& selector, const api::Message* object) {
    return object != nullptr && api::has_meta(object->GetDescriptor()) &&
           selector.matches(api::meta_of(*object).labels());
}

// A Namespace is selected by its own labels: the stored ones, unless the object itself is written.
bool in_namespaces(const api::LabelSelector& selector, const AdmittedWrite& write,
                   CacheSet& caches) {
    const auto& namespaces = api::resource_of<api::core::Namespace>();
    if (write.is_of_namespace()) {
        const bool is_written = write.object != nullptr && write.subresource.empty();
        return matches(selector, is_written ? write.object.get() : write.old.get());
    }
    if (!write.asked->namespaced) return true;
    const auto found = caches.of(namespaces).find(namespaces.storage_key("", write.namespace_name));
    return found == nullptr || matches(selector, found->object().get());
}

}  // namespace

bool is_exempt_from_webhooks(const AdmittedWrite& write, bool is_static) {
    return (!is_static && write.asked->group == "admissionregistration.k8s.io") ||
           (write.subresource == "binding" && write.old != nullptr);
}

void AdmittedWrite::replace_object(const api::Message& by) const {
    if (old) api::return_spec(*old, object.get());
    object->CopyFrom(by);
}

void AdmittedWrite::unshare_spec() const {
    if (old && object) api::unshare_spec(*old, object.get());
}

bool is_exempt_from_policies(const AdmittedWrite& write, bool is_static) {
    if (is_review(*write.asked)) return true;
    return is_exempt_from_webhooks(write, is_static) &&
           !write.asked->kind.ends_with("WebhookConfiguration");
}

const api::ResourceInfo* WriteFilter::wanted_as(const AdmittedWrite& write) const {
    if (any_asks(excluded, write, *write.asked)) return nullptr;
    if (any_asks(rules, write, *write.asked)) return write.asked;
    if (exact) return nullptr;
    for (const auto* other : kinds::rules_of(*write.asked).versions(*write.asked))
        if (other != write.asked && any_asks(rules, write, *other)) return other;
    return nullptr;
}

base::Result<const api::ResourceInfo*> WriteFilter::selects(const AdmittedWrite& write,
                                                            CacheSet& caches) const {
    const auto* wanted = wanted_as(write);
    if (wanted == nullptr) return wanted;
    if (!namespaces) return namespaces.error();
    if (!objects) return objects.error();
    const bool labelled = objects->empty() || matches(*objects, write.object.get()) ||
                          matches(*objects, write.old.get());
    if (!labelled) return nullptr;
    if (!namespaces->empty() && !in_namespaces(*namespaces, write, caches)) return nullptr;
    return wanted;
}

}  // namespace apiserver
