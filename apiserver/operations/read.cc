#include "apiserver/operations/read.h"

#include <algorithm>
#include <boost/json.hpp>

#include "api/codec/bounded.h"
#include "api/status.h"
#include "apiserver/encryption/stored_object.h"
#include "apiserver/registry/converter.h"
#include "apiserver/request/phase.h"
#include "apiserver/operations/components.h"
#include "apiserver/operations/scan.h"
#include "apiserver/operations/selection.h"
#include "base/ascii.h"
#include "base/bytes.h"
#include "api/kinds/kind_rules.h"

namespace apiserver {

base::Result<std::int64_t> parse_number(std::string_view text, const char* what) {
    const std::int64_t out = text.empty() ? 0 : base::parse_number<std::int64_t>(text).value_or(-1);
    if (out < 0)
        return api::bad_request(std::string(what) + ": Invalid value: \"" + std::string(text) +
                                "\": strconv.ParseUint: parsing \"" + std::string(text) +
                                "\": invalid syntax");
    return out;
}

base::Task<void> wait_for_version(CacheSet& caches, std::int64_t version) {
    constexpr base::Millis kPatience{3000};
    if (auto reached = co_await caches.wait_for(version, kPatience); !reached)
        co_return api::too_large_version(version, caches.revision());
    co_return base::Status();
}

namespace {

// Instead of a revision.
constexpr std::int64_t kNow = -1;

struct ContinueToken {
    std::int64_t revision = 0;
    std::string start;  // the key, behind the prefix, to go on from
};

std::string encode_token(const ContinueToken& token) {
    boost::json::object json{
        {"v", "meta.k8s.io/v1"}, {"rv", token.revision}, {"start", token.start}};
    return base::base64url_encode(boost::json::serialize(json));
}

base::Result<ContinueToken> decode_token(const std::string& text) {
    const auto bad = [] {
        return api::bad_request("continue key is not valid: illegal base64 or JSON");
    };
    const auto bytes = base::base64url_decode(text);
    if (!bytes) return bad();
    const auto json = api::parse_json(*bytes, api::Budget()).value_or(nullptr);
    if (!json.is_object()) return bad();
    const auto* revision = json.as_object().if_contains("rv");
    const auto* start = json.as_object().if_contains("start");
    if (revision == nullptr || !revision->is_int64() || start == nullptr || !start->is_string())
        return bad();
    // It is appended to the prefix as bytes, so ".." has no meaning.
    std::string_view key = start->as_string();
    if (key.starts_with('/')) key.remove_prefix(1);  // as kube-apiserver writes it
    return ContinueToken{revision->as_int64(), std::string(key)};
}

// Its moment is forgotten: what is left can be had as it is now.
base::Error expired_token(ContinueToken token) {
    auto status = api::to_status(api::expired_continue());
    status.set_message(
        "The provided continue parameter is too old to display a consistent list result. You can "
        "start a new list without the continue parameter, or use the continue token in this "
        "response to retrieve the remainder of the results. Continuing with the provided token "
        "results in an inconsistent list - objects that were created, modified, or deleted between "
        "the time the first chunk was returned and now may show up in the list.");
    token.revision = kNow;
    status.mutable_metadata()->set_continue_(encode_token(token));
    return api::from_status(std::move(status));
}

// A page as it was at a revision, straight from the store.
base::Task<ListPage> list_at(Registry& registry, const api::ResourceInfo* resource,
                             Selection selection, std::int64_t limit, ContinueToken token) {
    const flow::PhaseScope phase(flow::Phase::kStore);
    ListPage page;
    auto& cache = registry.caches().of(*resource);
    const std::string prefix = selection.prefix();
    std::string from = prefix + token.start;
    std::string end = prefix;
    end.back() = static_cast<char>(end.back() + 1);
    for (;;) {
        etcdserverpb::RangeRequest request;
        request.set_key(from);
        request.set_range_end(end);
        request.set_revision(std::max<std::int64_t>(token.revision, 0));
        request.set_limit(limit > 0 ? limit : 500);
        auto answer = co_await registry.store().range(std::move(request));
        if (!answer) {
            if (answer.error().code == base::Code::kOutOfRange)
                co_return expired_token({token.revision, from.substr(prefix.size())});
            co_return answer.error();
        }
        page.revision = token.revision > 0 ? token.revision : answer->header().revision();
        token.revision = page.revision;
        for (int i = 0; i < answer->kvs_size(); ++i) {
            if (base::turn_is_over()) co_await base::yield();
            auto* kv = answer->mutable_kvs(i);
            from = kv->key() + '\0';
            // What the cache has is decoded, or converted, already.
            CachedPtr object = cache.find(kv->key());
            if (!object || object->revision() != kv->mod_revision())
                object = Cached::make(cache.resource(), kv->key(), kv->mod_revision(), kv->value());
            if (!object) co_return undecodable_value(kv->key());
            if (!selection.matches(object)) continue;
            page.items.push_back(std::move(object));
            if (limit > 0 && static_cast<std::int64_t>(page.items.size()) == limit) {
                const std::int64_t left = answer->count() - i - 1;
                if (left > 0) {
                    page.continue_token = encode_token({page.revision, from.substr(prefix.size())});
                    page.remaining = selection.everything() ? left : 0;
                }
                co_return page;
            }
        }
        if (!answer->more()) co_return page;
    }
}

// A page from the cache, from the key `from` on, with the changes in `undone` taken back.
base::Task<ListPage> page_of(ObjectCache* cache, Selection selection, std::int64_t limit,
                             std::int64_t revision, std::string from, Undone undone) {
    ListPage page;
    page.revision = revision;
    std::int64_t total = 0;
    if (selection.everything() && limit > 0) {
        total = static_cast<std::int64_t>(cache->count(selection.prefix(), from));
        for (const auto& [key, object] : undone)
            total += (object ? 1 : 0) - (cache->find(key) ? 1 : 0);
    }
    // One more than the limit tells where the next page begins.
    const std::size_t most = limit > 0 ? static_cast<std::size_t>(limit) + 1 : SIZE_MAX;
    Scan scan(*cache, selection, std::move(from), most, std::move(undone));
    while (!scan.is_complete()) {
        co_await base::yield();
        scan.advance();
    }
    CO_TRY(page.items, scan.take());
    if (limit == 0 || std::ssize(page.items) <= limit) co_return page;
    const std::string& next = page.items[static_cast<std::size_t>(limit)]->key();
    page.continue_token = encode_token({revision, next.substr(selection.prefix().size())});
    page.items.resize(static_cast<std::size_t>(limit));
    page.remaining = std::max<std::int64_t>(total - limit, 0);
    co_return page;
}

// A page as it was at a revision: from the cache, if that still has the changes since.
base::Task<ListPage> list_past(Registry& registry, const api::ResourceInfo* resource,
                               Selection selection, std::int64_t limit, ContinueToken token) {
    // A compacted revision is expired, whatever the cache remembers.
    etcdserverpb::RangeRequest probe;
    // At the resource's own prefix, the datastore would step over its deleted objects.
    probe.set_key("/registry/");
    probe.set_revision(std::max<std::int64_t>(token.revision, 0));
    probe.set_count_only(true);
    const auto kept = co_await registry.store().range(std::move(probe));
    auto& cache = registry.caches().of(*resource);
    std::vector<CacheEventPtr> since;
    if (!kept || token.revision <= 0 || !registry.caches().ready() ||
        token.revision > registry.caches().revision() ||
        !cache.check_decodable(selection.prefix()) || !cache.events_since(token.revision, &since))
        co_return co_await list_at(registry, resource, std::move(selection), limit,
                                   std::move(token));
    const std::string from = selection.prefix() + token.start;
    Undone undone;
    for (const auto& event : since)
        if (const auto& key = event->shown().key();
            key >= from && key.starts_with(selection.prefix()))
            undone.try_emplace(key, event->previous);
    co_return co_await page_of(&cache, std::move(selection), limit, token.revision, from,
                               std::move(undone));
}

base::Task<ListPage> list_matching(Registry& registry, ListQuery query, Selection selection) {
    const auto& options = query.options;
    const std::string& match = options.resource_version_match;
    if (!options.continue_token.empty()) {
        CO_TRY(auto token, decode_token(options.continue_token));
        if (!options.resource_version.empty() && options.resource_version != "0")
            co_return api::bad_request(
                "specifying resource version is not allowed when using continue");
        if (registry.caches().ready() && token.revision > registry.caches().revision())
            CO_TRY_VOID(co_await wait_for_version(registry.caches(), token.revision));
        co_return co_await list_past(registry, query.resource, std::move(selection), options.limit,
                                     std::move(token));
    }
    CO_TRY(const std::int64_t version, parse_number(options.resource_version, "resourceVersion"));
    if (version > 0) {
        CO_TRY_VOID(co_await wait_for_version(registry.caches(), version));
    } else if (options.resource_version.empty() || !registry.caches().ready()) {
        CO_TRY_VOID(co_await registry.caches().wait_fresh());
    }
    // A page of a version means that very one, said or not.
    if (match == "Exact" || (match.empty() && version > 0 && options.limit > 0)) {
        ContinueToken token{version, ""};
        auto page = co_await list_past(registry, query.resource, std::move(selection),
                                       options.limit, std::move(token));
        if (page || !api::is_expired(page.error())) co_return page;
        auto status = api::to_status(api::expired_continue());
        status.set_message("The resourceVersion for the provided list is too old.");
        co_return api::from_status(std::move(status));
    }

    auto& cache = registry.caches().of(*query.resource);
    // As upstream, only a list of bounded cost goes to the datastore while the cache loads.
    if (!cache.check_loaded() && options.limit > 0 && query.name.empty() &&
        query.shard.is_whole() && options.label_selector.empty() && options.field_selector.empty()) {
        auto page =
            list_at(registry, query.resource, std::move(selection), options.limit, {kNow, ""});
        co_return co_await std::move(page);
    }
    const bool one_object =
        !query.name.empty() && (!query.resource->namespaced || !query.namespace_name.empty());
    const std::string scope = one_object ? selection.prefix() + query.name : selection.prefix();
    // Upstream gives the cause only for the lists that it passes to the datastore.
    if (options.resource_version == "0" && !cache.is_decrypted(scope) &&
        (options.limit == 0 || !options.label_selector.empty() || !options.field_selector.empty()))
        CO_TRY_VOID(cache.check_watchable());
    CO_TRY_VOID(cache.check_decodable(scope));
    // As upstream, so that an informer's first list is one request.
    const std::int64_t limit = options.resource_version == "0" ? 0 : options.limit;
    auto page = page_of(&cache, std::move(selection), limit, registry.caches().revision(), "", {});
    co_return co_await std::move(page);
}

base::Task<ListPage> list_components(Registry& registry, ListQuery query) {
    CO_TRY(auto selection,
           Selection::parse(*query.resource, "", query.name, query.options.label_selector,
                            query.options.field_selector));
    CO_TRY(auto all, co_await component_statuses(registry.caches()));
    ListPage page;
    for (auto& component : all)
        if (selection.matches(component)) page.items.push_back(std::move(component));
    co_return page;
}

}  // namespace

base::Task<ListPage> list_stored(Registry& registry, ListQuery query) {
    const auto& resource = *query.resource;
    CO_TRY(const auto selection,
           Selection::parse(resource, query.namespace_name, query.name,
                            query.options.label_selector, query.options.field_selector,
                            query.shard));
    std::string shard = query.shard.text();
    CO_TRY(auto page, co_await list_matching(registry, std::move(query), selection));
    page.shard = std::move(shard);
    if (!selection.needs_shown()) co_return page;
    // The page may become shorter than its limit.
    const auto all = std::exchange(page.items, {});
    CO_TRY(const auto shown, co_await registry.converter().show(all, resource));
    for (std::size_t i = 0; i < all.size(); ++i)
        if (selection.matches_shown(*shown[i])) page.items.push_back(all[i]);
    co_return page;
}

base::Task<ListPage> list_objects(Registry& registry, ListQuery query) {
    const auto& resource = *query.resource;
    if (kinds::rules_of(resource).facts().is_computed)
        co_return co_await list_components(registry, query);
    CO_TRY(auto page, co_await list_stored(registry, std::move(query)));
    CO_TRY(page.items, co_await registry.converter().show(std::move(page.items), resource));
    co_return page;
}

base::Task<CachedPtr> get_object(Registry& registry, const api::ResourceInfo* resource,
                                 std::string namespace_name, std::string name,
                                 std::string version) {
    auto& caches = registry.caches();
    if (kinds::rules_of(*resource).facts().is_computed) {
        CO_TRY(const auto all, co_await component_statuses(caches));
        for (const auto& component : all)
            if (component->key() == "/" + name) co_return component;
        co_return api::not_found(resource->qualified(), name);
    }
    const std::string key = resource->storage_key(namespace_name, name);
    if (version == "0" && caches.of(*resource).check_decodable(key)) {
        const auto found = caches.of(*resource).find(key);
        if (found) co_return co_await registry.converter().show(found, *resource);
    }
    CO_TRY(const std::int64_t least, parse_number(version, "resourceVersion"));
    if (least > 0) CO_TRY_VOID(co_await wait_for_version(caches, least));
    co_return co_await registry.get(*resource, std::move(namespace_name), std::move(name));
}

}  // namespace apiserver
