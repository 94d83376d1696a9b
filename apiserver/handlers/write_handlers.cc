// POST, PUT, PATCH and DELETE of objects.

#include <fmt/format.h>

#include <boost/json.hpp>

#include "api/codec/bounded.h"
#include "api/codec/duplicates.h"
#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/codec/raw_json.h"
#include "api/codec/reader.h"
#include "api/field_errors.h"
#include "api/status.h"
#include "apiserver/audit/trail.h"
#include "apiserver/flow/ticket.h"
#include "apiserver/handlers/handlers.h"
#include "apiserver/http/routes.h"
#include "apiserver/operations/patch.h"
#include "apiserver/operations/remove_many.h"
#include "apiserver/registry/identity.h"
#include "apiserver/worker.h"
#include "api/kinds/empty_lists.h"
#include "api/kinds/kind_rules.h"
#include "api/schema/custom_resource.h"

namespace apiserver {

namespace {

api::TypeMeta type_of(const api::ResourceInfo& r) {
    return {r.api_version(), std::string(r.kind)};
}

// The response to a create, an update or a patch. Most clients want the bytes that were stored.
class WriteResponse {
  public:
    explicit WriteResponse(RequestContext& context) : context_(context) {}

    WriteContext write_context() {
        WriteContext out = context_.write_context();
        const Accepted& accepted = context_.accepted;
        if (accepted.format == Format::kProtobuf && accepted.as.empty() && !context_.trail)
            out.envelope = &envelope_;
        return out;
    }
    // `written` is the registry's result for write_context().
    void send(int status, const api::ObjectPtr& written) {
        if (written) return respond_object(context_, status, written, type_of(*context_.resource));
        respond_json(context_, status, std::move(envelope_), context_.accepted.content_type());
    }

  private:
    RequestContext& context_;
    std::string envelope_;
};

base::Result<std::unique_ptr<api::Message>> decode_replacement(RequestContext& context,
                                                               std::string_view body) {
    const auto& resource = *context.resource;
    TRY(auto decoded, decode_body(context, body, resource.message_name, type_of(resource)));
    auto* m = api::mutable_meta(decoded.object.get());
    TRY_VOID(match_name(context.info.name, *m));
    TRY_VOID(match_namespace(resource, context.info.namespace_, m));
    return std::move(decoded.object);
}

void allow_for_stored(Worker& server, RequestContext& context) {
    const auto& resource = *context.resource;
    const CachedPtr stored = server.caches().of(resource).find(
        resource.storage_key(context.info.namespace_, context.info.name));
    if (stored && stored->size() >= api::Budget::kLargeObjectBytes)
        context.budget.allow_for(*stored->object());
}

// Source: apimachinery's ValidatePatchOptions and ValidateFieldManager.
void check_field_manager(const RequestContext& context, std::vector<api::FieldError>* errors) {
    constexpr std::size_t kMost = 128;
    const std::string_view manager = context.info.param("fieldManager");
    if (is_apply(context)) {
        if (manager.empty())
            errors->push_back(
                api::FieldError::required("fieldManager", "is required for apply patch"));
    } else if (context.info.verb == Verb::kPatch && !context.info.param("force").empty()) {
        errors->push_back(
            api::FieldError::forbidden("force", "may not be specified for non-apply patch"));
    }
    if (manager.size() > kMost) errors->push_back(api::FieldError::too_long("fieldManager", kMost));
    for (std::size_t i = 0; i < manager.size(); ++i)
        if (const auto c = static_cast<unsigned char>(manager[i]);
            (c < 0x20 || c == 0x7f) && api::has_room(errors))
            errors->push_back(api::FieldError::invalid(
                "fieldManager", manager,
                fmt::format("invalid character U+{:04X} (at position {})", unsigned{c}, i)));
}

// What is asked for wrongly must not be done after all: a dry run least of all.
base::Status check_options(const RequestContext& context) {
    const RequestInfo& info = context.info;
    std::vector<api::FieldError> errors;
    for (const auto& [key, value] : info.query) {
        if (!api::has_room(&errors)) break;
        if (key == "dryRun" && value != "All")
            errors.push_back(api::FieldError::not_supported("dryRun", value, {"All"}));
        if (key == "fieldValidation" && !value.empty() && value != "Ignore" && value != "Warn" &&
            value != "Strict")
            errors.push_back(api::FieldError::not_supported("fieldValidation", value,
                                                            {"", "Ignore", "Strict", "Warn"}));
    }
    check_field_manager(context, &errors);
    if (errors.empty()) return {};
    const std::string kind = info.verb == Verb::kCreate   ? "CreateOptions"
                             : info.verb == Verb::kUpdate ? "UpdateOptions"
                             : info.verb == Verb::kPatch  ? "PatchOptions"
                                                     : "DeleteOptions";
    return api::invalid(api::TypeMeta{"meta.k8s.io/v1", kind}, "", errors);
}

}  // namespace

namespace {

base::Task<std::string> receive_body(std::shared_ptr<RequestContext> context) {
    const flow::PhaseScope phase(flow::Phase::kBody);
    co_return co_await context->exchange->read_body(kMaxBody);
}

constexpr std::size_t kMaxUncountedBody = 512 << 10;

struct Converted {
    std::string json;
    api::JsonProblems duplicates;
};

// A megabyte of YAML takes a while: not on the API loop.
base::Task<Converted> yaml_to_json(base::WorkerPool* workers, std::string body,
                                   api::Budget budget) {
    // Most of what comes as YAML is JSON: kubectl's configurations are.
    api::Budget counted = budget;
    api::codec::Reader reader(body, api::kMaxJsonDepth, &counted);
    if (std::string json; reader.copy_compact(&json) && reader.at_end()) {
        // Duplicate keys are reported with their lines, which only the YAML parser counts.
        api::JsonProblems duplicates;
        api::find_duplicates(body, &duplicates);
        if (duplicates.empty()) co_return Converted{std::move(json), {}};
    } else if (counted.exceeded()) {
        co_return counted.error();
    }
    auto start = [workers, budget, body = std::move(body)](
                     base::UniqueFunction<void(base::Result<Converted>)> resolve) mutable {
        workers->submit([budget, body = std::move(body), resolve = std::move(resolve)]() mutable {
            Converted out;
            const auto value = api::parse_yaml(body, &out.duplicates, &budget);
            if (!value) return resolve(api::bad_request(value.error().message));
            out.json = api::canonical_json(*value);
            resolve(std::move(out));
        });
    };
    co_return co_await base::suspend<base::Result<Converted>>(std::move(start));
}

base::Task<std::string> read_body_once(std::shared_ptr<RequestContext> context) {
    CO_TRY_VOID(check_options(*context));
    context->budget.allow_for(*context->resource);
    auto body = co_await receive_body(context);
    if (!body && body.error().code == base::Code::kResourceExhausted)
        co_return api::request_entity_too_large("limit is " + std::to_string(kMaxBody));
    const auto type = media_type(context->exchange->header("content-type"));
    if (!body || body->empty()) co_return body;
    CO_TRY_VOID(co_await context->ticket->admit_body(body->size()));
    if (type == "application/yaml" || type == kApplyType) {
        CO_TRY(auto converted,
               co_await yaml_to_json(context->workers, std::move(*body), context->budget));
        context->body_problems = std::move(converted.duplicates);
        *body = std::move(converted.json);
    } else if (body->size() > kMaxUncountedBody) {
        // Counting is ten times faster than building.
        api::Budget counted = context->budget;
        std::string unused;
        api::codec::Reader(*body, api::kMaxJsonDepth, &counted).copy_compact(&unused);
        if (counted.exceeded()) co_return counted.error();
    }
    if (context->trail && context->info.verb == Verb::kPatch) context->trail->received_patch(*body);
    co_return body;
}

base::Task<std::string> read_and_keep_body(std::shared_ptr<RequestContext> context) {
    if (!context->body) {
        CO_TRY(context->body, co_await read_body_once(context));
    }
    co_return *context->body;
}

}  // namespace

base::Task<std::string> read_write(std::shared_ptr<RequestContext> context) {
    if (context->resource->custom == nullptr) return read_body_once(std::move(context));
    return read_and_keep_body(std::move(context));
}

base::Task<void> handle_create(Worker& server, std::shared_ptr<RequestContext> context) {
    const auto& resource = *context->resource;
    const auto& info = context->info;
    CO_TRY(std::string body, co_await read_write(context));
    CO_TRY(auto decoded, decode_body(*context, body, resource.message_name, type_of(resource)));
    WriteResponse response(*context);
    WriteContext write = response.write_context();
    CO_TRY(write.empty_lists, kinds::owned_empty_lists(resource, body, *decoded.object));
    CO_TRY(auto created,
           co_await server.registry().create(resource, info.namespace_, std::move(decoded.object),
                                             std::move(write)));
    response.send(201, created);
    co_return base::Status();
}

base::Task<void> authorize_creation(const Worker& server, const RequestContext& context) {
    AccessRequest request = access_request(context.info);
    request.verb = "create";
    return server.authorizer().check(context.user, request);
}

base::Task<void> handle_update(Worker& server, std::shared_ptr<RequestContext> context) {
    const auto& resource = *context->resource;
    const auto& info = context->info;
    allow_for_stored(server, *context);
    CO_TRY(std::string body, co_await read_write(context));
    CO_TRY(auto wanted, decode_replacement(*context, body));
    const bool may_create =
        kinds::rules_of(resource).facts().create_on_update && info.subresource.empty();
    // The first attempt takes the object. Retries are rare, and decode the body again.
    Registry::Transform replace =
        [&](const api::Message& current) -> base::Result<std::unique_ptr<api::Message>> {
        if (!wanted) {
            TRY(wanted, decode_replacement(*context, body));
        }
        TRY_VOID(check_version_is_said(resource, api::meta_of(*wanted)));
        boost::json::value source;
        if (!api::is_envelope(body) && kinds::may_have_empty_list(body))
            source = api::parse_json(body, api::response_budget()).value_or(nullptr);
        TRY_VOID(kinds::resolve_empty_lists(source, current, wanted.get()));
        return std::exchange(wanted, nullptr);
    };
    WriteResponse response(*context);
    auto updated =
        co_await server.registry().update(resource, info.namespace_, info.name, info.subresource,
                                          std::move(replace), response.write_context());
    if (!updated && updated.error().code == base::Code::kNotFound && may_create) {
        CO_TRY_VOID(co_await authorize_creation(server, *context));
        CO_TRY(wanted, decode_replacement(*context, body));
        // The manifest may come from another cluster. With a UID, it means an object that is gone.
        auto* m = api::mutable_meta(wanted.get());
        if (!m->resourceversion().empty() && !m->uid().empty()) co_return updated.error();
        m->clear_resourceversion();
        WriteContext write = response.write_context();
        CO_TRY(write.empty_lists, kinds::owned_empty_lists(resource, body, *wanted));
        CO_TRY(auto created, co_await server.registry().create(
                                 resource, info.namespace_, std::move(wanted), std::move(write)));
        response.send(201, created);
        co_return base::Status();
    }
    if (!updated) co_return updated.error();
    response.send(200, *updated);
    co_return base::Status();
}

base::Result<api::PatchType> patch_type_of(const RequestContext& context) {
    const auto type = media_type(context.exchange->header("content-type"));
    const bool strategic = kinds::rules_of(*context.resource).facts().strategic_merge;
    if (type == "application/json-patch+json") return api::PatchType::kJson;
    if (type == "application/merge-patch+json") return api::PatchType::kMerge;
    if (type == "application/strategic-merge-patch+json" && strategic)
        return api::PatchType::kStrategic;
    std::vector<std::string> known{"application/json-patch+json", "application/merge-patch+json"};
    if (strategic) known.emplace_back("application/strategic-merge-patch+json");
    known.emplace_back(kApplyType);
    return api::unsupported_media_type(known);
}

base::Task<void> handle_patch(Worker& server, std::shared_ptr<RequestContext> context) {
    const auto& resource = *context->resource;
    const auto& info = context->info;
    if (is_apply(*context)) {
        allow_for_stored(server, *context);
        co_return co_await handle_apply(server, context);
    }
    CO_TRY(const api::PatchType patch_type, patch_type_of(*context));
    CO_TRY(std::string body, co_await read_write(context));
    auto judge = [context](const api::JsonProblems& problems) {
        return judge_unknown(*context, problems);
    };
    WriteResponse response(*context);
    WriteContext write = response.write_context();
    write.ignores_spec = ignores_spec(patch_type, body);
    auto patch = patch_with(resource, patch_type, std::move(body), std::move(judge));
    CO_TRY(auto patched,
           co_await server.registry().update(resource, info.namespace_, info.name, info.subresource,
                                             std::move(patch), std::move(write)));
    response.send(200, patched);
    co_return base::Status();
}

namespace {

void respond_deleted(RequestContext& context, const std::string& uid) {
    const auto& resource = *context.resource;
    api::meta::Status status;
    status.set_status("Success");
    auto* details = status.mutable_details();
    details->set_name(context.info.name);
    if (!resource.group.empty()) details->set_group(std::string(resource.group));
    details->set_kind(std::string(resource.plural));
    if (!uid.empty()) details->set_uid(uid);
    respond_object(context, 200, status, {"v1", "Status"});
}

base::Task<void> delete_corrupt(Worker& server, std::shared_ptr<RequestContext> context) {
    const auto& info = context->info;
    if (context->trail)
        context->trail->annotate("apiserver.k8s.io/unsafe-delete-ignore-read-error", "");
    AccessRequest request = access_request(info);
    request.verb = "unsafe-delete-ignore-read-errors";
    CO_TRY_VOID(co_await server.authorizer().check(context->user, request));
    CO_TRY_VOID(co_await server.registry().remove_corrupt(*context->resource, info.namespace_,
                                                          info.name, context->write_context()));
    respond_deleted(*context, "");
    co_return base::Status();
}

}  // namespace

base::Task<void> handle_delete(Worker& server, std::shared_ptr<RequestContext> context) {
    const auto& resource = *context->resource;
    const auto& info = context->info;
    CO_TRY(std::string body, co_await read_write(context));
    RemoveOptions options;
    CO_TRY(options.options, decode_delete_options(*context, body));
    if (info.flag(kUnsafeDelete)) co_return co_await delete_corrupt(server, context);
    options.dry_run = info.param("dryRun") == "All";
    CO_TRY(auto removed,
           co_await server.registry().remove(resource, info.namespace_, info.name,
                                             std::move(options), context->write_context()));
    if (!removed.immediately || kinds::rules_of(resource).facts().returns_deleted) {
        // Upstream returns 202 only to clients that use this deprecated option.
        const bool accepted = !removed.immediately && !info.param("orphanDependents").empty() &&
                              !info.flag("orphanDependents");
        respond_object(*context, accepted ? 202 : 200, removed.object, type_of(resource));
        co_return base::Status();
    }
    respond_deleted(*context, api::meta_of(*removed.object).uid());
    co_return base::Status();
}

base::Task<void> handle_delete_collection(Worker& server,
                                          std::shared_ptr<RequestContext> context) {
    CO_TRY(std::string body, co_await read_write(context));
    RemoveOptions options;
    CO_TRY(options.options, decode_delete_options(*context, body));
    options.dry_run = context->info.param("dryRun") == "All";
    CO_TRY(auto query, list_query(*context));
    CO_TRY(auto page, co_await list_objects(server.registry(), std::move(query)));
    CO_TRY_VOID(co_await remove_many(server.registry(), context->resource, page.items,
                                     std::move(options), context->write_context()));
    co_return co_await respond_list(server, context, std::move(page));
}

}  // namespace apiserver
