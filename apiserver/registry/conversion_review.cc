#include "apiserver/registry/conversion_review.h"

#include <fmt/format.h>

#include <boost/json/array.hpp>

#include "api/codec/bounded.h"
#include "api/codec/json.h"
#include "api/status.h"
#include "api/kinds/core/annotations.h"
#include "api/kinds/kind.h"
#include "api/kinds/shared.h"
#include "api/schema/custom_resource.h"

namespace apiserver {

namespace json = boost::json;

namespace {

constexpr std::string_view kGroup = "apiextensions.k8s.io/";

std::string kind_of(const api::ResourceInfo& resource) {
    return fmt::format("{}, Kind={}", resource.api_version(), resource.kind);
}

base::Error fault(std::string text) {
    return base::internal_error(std::move(text));
}

// The review's list of objects.
base::Result<json::array> read_answer(const std::string& answer, const std::string& review_version,
                                      const std::string& uid, api::Budget budget) {
    TRY(json::value review, api::parse_json(answer, budget, 2 * api::kMaxJsonDepth));
    const std::string version = std::string(kGroup) + review_version;
    // Servers of v1beta1 were never asked to repeat these.
    const bool strict = review_version == "v1";
    if (const auto type = api::string_member(review, "apiVersion"),
        kind = api::string_member(review, "kind");
        strict && (type != version || kind != "ConversionReview"))
        return fault(
            fmt::format("expected webhook response of {}, Kind=ConversionReview, got {}, Kind={}",
                        version, type.find('/') == std::string::npos ? "/" + type : type, kind));
    const auto* response = api::find_member(review, "response");
    if (response == nullptr || !response->is_object()) return fault("no response provided");
    if (const auto said = api::string_member(*response, "uid"); strict && said != uid)
        return fault(fmt::format("expected response.uid=\"{}\", got \"{}\"", uid, said));
    const auto* result = api::find_member(*response, "result");
    const std::string status = result == nullptr ? "" : api::string_member(*result, "status");
    if (status != "Success") {
        const std::string message = result == nullptr ? "" : api::string_member(*result, "message");
        return fault(message.empty()
                         ? fmt::format("response.result.status was '{}', not 'Success'", status)
                         : message);
    }
    const auto* objects = api::find_member(*response, "convertedObjects");
    if (objects == nullptr || !objects->is_array()) return json::array();
    return objects->get_array();
}

base::Status check_identity(const api::meta::ObjectMeta& was, const api::meta::ObjectMeta& is) {
    const auto differs = [](const char* what, const std::string& a, const std::string& b) {
        return fault(fmt::format("must have the same {}: {} != {}", what, a, b));
    };
    if (was.name() != is.name()) return differs("name", was.name(), is.name());
    if (was.namespace_() != is.namespace_())
        return differs("namespace", was.namespace_(), is.namespace_());
    if (was.uid() != is.uid()) return differs("UID", was.uid(), is.uid());
    return {};
}

base::Status take_metadata(const api::meta::ObjectMeta& was, api::meta::ObjectMeta* converted) {
    kinds::FieldErrors errors;
    const kinds::Place at("metadata", &errors);
    kinds::check_labels(converted->labels(), at / "labels");
    kinds::check_annotation_keys(converted->annotations(), at / "annotation");
    if (!errors.empty()) return fault(kinds::text_of(errors));
    api::meta::ObjectMeta whole = was;
    whole.mutable_labels()->swap(*converted->mutable_labels());
    whole.mutable_annotations()->swap(*converted->mutable_annotations());
    *converted = std::move(whole);
    return {};
}

base::Result<api::ObjectPtr> read_object(const json::value& converted, const api::Message& was,
                                         const api::ResourceInfo& to) {
    const std::string version = api::string_member(converted, "apiVersion"),
                      kind = api::string_member(converted, "kind");
    if (version != to.api_version())
        return fault(fmt::format("invalid groupVersion (expected {}, received {})",
                                 to.api_version(), version));
    if (kind != to.kind)
        return fault(fmt::format("invalid kind (expected {}, received {})", to.kind, kind));
    std::shared_ptr<api::Message> out(to.prototype().New());
    TRY_VOID(api::from_value(converted, out.get()));
    const auto& had = api::meta_of(was);
    auto* has = api::mutable_meta(out.get());
    TRY_VOID(check_identity(had, *has));
    TRY_VOID(take_metadata(had, has));
    TRY_VOID(api::read_custom(to, out.get(), nullptr));
    return api::ObjectPtr(std::move(out));
}

}  // namespace

std::string conversion_request(const std::vector<Versioned>& objects, const api::ResourceInfo& to,
                               const std::string& review_version, const std::string& uid) {
    // The objects are written as they are encoded: no tree is made of them.
    std::string out = fmt::format(
        R"({{"kind":"ConversionReview","apiVersion":"{}{}","request":{{"uid":"{}","desiredAPIVersion":"{}","objects":[)",
        kGroup, review_version, uid, to.api_version());
    for (const auto& [object, resource] : objects) {
        if (out.back() != '[') out += ',';
        out += api::to_json(*object, {resource->api_version(), std::string(resource->kind)});
    }
    return out + "]}}";
}

base::Result<std::vector<api::ObjectPtr>> converted_objects(const std::string& answer,
                                                            const std::vector<Versioned>& asked,
                                                            const api::ResourceInfo& to,
                                                            const std::string& review_version,
                                                            const std::string& uid) {
    const std::string whose = "conversion webhook for " + kind_of(*asked.front().resource);
    // A response may repeat the request, and a parser also draws each key.
    api::Budget budget;
    for (const Versioned& one : asked) {
        const auto size = api::Budget::size_of(*one.object);
        budget.extend({.elements = 4 * size.elements, .bytes = 4 * size.bytes});
    }
    const auto read = read_answer(answer, review_version, uid, budget);
    if (!read) return fault(whose + " failed: " + read.error().message);
    if (read->size() != asked.size())
        return fault(
            fmt::format("{} returned {} objects, expected {}", whose, read->size(), asked.size()));
    std::vector<api::ObjectPtr> out;
    for (std::size_t i = 0; i < asked.size(); ++i) {
        auto object = read_object((*read)[i], *asked[i].object, to);
        if (!object)
            return fault(fmt::format("{} returned invalid converted object at index {}: {}", whose,
                                     i, object.error().message));
        out.push_back(std::move(*object));
    }
    return out;
}

}  // namespace apiserver
