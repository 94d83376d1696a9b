#include "apiserver/http/context.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/codec/bounded.h"
#include "api/codec/duplicates.h"
#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/codec/server_json.h"
#include "api/codec/yaml.h"
#include "api/release.h"
#include "api/shared_spec.h"
#include "api/status.h"
#include "apiserver/request/phase.h"
#include "apiserver/flow/ticket.h"
#include "apiserver/http/answer.h"
#include "apiserver/http/partial_metadata.h"
#include "apiserver/http/pretty.h"
#include "apiserver/registry/field_managers.h"
#include "base/clock.h"
#include "api/schema/custom_resource.h"
#include "base/bytes.h"

namespace apiserver {

WriteContext RequestContext::write_context() {
    WriteContext out;
    out.user = user;
    out.dry_run = info.param("dryRun") == "All";
    out.manager = info.param("fieldManager");
    if (out.manager.empty()) out.manager = manager_of_agent(exchange->header("user-agent"));
    out.warnings = &warnings;
    out.trail = trail.get();
    out.webhook_time = &webhook_time;
    out.webhook_calls = &webhook_calls;
    out.exchange = exchange.get();
    out.traceparent = traceparent;
    out.is_patch = info.verb == Verb::kPatch;
    out.term = api::LeaseTerm::parse(exchange->header(api::LeaseTerm::kHeader));
    return out;
}

namespace {

void send_audited(RequestContext& context, net::Response response) {
    if (context.trail && context.trail->is_blocking() && !context.ticket->has_timed_out())
        return context.trail->hold(std::move(response));
    context.exchange->respond(std::move(response));
}

void respond(RequestContext& context, int status, std::string_view content_type,
             net::SharedBytes body) {
    if (context.exchange->started()) return;
    net::Response response;
    response.status = status;
    response.headers = headers_of(context, content_type);
    response.body = std::move(body);
    send_audited(context, std::move(response));
}

}  // namespace

void respond_json(RequestContext& context, int status, std::string body,
                  std::string_view content_type) {
    respond(context, status, content_type, net::share(std::move(body)));
}

bool is_pretty(const RequestContext& context) {
    return wants_pretty(context.info.param("pretty"), context.exchange->header("user-agent"));
}

namespace {

// What is an object of the API, in the form that was asked for. Its JSON comes without a line's
// end.
void respond_text(RequestContext& context, int status, std::string json) {
    if (context.accepted.format == Format::kYaml) {
        const auto value = api::parse_server_json(json);
        CHECK(value.has_value(), "an answer is no JSON: {}", value.error().message);
        return respond(context, status, context.accepted.content_type(),
                       net::share(api::to_yaml(*value)));
    }
    if (is_pretty(context)) json = Indenter().add(json);
    respond(context, status, context.accepted.content_type(), net::share(std::move(json) + "\n"));
}

}  // namespace

kinds::TableOptions table_options(const RequestContext& context) {
    kinds::TableOptions out;
    out.version = context.accepted.as_version;
    out.include_object = context.info.param("includeObject");
    out.now = base::system_now();
    return out;
}

void respond_object(RequestContext& context, int status, const api::Message& object,
                    api::TypeMeta type) {
    // The caller holds it.
    respond_object(context, status, api::ObjectPtr(api::ObjectPtr(), &object), std::move(type));
}

void respond_object(RequestContext& context, int status, const api::ObjectPtr& held,
                    api::TypeMeta type) {
    const api::Message& object = *held;
    const flow::PhaseScope phase(flow::Phase::kEncoding);
    if (context.trail) context.trail->answered(object, type);
    const bool of_resource = context.resource != nullptr && type.kind == context.resource->kind;
    if (context.accepted.as == "Table" && of_resource) {
        const std::vector<api::ObjectPtr> one{held};
        const std::string meta =
            "{\"resourceVersion\":\"" + api::meta_of(object).resourceversion() + "\"}";
        return respond_text(
            context, status,
            kinds::table_json(*context.resource, one, meta, table_options(context)));
    }
    if (!context.accepted.as.empty() && of_resource) {
        const std::string& version = context.accepted.as_version;
        if (context.accepted.format != Format::kProtobuf)
            return respond_text(context, status, kinds::partial_metadata_json(object, version));
        return respond(context, status, context.accepted.content_type(),
                       net::share(partial_metadata_envelope(object, version)));
    }
    if (context.accepted.format == Format::kProtobuf)
        return respond(context, status, context.accepted.content_type(),
                       net::share(api::encode_envelope(type, object)));
    respond_text(context, status, api::to_shared_json(held, type));
}

void respond_cached(RequestContext& context, const Cached& object) {
    const flow::PhaseScope phase(flow::Phase::kEncoding);
    if (context.trail)
        context.trail->answered(*object.object(), {context.resource->api_version(),
                                                   std::string(context.resource->kind)});
    if (context.accepted.format == Format::kProtobuf)
        return respond(context, 200, context.accepted.content_type(), object.protobuf());
    respond_text(context, 200, *object.json());
}

namespace {

// Clients repeat by themselves what is answered with a time to wait. A write that the store did not
// answer may have happened: repeated, it could make another object. An error with a Status of its
// own knows that nothing did.
bool may_have_happened(const RequestContext& context, const base::Error& error) {
    return !is_read(context.info.verb) &&
           error.code == base::Code::kUnavailable && api::reason_of(error).empty();
}

}  // namespace

void respond_error(RequestContext& context, const base::Error& error) {
    if (context.exchange->closed()) return;
    context.failure = error.message;
    if (context.exchange->started()) return context.exchange->reset(net::ResetCode::kInternalError);
    api::meta::Status status = api::to_status(error);
    if (may_have_happened(context, error)) status.mutable_details()->clear_retryafterseconds();
    Accepted plain;
    // As upstream, a rejected conversion, such as to a Table, is reported in JSON.
    if (status.code() != 406 || context.accepted.as.empty()) plain.format = context.accepted.format;
    context.accepted = plain;
    net::Response response;
    response.status = status.code();
    response.headers = headers_of(context, plain.content_type());
    if (status.details().retryafterseconds() > 0)
        response.headers.add("retry-after", std::to_string(status.details().retryafterseconds()));
    const api::TypeMeta type{"v1", "Status"};
    if (context.trail) context.trail->answered(status, type);
    response.body =
        net::share(plain.format == Format::kProtobuf ? api::encode_envelope(type, status)
                   : plain.format == Format::kYaml   ? api::to_yaml(api::to_value(status, type))
                                                     : api::to_json(status, type) + "\n");
    send_audited(context, std::move(response));
}

namespace {

base::Status check_kind(const api::TypeMeta& got, const api::TypeMeta& expected) {
    if (got.kind.empty() && got.api_version.empty()) return {};
    if (!got.kind.empty() && got.kind != expected.kind) {
        const std::string& version = got.api_version.empty() ? expected.api_version : got.api_version;
        return api::bad_request(fmt::format(
            "{0} in version \"{1}\" cannot be handled as a {2}: the kind of the object in the body "
            "({0}) does not match the kind of the URL ({2})",
            got.kind, version.substr(version.find('/') + 1), expected.kind));
    }
    if (!got.api_version.empty() && !expected.api_version.empty() &&
        got.api_version != expected.api_version &&
        !(got.api_version == "/v1" && expected.api_version == "v1"))
        return api::bad_request(fmt::format(
            "the API version in the data ({}) does not match the expected API version ({})",
            got.api_version, expected.api_version));
    return {};
}

// For a body that does not even tell its kind.
base::Error unrecognized(const api::TypeMeta& expected, std::string_view why, std::string_view body) {
    constexpr std::size_t kShown = 30;
    const std::string_view front = body.substr(0, kShown);
    const std::string shown = body.empty()            ? "<empty>"
                              : body.starts_with('{') ? std::string(front)
                                                      : base::hex_encode(front);
    return api::bad_request(
        fmt::format("the object provided is unrecognized (must be of type {}): {} ({}{})",
                    expected.kind, why, shown, body.size() > kShown ? " ..." : ""));
}

// Of what a definition describes nothing is known but what the object itself says.
base::Status check_custom_kind(const api::TypeMeta& got, const api::TypeMeta& expected,
                               const api::Message& object, std::string_view body) {
    const char* missing = got.kind.empty()          ? "Kind"
                          : got.api_version.empty() ? "apiVersion"
                                                    : nullptr;
    if (missing != nullptr)
        return unrecognized(expected, fmt::format("Object '{}' is missing in '{}'", missing, body), body);
    if (got.api_version != expected.api_version) return check_kind(got, expected);
    if (got.kind == expected.kind) return {};
    return api::invalid(got, api::meta_of(object).name(),
                        {api::FieldError::invalid("kind", got.kind, "must be " + expected.kind)});
}

base::Status hold_decoded(RequestContext& context, const api::Budget& budget) {
    if (budget.exceeded()) return budget.error();
    context.ticket->hold(budget.used().bytes);
    return {};
}

// As upstream says it: clients look for parts of it.
base::Error not_handled(const api::TypeMeta& type, std::string_view why) {
    const std::size_t slash = type.api_version.find('/') + 1;
    return api::bad_request(fmt::format("{0} in version \"{1}\" cannot be handled as a {0}: {2}",
                                        type.kind, type.api_version.substr(slash), why));
}

}  // namespace

base::Status judge_unknown(RequestContext& context, const api::JsonProblems& problems) {
    const auto mode = context.info.param("fieldValidation");
    if (problems.empty() || mode == "Ignore") return {};
    if (mode == "Strict") return api::bad_request(api::strict_decoding_error(problems));
    // A body may be looked at again when a write is repeated: it is warned of once.
    for (const auto& p : problems)
        if (std::find(context.warnings.begin(), context.warnings.end(), p) ==
            context.warnings.end())
            context.warnings.push_back(p);
    return {};
}

base::Result<DecodedBody> decode_body(RequestContext& context, std::string_view body,
                                      std::string_view message_name, api::TypeMeta expected) {
    TRY(const Format format, body_format(context.exchange->header("content-type")));
    DecodedBody out;
    out.type = expected;
    out.object.reset(api::new_message(message_name));
    CHECK(out.object != nullptr, "{} is no message", message_name);
    const bool custom = message_name == api::kCustomObject;
    if (custom && format == Format::kProtobuf)
        return api::unsupported_media_type({"application/json", "application/yaml"});
    api::Budget budget = context.budget;
    if (format == Format::kProtobuf) {
        auto envelope = api::decode_envelope(body);
        if (!envelope) return api::bad_request(envelope.error().message);
        TRY_VOID(check_kind(envelope->type, expected));
        const bool decoded = api::from_protobuf(envelope->raw, out.object.get(), &budget);
        TRY_VOID(hold_decoded(context, budget));
        if (!decoded)
            return api::bad_request(fmt::format("the body is not a protobuf {}", expected.kind));
        // Go writes zero values, too: the same object must not look different for it.
        if (auto canonical = api::canonicalize(out.object.get()); !canonical)
            return api::bad_request(canonical.error().message);
        if (context.trail) context.trail->received(*out.object, expected);
        return out;
    }
    api::JsonProblems problems = context.body_problems;
    api::TypeMeta type;
    auto decoded = api::from_json(body, out.object.get(), &type, &problems, &budget);
    TRY_VOID(hold_decoded(context, budget));
    if (!decoded) {
        const std::string& why = decoded.error().message;
        if (!why.starts_with("invalid character") && !why.starts_with("unexpected end"))
            return not_handled(expected, why);
        return unrecognized(expected, "couldn't get version/kind; json parse error: " + why, body);
    }
    TRY_VOID(custom ? check_custom_kind(type, expected, *out.object, body)
                    : check_kind(type, expected));
    // Upstream sorts the keys of YAML, and reports a custom resource's duplicates first.
    if (format == Format::kYaml)
        std::sort(problems.begin() + std::ssize(context.body_problems), problems.end());
    if (custom) {
        const auto others = std::exchange(problems, context.body_problems);
        api::find_duplicates(body, &problems);
        for (const auto& one : others)
            if (std::ranges::count(problems, one) == 0) problems.push_back(one);
    }
    if (custom)
        if (auto read = api::read_custom(*context.resource, out.object.get(), &problems); !read)
            return not_handled(expected, read.error().message);
    if (auto judged = judge_unknown(context, problems); !judged)
        return not_handled(expected, judged.error().message);
    if (context.trail) context.trail->received(*out.object, expected);
    return out;
}

base::Result<api::DeleteOptions> decode_delete_options(RequestContext& context,
                                                       std::string_view body) {
    constexpr const char* kPolicy = "propagationPolicy";
    static constexpr const char* kOrphan = "orphanDependents";
    std::vector<api::FieldError> errors;
    api::DeleteOptions out;
    if (!body.empty()) {
        TRY(auto decoded,
            decode_body(context, body, "k8s.io.apimachinery.pkg.apis.meta.v1.DeleteOptions",
                        {"", "DeleteOptions"}));
        const auto& options = static_cast<const api::meta::DeleteOptions&>(*decoded.object);
        if (options.has_graceperiodseconds())
            out.grace_period_seconds = options.graceperiodseconds();
        out.propagation_policy = options.propagationpolicy();
        out.uid = options.preconditions().uid();
        out.resource_version = options.preconditions().resourceversion();
        for (const auto& value : options.dryrun()) {
            if (value != "All") return api::bad_request("dryRun must be All, not " + value);
            context.info.query.emplace_back("dryRun", value);
        }
        // The body replaces the query.
        std::erase_if(context.info.query, [](const auto& one) {
            return one.first == kOrphan || one.first == kUnsafeDelete;
        });
        if (options.ignorestorereaderrorwithclusterbreakingpotential())
            context.info.query.emplace_back(kUnsafeDelete, "true");
        if (options.has_orphandependents())
            context.info.query.emplace_back(kOrphan, options.orphandependents() ? "true" : "false");
    }
    if (const auto text = context.info.param("gracePeriodSeconds"); !text.empty()) {
        char* end = nullptr;
        const std::string number(text);
        const long long seconds = std::strtoll(number.c_str(), &end, 10);
        if (*end != '\0') return api::bad_request("gracePeriodSeconds is not a number: " + number);
        out.grace_period_seconds = seconds;
    }
    const bool has_orphan = net::query_value(context.info.query, kOrphan).has_value();
    if (const auto policy = context.info.param(kPolicy);
        !policy.empty() && (body.empty() || !has_orphan))
        out.propagation_policy = policy;
    if (has_orphan) {
        if (!out.propagation_policy.empty())
            errors.push_back(api::FieldError::invalid(
                kPolicy, out.propagation_policy,
                "orphanDependents and deletionPropagation cannot be both set"));
        out.propagation_policy = context.info.flag(kOrphan) ? "Orphan" : "Background";
    }
    if (!out.propagation_policy.empty() && out.propagation_policy != "Orphan" &&
        out.propagation_policy != "Background" && out.propagation_policy != "Foreground")
        errors.push_back(api::FieldError::not_supported(
            kPolicy, out.propagation_policy, {"Foreground", "Background", "Orphan", "nil"}));
    if (!api::is_enabled("AllowUnsafeMalformedObjectDeletion"))
        std::erase_if(context.info.query,
                      [](const auto& one) { return one.first == kUnsafeDelete; });
    if (context.info.flag(kUnsafeDelete) &&
        (context.info.verb != Verb::kDelete || !out.propagation_policy.empty() ||
         out.grace_period_seconds || !out.uid.empty() || !out.resource_version.empty()))
        errors.push_back(api::FieldError::invalid_raw(
            kUnsafeDelete, "true", "needs a single object, and no other option than dryRun"));
    if (!errors.empty())
        return api::invalid(api::TypeMeta{"meta.k8s.io/v1", "DeleteOptions"}, "", errors);
    return out;
}

}  // namespace apiserver
