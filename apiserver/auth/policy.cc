#include "apiserver/auth/policy.h"

#include <algorithm>
#include <boost/algorithm/string.hpp>
#include <map>
#include <string>

#include "api/proto/rbac_v1.pb.h"
#include "api/release.h"
#include "api/util.h"
#include "base/check.h"

namespace apiserver {

namespace rbac = api::rbac;

namespace {

struct Row {
    std::string_view role;  // "namespace/name" for a Role
    std::string_view collector;
    std::string_view verbs;
    std::string_view groups;
    std::string_view resources;  // or paths
    std::string_view names;
    api::ReleaseRange releases;
};
constexpr Row kRows[] = {
#include "apiserver/auth/policy.inc"
};

struct Binding {
    std::string_view role;
    // "Group system:masters", "User x", "ServiceAccount namespace/name"; "" for nobody.
    std::string_view subjects[2];
};
constexpr Binding kBindings[] = {
    {"cluster-admin", {"Group system:masters"}},
    {"system:basic-user", {"Group system:authenticated"}},
    {"system:cluster-trust-bundle-discovery", {"Group system:serviceaccounts"}},
    {"system:discovery", {"Group system:authenticated"}},
    {"system:kube-controller-manager", {"User system:kube-controller-manager"}},
    {"system:kube-dns", {"ServiceAccount kube-system/kube-dns"}},
    {"system:kube-scheduler", {"User system:kube-scheduler"}},
    {"system:monitoring", {"Group system:monitoring"}},
    // Nodes are told from each other by the NodeAuthorizer.
    {"system:node", {}},
    {"system:node-proxier", {"User system:kube-proxy"}},
    {"system:public-info-viewer", {"Group system:authenticated", "Group system:unauthenticated"}},
    {"system:service-account-issuer-discovery", {"Group system:serviceaccounts"}},
    {"system:volume-scheduler", {"User system:kube-scheduler"}},
    {"kube-public/system:controller:bootstrap-signer",
     {"ServiceAccount kube-system/bootstrap-signer"}},
    {"kube-system/system::leader-locking-kube-controller-manager",
     {"User system:kube-controller-manager", "ServiceAccount kube-system/kube-controller-manager"}},
    {"kube-system/system::leader-locking-kube-scheduler",
     {"User system:kube-scheduler", "ServiceAccount kube-system/kube-scheduler"}},
    {"kube-system/system:controller:bootstrap-signer",
     {"ServiceAccount kube-system/bootstrap-signer"}},
    {"kube-system/system:controller:cloud-provider", {"ServiceAccount kube-system/cloud-provider"}},
    {"kube-system/system:controller:token-cleaner", {"ServiceAccount kube-system/token-cleaner"}},
};

constexpr const char* kGroup = "rbac.authorization.k8s.io";
constexpr const char* kAggregate = "rbac.authorization.k8s.io/aggregate-to-";
constexpr const char* kBootstrapping = "kubernetes.io/bootstrapping";
constexpr std::string_view kController = "system:controller:";

void add_words(std::string_view text, google::protobuf::RepeatedPtrField<std::string>* out) {
    std::vector<std::string> words;
    if (!text.empty()) boost::split(words, text, [](char c) { return c == ' '; });
    for (auto& word : words)
        *out->Add() = word == "core" ? "" : std::move(word);
}

rbac::PolicyRule rule_of(const Row& row) {
    rbac::PolicyRule out;
    add_words(row.verbs, out.mutable_verbs());
    add_words(row.groups, out.mutable_apigroups());
    add_words(row.resources,
              row.groups.empty() ? out.mutable_nonresourceurls() : out.mutable_resources());
    add_words(row.names, out.mutable_resourcenames());
    return out;
}

// "namespace/name" or "name".
void name(std::string_view path, api::meta::ObjectMeta* m) {
    const auto slash = path.find('/');
    if (slash != path.npos) m->set_namespace_(std::string(path.substr(0, slash)));
    m->set_name(std::string(path.substr(slash == path.npos ? 0 : slash + 1)));
    (*m->mutable_labels())[kBootstrapping] = "rbac-defaults";
    (*m->mutable_annotations())[kAutoUpdateKey] = "true";
}

using ClusterRoles = std::map<std::string, std::shared_ptr<rbac::ClusterRole>>;

// As the controller does it, so that they are there before it runs.
void collect_rules(const ClusterRoles& all, const std::string& collector) {
    auto& out = *all.at(collector);
    for (const auto& [name, role] : all) {
        if (!role->metadata().labels().contains(kAggregate + collector)) continue;
        for (const auto& rule : role->rules())
            if (std::none_of(out.rules().begin(), out.rules().end(),
                             [&](const auto& have) { return api::same(have, rule); }))
                *out.add_rules() = rule;
    }
}

template <class T>
std::shared_ptr<T> bind(std::string_view role, const char* kind,
                        std::initializer_list<std::string_view> subjects) {
    auto out = std::make_shared<T>();
    name(role, out->mutable_metadata());
    out->mutable_roleref()->set_apigroup(kGroup);
    out->mutable_roleref()->set_kind(kind);
    out->mutable_roleref()->set_name(out->metadata().name());
    for (const auto text : subjects) {
        if (text.empty()) continue;
        const auto blank = text.find(' ');
        auto* subject = out->add_subjects();
        subject->set_kind(std::string(text.substr(0, blank)));
        std::string_view who = text.substr(blank + 1);
        if (subject->kind() == "ServiceAccount") {
            subject->set_namespace_(std::string(who.substr(0, who.find('/'))));
            who.remove_prefix(who.find('/') + 1);
        } else {
            subject->set_apigroup(kGroup);
        }
        subject->set_name(std::string(who));
    }
    return out;
}

}  // namespace

std::vector<std::shared_ptr<api::Message>> bootstrap_policy() {
    ClusterRoles cluster_roles;
    std::map<std::string, std::shared_ptr<rbac::Role>> roles;
    for (const auto& row : kRows) {
        if (!row.releases.contains(api::emulated_release())) continue;
        const std::string path(row.role);
        if (row.role.find('/') != row.role.npos) {
            auto& role = roles[path];
            if (!role) name(path, (role = std::make_shared<rbac::Role>())->mutable_metadata());
            *role->add_rules() = rule_of(row);
            continue;
        }
        auto& role = cluster_roles[path];
        if (!role) name(path, (role = std::make_shared<rbac::ClusterRole>())->mutable_metadata());
        if (!row.collector.empty())
            (*role->mutable_metadata()->mutable_labels())[kAggregate + std::string(row.collector)] =
                "true";
        if (row.verbs == "aggregates")
            (*role->mutable_aggregationrule()
                  ->add_clusterroleselectors()
                  ->mutable_matchlabels())[kAggregate + path] = "true";
        else
            *role->add_rules() = rule_of(row);
    }
    // Each collects the one before it.
    for (const char* collector : {"view", "edit", "admin"})
        collect_rules(cluster_roles, collector);

    std::vector<std::shared_ptr<api::Message>> out;
    for (const auto& [path, role] : cluster_roles)
        if (!role->has_aggregationrule()) out.push_back(role);
    for (const char* collector : {"view", "edit", "admin"})
        out.push_back(cluster_roles[collector]);
    for (const auto& [path, role] : cluster_roles) {
        if (!path.starts_with(kController)) continue;
        // The user is for a separate `coxswain controllers` without service account credentials.
        // It could request any account's token, so this grants it nothing more.
        const std::string account = "ServiceAccount kube-system/" + path.substr(kController.size());
        out.push_back(bind<rbac::ClusterRoleBinding>(
            path, "ClusterRole", {account, "User system:kube-controller-manager"}));
    }
    // As kubeadm binds it, so that kubelets accept the API server's client certificate.
    auto kubelet_client = bind<rbac::ClusterRoleBinding>("system:kubelet-api-admin", "ClusterRole",
                                                         {"User kube-apiserver-kubelet-client"});
    kubelet_client->mutable_metadata()->set_name("kubeadm:apiserver-kubelet-client");
    out.push_back(std::move(kubelet_client));
    for (const auto& [path, role] : roles)
        out.push_back(role);
    for (const auto& b : kBindings) {
        const auto subjects = {b.subjects[0], b.subjects[1]};
        if (b.role.find('/') != b.role.npos)
            out.push_back(bind<rbac::RoleBinding>(b.role, "Role", subjects));
        else if (cluster_roles.contains(std::string(b.role)))
            out.push_back(bind<rbac::ClusterRoleBinding>(b.role, "ClusterRole", subjects));
    }
    return out;
}

const std::vector<rbac::PolicyRule>& node_rules() {
    static const auto* rules = [] {
        auto* out = new std::vector<rbac::PolicyRule>();
        for (const auto& row : kRows)
            if (row.role == "system:node" && row.releases.contains(api::emulated_release()))
                out->push_back(rule_of(row));
        return out;
    }();
    return *rules;
}

}  // namespace apiserver
