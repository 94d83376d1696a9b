#include "api/schema/apply/managers.h"

#include <algorithm>
#include <array>
#include <map>
#include <tuple>

namespace api::apply {

namespace {

constexpr std::string_view kAncient = "ancient-changes";
constexpr std::string_view kFieldsType = "FieldsV1";

using Entry = Managers::Entry;

bool comes_first(const meta::ManagedFieldsEntry& a, const meta::ManagedFieldsEntry& b) {
    const auto key = [](const meta::ManagedFieldsEntry& e) {
        return std::tuple<const std::string&, std::int64_t, const std::string&, const std::string&,
                          const std::string&>(e.operation(), e.time().seconds(), e.manager(),
                                              e.apiversion(), e.subresource());
    };
    return key(a) < key(b);
}

base::Status check(const meta::ManagedFieldsEntry& entry) {
    if (entry.operation() != "Apply" && entry.operation() != "Update")
        return base::invalid_argument("operation must be `Apply` or `Update`");
    if (entry.apiversion().empty()) return base::invalid_argument("apiVersion must not be empty");
    if (entry.fieldstype() != kFieldsType)
        return base::invalid_argument("invalid fieldsType \"" + entry.fieldstype() + "\"");
    return {};
}

}  // namespace

base::Result<Managers> Managers::parse(const Entries& entries) {
    Managers out;
    // Clients rename managers. Of the entries with one identity, the last counts.
    std::map<std::array<std::string_view, 4>, std::size_t> positions;
    for (const auto& entry : entries) {
        TRY_VOID(check(entry));
        Entry read;
        if (entry.has_fieldsv1() && !entry.fieldsv1().raw().empty()) {
            TRY(read.fields, FieldSet::parse(entry.fieldsv1().raw()));
        }
        read.head.set_manager(entry.manager());
        read.head.set_operation(entry.operation());
        read.head.set_apiversion(entry.apiversion());
        if (entry.has_time()) *read.head.mutable_time() = entry.time();
        if (!entry.subresource().empty()) read.head.set_subresource(entry.subresource());
        const auto version = read.is_applied() ? std::string_view() : entry.apiversion();
        const auto [position, is_new] = positions.try_emplace(
            {entry.manager(), entry.operation(), entry.subresource(), version}, positions.size());
        if (is_new) out.entries_.emplace_back();
        out.entries_[position->second] = std::move(read);
    }
    return out;
}

void Managers::write(Entries* out) const {
    out->Clear();
    for (const Entry& entry : entries_) {
        auto* written = out->Add();
        *written = entry.head;
        written->set_fieldstype(std::string(kFieldsType));
        written->mutable_fieldsv1()->set_raw(entry.fields.to_json());
    }
    sort(out);
}

void sort(Managers::Entries* entries) {
    std::sort(entries->pointer_begin(), entries->pointer_end(),
              [](const auto* a, const auto* b) { return comes_first(*a, *b); });
}

Entry* Managers::find(const Author& author, std::string_view operation) {
    const auto it = std::find_if(entries_.begin(), entries_.end(), [&](const Entry& e) {
        return e.head.manager() == author.manager && e.head.operation() == operation &&
               e.head.subresource() == author.subresource &&
               (e.is_applied() || e.head.apiversion() == author.api_version);
    });
    return it == entries_.end() ? nullptr : &*it;
}

Entry& Managers::of(const Author& author, std::string_view operation) {
    if (Entry* found = find(author, operation)) return *found;
    Entry& added = entries_.emplace_back();
    added.head.set_manager(author.manager);
    added.head.set_operation(std::string(operation));
    added.head.set_apiversion(author.api_version);
    if (!author.subresource.empty()) added.head.set_subresource(author.subresource);
    return added;
}

void Managers::drop_empty() {
    std::erase_if(entries_, [](const Entry& e) { return e.fields.empty(); });
}

void Managers::update(Changes& changes, const Author& by) {
    std::erase_if(entries_,
                  [&](const Entry& e) { return changes.in(e.head.apiversion()) == nullptr; });
    for (Entry& entry : entries_) {
        const Difference& difference = *changes.in(entry.head.apiversion());
        for (const FieldSet* fields :
             {&difference.removed, &difference.added, &difference.modified})
            entry.fields.subtract(*fields);
    }
    const Difference* mine = changes.in(by.api_version);
    if (mine != nullptr && !(mine->added.empty() && mine->modified.empty())) {
        Entry& own = of(by, "Update");
        own.fields.merge(mine->changed());
        *own.head.mutable_time() = by.time;
    }
    drop_empty();
    cap_updaters();
}

void Managers::cap_updaters() {
    const auto is_updater = [](const Entry& e) { return !e.is_applied(); };
    auto too_many = std::count_if(entries_.begin(), entries_.end(), is_updater) - kMaxUpdaters;
    if (too_many <= 0) return;
    std::sort(entries_.begin(), entries_.end(),
              [](const Entry& a, const Entry& b) { return comes_first(a.head, b.head); });
    // The oldest of each version stays what it is until a second one joins it.
    std::map<std::string, std::size_t, std::less<>> oldest;
    for (std::size_t i = 0; i < entries_.size() && too_many > 0; ++i) {
        Entry& entry = entries_[i];
        if (!is_updater(entry)) continue;
        const auto [first, is_first] = oldest.emplace(entry.head.apiversion(), i);
        if (is_first) continue;
        Entry& bucket = entries_[first->second];
        bucket.head.set_manager(std::string(kAncient));
        bucket.head.clear_subresource();
        *bucket.head.mutable_time() = entry.head.time();
        bucket.fields = bucket.fields.union_with(entry.fields);
        entry.fields = {};
        --too_many;
    }
    drop_empty();
}

bool is_reset(const Managers::Entries& entries) {
    return entries.size() == 1 && entries[0].ByteSizeLong() == 0;
}

}  // namespace api::apply
