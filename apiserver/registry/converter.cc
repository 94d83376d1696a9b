#include "apiserver/registry/converter.h"

#include <absl/cleanup/cleanup.h>

#include <algorithm>

#include "api/codec/json.h"
#include "apiserver/external/webhook_failure.h"
#include "base/guarded.h"
#include "base/random.h"
#include "api/kinds/kind_rules.h"
#include "api/schema/custom_resource.h"

namespace apiserver {

namespace {

// A webhook's answer has to fit, and others want to be served in between.
constexpr std::size_t kMostAtOnce = 500;
constexpr std::size_t kMostBytesAtOnce = std::size_t{4} << 20;
constexpr base::Millis kPatience{30'000};

// The objects that a webhook is converting to a version, and the requests that wait for each. All
// workers share the objects, and so this table.
using Waiting = std::vector<base::UniqueFunction<void(base::Status)>>;
using Wanted = std::pair<const Cached*, std::string>;
base::Guarded<std::map<Wanted, Waiting>> g_under_way;

}  // namespace

base::Task<std::vector<api::ObjectPtr>> Converter::ask(std::vector<Versioned> objects,
                                                       const api::ResourceInfo& to) {
    const auto& webhook = to.custom->definition().spec().conversion().webhook();
    const auto& versions = webhook.conversionreviewversions();
    const auto version = std::find_if(versions.begin(), versions.end(), [](const auto& known) {
        return known == "v1" || known == "v1beta1";
    });
    if (version == versions.end())
        co_return base::internal_error("no supported conversion review versions");
    const std::string review = *version;
    const std::string uid = base::random_uuid();
    std::string request = conversion_request(objects, to, review, uid);
    // No trace context, as upstream: one conversion serves many requests.
    const net::Headers headers;
    const auto answer = co_await calls_.post(WebhookServer::from(webhook.clientconfig()),
                                             std::move(request), kPatience, headers);
    auto converted =
        answer ? converted_objects(*answer, objects, to, review, uid)
               : base::internal_error("conversion webhook for " +
                                      objects.front().resource->api_version() + ", Kind=" +
                                      std::string(to.kind) + " failed: " + answer.error().message);
    report_webhook_call(base::ConditionType::kConversionWebhook, to.qualified(), answer,
                        converted.has_value());
    co_return converted;
}

base::Task<api::ObjectPtr> Converter::convert(api::ObjectPtr object, const api::ResourceInfo& from,
                                              const api::ResourceInfo& to) {
    if (&from == &to || !to.converted_by_webhook) co_return object;
    std::vector<Versioned> one{{std::move(object), &from}};
    CO_TRY(auto converted, co_await ask(std::move(one), to));
    co_return std::move(converted.front());
}

base::Task<api::ObjectPtr> Converter::to_stored(api::ObjectPtr object,
                                                const api::ResourceInfo& from) {
    if (!from.converted_by_webhook) co_return object;
    co_return co_await convert(std::move(object), from, from.custom->stored().info());
}

base::Task<void> Converter::fetch_some(std::vector<CachedPtr> objects,
                                       const api::ResourceInfo& resource) {
    std::vector<Versioned> asked;
    for (const auto& object : objects) {
        const auto& from = object->stored_in(resource);
        asked.push_back({Cached::in_version(object, from)->object(), &from});
    }
    CO_TRY(const auto converted, co_await ask(std::move(asked), resource));
    for (std::size_t i = 0; i < objects.size(); ++i)
        Cached::keep_converted(objects[i], resource, *converted[i]);
    co_return base::Status();
}

base::Task<void> Converter::fetch(std::vector<CachedPtr> objects,
                                  const api::ResourceInfo& resource) {
    base::Status done;
    for (auto next = objects.begin(); next != objects.end() && done;) {
        std::vector<CachedPtr> some;
        for (std::size_t bytes = 0;
             next != objects.end() && some.size() < kMostAtOnce && bytes < kMostBytesAtOnce; ++next)
            bytes += some.emplace_back(*next)->size();
        done = co_await fetch_some(std::move(some), resource);
    }
    co_return done;
}

base::Task<std::vector<CachedPtr>> Converter::show(std::vector<CachedPtr> objects,
                                                   const api::ResourceInfo& resource) {
    std::vector<CachedPtr> out(objects.size());
    if (!resource.converted_by_webhook) {
        std::transform(objects.begin(), objects.end(), out.begin(), [&](const CachedPtr& object) {
            return Cached::in_version(object, resource);
        });
        co_return out;
    }
    for (;;) {
        std::vector<CachedPtr> missing;
        std::optional<Wanted> other;
        for (std::size_t i = 0; i < objects.size(); ++i) {
            if (out[i] != nullptr || objects[i] == nullptr) continue;
            const auto under_way = g_under_way.lock();
            out[i] = Cached::in_version(objects[i], resource);
            if (out[i] != nullptr) continue;
            if (Wanted wanted(objects[i].get(), resource.version); under_way->contains(wanted)) {
                other = std::move(wanted);
            } else {
                under_way->try_emplace(std::move(wanted));
                missing.push_back(objects[i]);
            }
        }
        if (!missing.empty()) {
            base::Status done;
            const absl::Cleanup tell = [&, version = std::string(resource.version)] {
                for (const auto& object : missing) {
                    const auto entry = g_under_way.lock()->extract(Wanted(object.get(), version));
                    for (auto& resolve : entry.mapped())
                        resolve(done);
                }
            };
            done = co_await fetch(missing, resource);
            if (!done) co_return done.error();
        } else if (other) {
            auto wait = [&other](base::UniqueFunction<void(base::Status)> resolve) {
                const auto under_way = g_under_way.lock();
                if (!under_way->contains(*other)) return resolve({});
                under_way->at(*other).push_back(std::move(resolve));
            };
            CO_TRY_VOID(co_await base::suspend<base::Status>(std::move(wait)));
        } else {
            co_return out;
        }
    }
}

base::Task<CachedPtr> Converter::show(CachedPtr object, const api::ResourceInfo& resource) {
    if (!resource.converted_by_webhook) co_return Cached::in_version(object, resource);
    std::vector<CachedPtr> one{std::move(object)};
    CO_TRY(auto shown, co_await show(std::move(one), resource));
    co_return std::move(shown.front());
}

std::function<base::Task<void>(std::vector<CachedPtr>)> Converter::for_watch(
    const api::ResourceInfo& resource) {
    // Also where no webhook converts yet: its definition may ask for one while the watch goes on.
    return [this, &resource](std::vector<CachedPtr> objects) -> base::Task<void> {
        // The coroutine outlives this function object.
        return fetch_missing(std::move(objects), resource);
    };
}

base::Task<void> Converter::fetch_missing(std::vector<CachedPtr> objects,
                                          const api::ResourceInfo& resource) {
    CO_TRY_VOID(co_await show(std::move(objects), resource));
    co_return base::Status();
}

}  // namespace apiserver
