#include "controllers/workloads/revisions.h"

#include <boost/json/object.hpp>

#include <algorithm>

#include "api/codec/bounded.h"
#include "api/codec/json.h"
#include "api/codec/raw_json.h"
#include "api/status.h"
#include "api/util.h"
#include "controllers/pod_util.h"
#include "api/kinds/defaults.h"

namespace controllers {
namespace {

using api::apps::ControllerRevision;

// Whether it holds the template of this data, however it is written, and whatever became a default
// since.
bool holds(const ControllerRevision& revision, const std::string& data) {
    if (revision.data().raw() == data) return true;
    auto held = template_of(revision);
    if (!held) return false;
    kinds::set_defaults(&*held);
    return revision_data(*held) == data;
}

}  // namespace

std::string revision_data(const api::core::PodTemplateSpec& pod_template) {
    // kubectl compares it byte by byte with what Go would write.
    const std::string text = api::canonical_json(api::to_value(pod_template));
    const std::string rest = text == "{}" ? "}" : "," + text.substr(1);
    return R"({"spec":{"template":{"$patch":"replace")" + rest + "}}";
}

base::Result<api::core::PodTemplateSpec> template_of(const ControllerRevision& revision) {
    TRY(const auto value, api::parse_json(revision.data().raw(), api::response_budget()));
    const auto* spec = value.is_object() ? value.as_object().if_contains("spec") : nullptr;
    const auto* held =
        spec != nullptr && spec->is_object() ? spec->as_object().if_contains("template") : nullptr;
    if (held == nullptr)
        return base::invalid_argument("ControllerRevision " + api::key_of(revision) +
                                      " has no pod template");
    api::core::PodTemplateSpec out;
    TRY_VOID(api::from_value(*held, &out));
    return out;
}

RevisionPtr RevisionHistory::find(const std::string& name) const {
    for (const auto& revision : all)
        if (revision->metadata().name() == name) return revision;
    return nullptr;
}

Revisions::Revisions(const api::ResourceInfo& owners, std::shared_ptr<api::Client> client,
                     api::Informers& informers, api::WorkQueue& queue)
    : resource_(owners),
      client_(std::move(client)),
      revisions_(informers.of<ControllerRevision>()),
      orphans_(revisions_, Members::Which::kOrphans) {
    revisions_.index_by_controller();
    revisions_.on_change([this, &queue](const auto& before, const auto& now) {
        for (const auto& key : orphans_.on_change(before, now))
            queue.add(key);
        // The owner may have to create it again, renumber it, or prune the history.
        for (const auto& revision : {before, now}) {
            const auto* owner = revision != nullptr ? api::controller_of(*revision) : nullptr;
            if (owner != nullptr && owner->kind() == resource_.kind)
                queue.add(api::key_of(api::meta_of(*revision).namespace_(), owner->name()));
        }
    });
}

void Revisions::on_owner(const api::ObjectPtr& before, const api::ObjectPtr& now,
                         const base::Result<api::LabelSelector>& selector) {
    orphans_.on_owner(before, now, selector);
}

base::Task<std::vector<RevisionPtr>> Revisions::claim(RevisionWish wish) {
    const auto& m = api::meta_of(*wish.owner);
    auto out = api::Informer::all_as<ControllerRevision>(controlled_by(revisions_, *wish.owner));
    const auto orphans = orphans_.of(api::key_of(*wish.owner));
    if (!orphans.empty()) {
        CO_TRY(const auto fresh, co_await client_->get(resource_, m.namespace_(), m.name()));
        if (api::meta_of(*fresh).uid() != m.uid() || api::is_deleting(*fresh)) co_return out;
    }
    for (const auto& object : orphans) {
        auto next = api::copy(*api::as<ControllerRevision>(object));
        set_controller(next->mutable_metadata(), *wish.owner);
        CO_TRY(auto adopted, co_await client_->update<ControllerRevision>(std::move(next)));
        out.push_back(std::move(adopted));
    }
    co_return out;
}

base::Task<RevisionHistory> Revisions::sync(RevisionWish wish) {
    RevisionHistory out;
    out.collisions = wish.collisions;
    CO_TRY(out.all, co_await claim(wish));
    const auto by_number = [](const auto& a, const auto& b) {
        return a->revision() != b->revision() ? a->revision() < b->revision()
                                              : a->metadata().name() < b->metadata().name();
    };
    std::sort(out.all.begin(), out.all.end(), by_number);
    const std::int64_t newest =
        out.all.empty() ? 0 : std::min(out.all.back()->revision(), INT64_MAX - 1);
    const std::string data = revision_data(*wish.pod_template);
    for (const auto& revision : out.all)
        if (holds(*revision, data)) out.present = revision;
    if (out.present == nullptr) {
        CO_TRY(out.present, co_await create(wish, newest + 1, &out.collisions));
        out.all.push_back(out.present);
    } else if (out.present->revision() < newest) {
        auto next = api::copy(*out.present);
        next->set_revision(newest + 1);
        const std::string name = out.present->metadata().name();
        CO_TRY(out.present, co_await client_->update<ControllerRevision>(std::move(next)));
        std::erase_if(out.all, [&](const auto& r) { return r->metadata().name() == name; });
        out.all.push_back(out.present);
    }
    co_return out;
}

base::Task<RevisionPtr> Revisions::create(RevisionWish wish, std::int64_t number, int* collisions) {
    const auto& owner = api::meta_of(*wish.owner);
    const std::string data = revision_data(*wish.pod_template);
    for (;; ++*collisions) {
        const std::string salt = *collisions == 0 ? "" : std::to_string(*collisions);
        const std::string hash = api::safe_hash(api::stable_bytes(*wish.pod_template) + salt);
        auto revision = std::make_shared<ControllerRevision>();
        auto* m = revision->mutable_metadata();
        m->set_namespace_(owner.namespace_());
        m->set_name(owner.name() + "-" + hash);
        *m->mutable_labels() = wish.pod_template->metadata().labels();
        const bool is_stateful = resource_.kind == "StatefulSet";
        (*m->mutable_labels())[is_stateful ? "controller.kubernetes.io/hash" : kRevisionHash] = hash;
        *m->mutable_annotations() = owner.annotations();
        *m->add_ownerreferences() = api::controller_ref(*wish.owner);
        revision->mutable_data()->set_raw(data);
        revision->set_revision(number);
        // The garbage collector would delete it, and that would bring the owner here again.
        if (api::is_deleting(*wish.owner)) co_return RevisionPtr(std::move(revision));
        const std::string name = m->name();
        const auto made = co_await client_->create<ControllerRevision>(std::move(revision));
        if (made) co_return *made;
        if (is_ending_namespace(made.error()))
            co_return base::cancelled("the namespace is terminating");
        if (!api::is_already_exists(made.error())) co_return made.error();
        CO_TRY(const auto there,
               co_await client_->get<ControllerRevision>(owner.namespace_(), name));
        // Ours, that the cache does not show yet; otherwise another template has the same hash.
        if (api::is_controlled_by(*there, owner.uid()) && holds(*there, data)) co_return there;
    }
}

base::Task<void> Revisions::clean_up(RevisionHistory history, std::set<std::string> used,
                                     int limit) {
    std::vector<RevisionPtr> old;
    for (const auto& revision : history.all)
        if (used.count(revision->metadata().name()) == 0 && revision != history.present)
            old.push_back(revision);
    // A negative limit keeps all.
    for (std::size_t i = 0; limit >= 0 && old.size() - i > static_cast<std::size_t>(limit); ++i) {
        const auto& m = old[i]->metadata();
        const auto removed = co_await client_->remove<ControllerRevision>(m.namespace_(), m.name());
        if (!removed && !api::is_not_found(removed.error())) co_return removed.error();
    }
    co_return base::Status();
}

}  // namespace controllers
