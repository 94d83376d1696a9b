#include "apiserver/admission/review.h"

#include <fmt/format.h>

#include <boost/json/array.hpp>

#include "api/codec/bounded.h"
#include "api/codec/json.h"
#include "api/proto/admission_v1.pb.h"
#include "api/schema/openapi/schema.h"
#include "api/status.h"
#include "apiserver/admission/changed.h"
#include "api/kinds/kind_rules.h"
#include "api/schema/conversion/conversion.h"
#include "api/patch/patch.h"

namespace apiserver {

namespace json = boost::json;

namespace {

json::object resource_of(const api::ResourceInfo& resource) {
    return {
        {"group", resource.group}, {"version", resource.version}, {"resource", resource.plural}};
}

json::object kind_of(const api::ResourceInfo& resource, const std::string& subresource) {
    const api::TypeMeta type = written_type(resource, subresource);
    return api::openapi::gvk(type.api_version, type.kind);
}

json::value object_of(const api::ObjectPtr& object, const api::ResourceInfo& shown,
                      const std::string& subresource) {
    if (object == nullptr) return nullptr;
    const api::TypeMeta type = written_type(shown, subresource);
    if (object->GetDescriptor() != api::stored_as(shown).prototype().GetDescriptor())
        return api::to_value(*object, type);
    const auto seen = api::in_version(object, shown);
    if (subresource != "scale") return api::to_value(*seen, type);
    const auto scale = kinds::rules_of(shown).scale(shown, *seen);
    return scale ? api::to_value(*scale, type) : json::value();
}

void add_delete_options(const api::DeleteOptions& options, json::object* out) {
    if (options.grace_period_seconds) (*out)["gracePeriodSeconds"] = *options.grace_period_seconds;
    if (!options.propagation_policy.empty())
        (*out)["propagationPolicy"] = options.propagation_policy;
    json::object preconditions;
    if (!options.uid.empty()) preconditions["uid"] = options.uid;
    if (!options.resource_version.empty())
        preconditions["resourceVersion"] = options.resource_version;
    if (!preconditions.empty()) (*out)["preconditions"] = std::move(preconditions);
}

json::value options_of(const AdmittedWrite& write, const WriteContext& context) {
    const std::string_view operation = write.operation;
    if (operation == "CONNECT") return nullptr;
    json::object out{{"kind", operation == "CREATE"   ? "CreateOptions"
                              : operation == "UPDATE" ? "UpdateOptions"
                                                      : "DeleteOptions"},
                     {"apiVersion", "meta.k8s.io/v1"}};
    if (context.dry_run) out["dryRun"] = json::array{"All"};
    if (!context.manager.empty() && operation != "DELETE") out["fieldManager"] = context.manager;
    if (write.deletion != nullptr) add_delete_options(*write.deletion, &out);
    return out;
}

// For the lists that are copied into the client's response.
void keep_first_items(auto* list) {
    constexpr int kMaxItems = 1000;
    if (list->size() > kMaxItems) list->DeleteSubrange(kMaxItems, list->size() - kMaxItems);
}

// In upstream's words.
base::Error refusal_of(const api::admission::AdmissionResponse& answer,
                       const std::string& webhook) {
    constexpr int kBadRequest = 400;
    auto status = answer.status();
    if (status.code() < kBadRequest) status.set_code(kBadRequest);
    if (status.code() > 999) status.set_code(500);  // an HTTP status has three digits
    status.set_status("Failure");
    const std::string who = fmt::format("admission webhook \"{}\" denied the request", webhook);
    const std::string& why = status.message().empty() ? status.reason() : status.message();
    status.set_message(why.empty() ? who + " without explanation" : who + ": " + why);
    return api::from_status(std::move(status));
}

// A v1beta1 response has none of these requirements.
base::Status check_v1_response(const api::admission::AdmissionResponse& response,
                               const api::TypeMeta& type, const std::string& uid,
                               bool is_mutating) {
    if (response.uid() != uid)
        return base::internal_error(
            fmt::format("expected response.uid=\"{}\", got \"{}\"", uid, response.uid()));
    if (type != api::TypeMeta{"admission.k8s.io/v1", "AdmissionReview"})
        return base::internal_error(
            fmt::format("expected webhook response of admission.k8s.io/v1, Kind=AdmissionReview, "
                        "got {}, Kind={}",
                        type.api_version, type.kind));
    const bool has_patch = !response.patch().empty();
    if (!has_patch && !response.has_patchtype()) return {};
    const char* given = has_patch ? "patch" : "patchType";
    if (!is_mutating)
        return base::internal_error(
            fmt::format("validating webhook may not return response.{}", given));
    if (has_patch != response.has_patchtype())
        return base::internal_error(fmt::format("webhook returned response.{} but not response.{}",
                                                given, has_patch ? "patchType" : "patch"));
    if (response.allowed() && response.patchtype() != "JSONPatch")
        return base::internal_error(
            fmt::format("unsupported patch type \"{}\"", response.patchtype()));
    return {};
}

}  // namespace

json::object review_request(const AdmittedWrite& write, const api::ResourceInfo& shown,
                            const WriteContext& context) {
    json::object out{{"kind", kind_of(shown, write.subresource)},
                     {"resource", resource_of(shown)},
                     {"requestKind", kind_of(*write.asked, write.subresource)},
                     {"requestResource", resource_of(*write.asked)},
                     {"name", write.name},
                     {"operation", write.operation},
                     {"userInfo", user_info(context.user)},
                     {"object", object_of(write.object, shown, write.subresource)},
                     {"oldObject", object_of(write.old, shown, write.subresource)},
                     {"dryRun", context.dry_run},
                     {"options", options_of(write, context)}};
    if (!write.request_namespace().empty()) out["namespace"] = write.request_namespace();
    if (!write.subresource.empty()) {
        out["subResource"] = write.subresource;
        out["requestSubResource"] = write.subresource;
    }
    return out;
}

base::Result<Verdict> read_review(std::string_view answer, const Webhook& webhook,
                                  const std::string& uid) {
    api::admission::AdmissionReview review;
    api::TypeMeta type;
    TRY_VOID(api::from_json(answer, &review, api::response_budget(), &type));
    if (!review.has_response()) return base::internal_error("webhook response was absent");
    auto& response = *review.mutable_response();
    keep_first_items(response.mutable_warnings());
    if (response.status().has_details())
        keep_first_items(response.mutable_status()->mutable_details()->mutable_causes());
    if (webhook.review_version == "v1")
        TRY_VOID(check_v1_response(response, type, uid, webhook.is_mutating));
    Verdict out;
    out.warnings.assign(response.warnings().begin(), response.warnings().end());
    out.annotations.insert(response.auditannotations().begin(), response.auditannotations().end());
    if (!response.allowed()) {
        out.refusal = refusal_of(response, webhook.name);
        return out;
    }
    if (response.patch().empty() || !webhook.is_mutating) return out;
    TRY(auto patch, api::parse_json(response.patch(), api::response_budget()));
    if (const auto operations = api::check_json_patch(patch); !operations)
        return base::internal_error("received undecodable patch in webhook response: " +
                                    operations.error().message);
    else if (*operations > 0)
        out.patch = std::move(patch);
    return out;
}

}  // namespace apiserver
