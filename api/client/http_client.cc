#include "api/client/http_client.h"

#include <fmt/format.h>
#include <google/protobuf/io/coded_stream.h>

#include <charconv>

#include "api/codec/bounded.h"
#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/codec/reader.h"
#include "api/codec/server_json.h"
#include "api/names.h"
#include "api/proto/custom.pb.h"
#include "api/shared_spec.h"
#include "api/status.h"
#include "base/activity.h"
#include "base/clock.h"
#include "api/client/client_metrics.h"
#include "api/client/query.h"

namespace api {

namespace {

constexpr const char* kProtobuf = "application/vnd.kubernetes.protobuf";
constexpr const char* kJson = "application/json";

TypeMeta type_of(const ResourceInfo& r) {
    return {r.api_version(), std::string(r.kind)};
}

// Names come from users' objects. One that is no path segment names nothing, and must not reach the
// server, which would take it for another path.
base::Result<std::string> collection_of(const ResourceInfo& r, const std::string& ns) {
    std::string out = (r.group.empty() ? "/api/" : "/apis/") + r.api_version();
    if (r.namespaced && !ns.empty()) {
        if (!bad_path_segment(ns).empty()) return not_found("namespaces", ns);
        out += "/namespaces/" + net::percent_encode(ns);
    }
    return out + "/" + std::string(r.plural);
}

base::Result<std::string> path_of(const ResourceInfo& r, const std::string& ns,
                                  const std::string& name, const std::string& sub = {}) {
    if (name.empty() || !bad_path_segment(name).empty()) return not_found(r.qualified(), name);
    TRY(const std::string collection, collection_of(r, ns));
    return collection + "/" + net::percent_encode(name) + (sub.empty() ? "" : "/") + sub;
}

// What an answer that is no success says of itself.
base::Error error_of(int status, std::string_view body) {
    meta::Status s;
    auto envelope = decode_envelope(body);
    if (envelope && envelope->type.kind == "Status" &&
        s.ParseFromArray(envelope->raw.data(), static_cast<int>(envelope->raw.size())))
        return from_status(std::move(s));
    if (from_json(body, &s, Budget()) && !(s.status().empty() && s.reason().empty()))
        return from_status(std::move(s));
    // Other servers and proxies have words of their own.
    if (status == 404) return no_such_path();
    if (status == 503)
        return service_unavailable("the server is currently unable to handle the request");
    s.Clear();
    s.set_status("Failure");
    s.set_code(status);
    s.set_message(fmt::format("the API server returned HTTP {}: {}", status, body.substr(0, 200)));
    return from_status(std::move(s));
}

constexpr std::string_view kScale = "k8s.io.api.autoscaling.v1.Scale";

// Custom resources have no protobuf form, and their scales are not taken in it.
bool has_protobuf(std::string_view message_name) {
    return message_name != kCustomObject && message_name != kScale;
}
const char* form_of(const ResourceInfo& r) {
    return has_protobuf(r.message_name) ? kProtobuf : kJson;
}

// An aggregated API server's response is limited. One of stored objects is not, because the API
// server has accepted those.
constexpr std::size_t kMaxForeignBytes = std::size_t{32} << 20, kMaxForeignElements = 1'000'000;

// Also true for any scale.
bool is_of_other_server(const ResourceInfo& r) {
    return !has_protobuf(r.message_name) && r.custom == nullptr;
}

base::Status check_elements(const ResourceInfo& r, std::string_view json) {
    if (!is_of_other_server(r) || json.size() < 2 * kMaxForeignElements) return {};
    Budget budget({.elements = kMaxForeignElements, .bytes = 8 * kMaxForeignBytes});
    codec::Reader reader(json, 2 * kMaxJsonDepth, &budget);
    if (reader.skip()) return {};
    return base::unavailable("the response for " + r.qualified() + ": " + reader.error());
}

// A scale is a kind of its own, whatever it is of.
const ResourceInfo& shown_at(const ResourceInfo& r, const std::string& subresource) {
    static const ResourceInfo kInfo = [] {
        ResourceInfo out;
        out.group = "autoscaling";
        out.version = "v1";
        out.kind = "Scale";
        out.message_name = kScale;
        return out;
    }();
    return subresource == "scale" ? kInfo : r;
}

std::string encode(const ResourceInfo& r, const Message& object) {
    return has_protobuf(r.message_name) ? encode_envelope(type_of(r), object)
                                        : to_json(object, type_of(r));
}

base::Status read_into(Message* out, std::string_view body, std::string_view message_name,
                       const FieldFilter* filter) {
    if (!has_protobuf(message_name)) return from_server_json(body, out);
    TRY(Envelope envelope, decode_envelope(body));
    // What the filter cannot read is decoded whole, or rejected below.
    const auto filtered = filter == nullptr ? base::Result<std::string>(std::string())
                                            : filter->filter_list(envelope.raw);
    if (filter != nullptr && filtered) envelope.raw = *filtered;
    google::protobuf::io::CodedInputStream in(
        reinterpret_cast<const std::uint8_t*>(envelope.raw.data()),
        static_cast<int>(envelope.raw.size()));
    // A stored object may use all of the default limit, and a list adds a level.
    in.SetRecursionLimit(2 * in.GetDefaultRecursionLimit());
    if (!out->ParseFromCodedStream(&in) || !in.ConsumedEntireMessage())
        return base::internal_error("cannot decode the API server's response as " +
                                    std::string(message_name));
    return {};
}

base::Result<std::unique_ptr<Message>> read_object(std::string_view body,
                                                   std::string_view message_name,
                                                   const FieldFilter* filter = nullptr) {
    std::unique_ptr<Message> out(new_message(message_name));
    CHECK(out != nullptr, "{} is no message", message_name);
    TRY_VOID(read_into(out.get(), body, message_name, filter));
    return out;
}

base::Result<ObjectPtr> read_one(std::string_view message_name, std::string_view body,
                                 const FieldFilter* filter) {
    if (!has_protobuf(message_name)) {
        TRY(ObjectPtr custom, read_object(body, message_name));
        return custom;
    }
    TRY(const Envelope envelope, decode_envelope(body));
    const std::unique_ptr<Message> empty(new_message(message_name));
    ObjectPtr out = filter != nullptr ? filter->decode(*empty, envelope.raw)
                                      : decode_shared(*empty, envelope.raw);
    if (out) return out;
    return base::internal_error("cannot decode the API server's response as " +
                                std::string(message_name));
}

// Moves the items out of `list`.
List read_list(Message* list) {
    // Every list is ListMeta and items.
    const auto* d = list->GetDescriptor();
    const auto* reflection = list->GetReflection();
    const auto& meta =
        static_cast<const meta::ListMeta&>(reflection->GetMessage(*list, d->FindFieldByNumber(1)));
    List out;
    out.resource_version = meta.resourceversion();
    out.continue_token = meta.continue_();
    const auto* items = d->FindFieldByNumber(2);
    out.items.resize(static_cast<std::size_t>(reflection->FieldSize(*list, items)));
    for (auto it = out.items.rbegin(); it != out.items.rend(); ++it)
        it->reset(reflection->ReleaseLast(list, items));
    return out;
}

// Takes the next event off the front of `buffer`; nullopt when it is not whole yet.
struct RawEvent {
    std::string type;
    std::string object;
};
base::Result<std::optional<RawEvent>> take_event(const ResourceInfo& r, std::string_view* buffer) {
    std::optional<RawEvent> out;
    if (r.has_own_message()) {
        std::string_view rest = *buffer;
        ProtobufWatchEvent frame;
        TRY(const bool whole, take_watch_frame(&rest, &frame));
        if (!whole) return out;
        out = RawEvent{std::string(frame.type), std::string(frame.envelope)};
        *buffer = rest;
        return out;
    }
    const auto end = buffer->find('\n');
    if (is_of_other_server(r) && std::min(end, buffer->size()) > kMaxForeignBytes)
        return base::unavailable(fmt::format("a watch event exceeds {} bytes", kMaxForeignBytes));
    if (end == std::string::npos) return out;
    meta::WatchEvent event;
    TRY_VOID(from_server_json(buffer->substr(0, end), &event));
    TRY_VOID(check_elements(r, event.object().raw()));
    buffer->remove_prefix(end + 1);
    out = RawEvent{event.type(), event.object().raw()};
    return out;
}

class HttpWatch final : public WatchStream {
  public:
    HttpWatch(const ResourceInfo& resource, std::shared_ptr<net::ResponseStream> stream,
              std::shared_ptr<const FieldFilter> filter)
        : resource_(resource), stream_(std::move(stream)), filter_(std::move(filter)) {}
    ~HttpWatch() override { stream_->cancel(); }

    base::Task<std::optional<WatchEvent>> next() override {
        auto stream = stream_;
        for (;;) {
            CO_TRY(auto event, take_event(resource_, &unread_));
            if (event) {
                CO_TRY(auto read_event, read(*event));
                co_return std::optional<WatchEvent>(std::move(read_event));
            }
            CO_TRY(auto more, co_await stream->read_some());
            if (!more) co_return std::optional<WatchEvent>();
            buffer_.erase(0, buffer_.size() - unread_.size());
            buffer_ += *more;
            unread_ = buffer_;
        }
    }
    void cancel() override { stream_->cancel(); }

  private:
    base::Result<WatchEvent> read(const RawEvent& event) const {
        if (event.type == "ERROR") return error_of(500, event.object);
        WatchEvent out;
        TRY(ObjectPtr object, read_one(resource_.message_name, event.object, filter_.get()));
        out.filtered = filter_ != nullptr && resource_.has_own_message();
        if (event.type == "ADDED") {
            out.type = EventType::kAdded;
        } else if (event.type == "MODIFIED") {
            out.type = EventType::kModified;
        } else if (event.type == "DELETED") {
            out.type = EventType::kDeleted;
        } else {
            out.type = EventType::kBookmark;
            out.initial_events_end = annotation(*object, "k8s.io/initial-events-end") == "true";
        }
        out.object = std::move(object);
        return out;
    }

    const ResourceInfo& resource_;
    std::shared_ptr<net::ResponseStream> stream_;
    std::shared_ptr<const FieldFilter> filter_;
    std::string buffer_;
    std::string_view unread_;  // the end of buffer_
};

// How long to wait before repeating a request that flow control has rejected; otherwise 0. A 429
// with a Status, such as that of an eviction, is for the caller.
base::Millis retry_delay(const net::Response& response) {
    if (response.status != 429 || !response.headers.get("content-type").starts_with("text/plain"))
        return base::Millis(0);
    const std::string_view text = response.headers.get("retry-after");
    std::uint16_t seconds = 0;
    std::from_chars(text.data(), text.data() + text.size(), seconds);
    return std::chrono::seconds(seconds);
}

class DirectTransport final : public HttpTransport {
  public:
    DirectTransport(base::Loop& loop, net::ClientOptions options, Credentials credentials)
        : metrics_(options.endpoint.to_string()),
          client_(loop, std::move(options)),
          credentials_(std::move(credentials)) {}

    base::Task<net::Response> send(net::Request request, base::Millis deadline) override {
        const base::ActivityPause pause;
        CO_TRY_VOID(co_await prepare(&request));
        for (;;) {
            const auto began = base::steady_now();
            auto response = co_await client_.send(request, deadline);
            const auto latency = base::steady_now() - began;
            metrics_.observe(request.method, response ? response->status : 0, latency);
            if (!response) co_return response;
            note_status(response->status);
            const base::Millis delay = retry_delay(*response);
            deadline -= std::chrono::ceil<base::Millis>(latency) + delay;
            if (delay == base::Millis(0) || deadline <= base::Millis(0)) co_return response;
            CO_TRY_VOID(co_await base::sleep_for(delay));
        }
    }
    base::Task<std::shared_ptr<net::ResponseStream>> open(net::Request request,
                                                          base::Millis deadline) override {
        CO_TRY_VOID(co_await prepare(&request));
        const auto began = base::steady_now();
        auto stream = co_await client_.open(std::move(request), deadline);
        metrics_.observe("GET", stream ? (*stream)->status() : 0,
                         base::steady_now() - began);
        if (stream) note_status((*stream)->status());
        co_return stream;
    }
    void close() override { client_.close(); }

  private:
    base::Task<void> prepare(net::Request* request) {
        // Above 64 KiB of headers, a server may close the connection, which other requests share.
        constexpr std::size_t kMaxTarget = 56 << 10;
        if (request->target.size() > kMaxTarget)
            co_return bad_request(fmt::format("the URL {:.100}... is longer than {} bytes",
                                              request->target, kMaxTarget));
        if (request->method == "PATCH")
            add_query(&request->target, "fieldManager", credentials_.field_manager);
        for (const auto& [name, value] : credentials_.headers)
            request->headers.add(name, value);
        if (credentials_.tokens == nullptr) co_return base::Status();
        CO_TRY(const std::string token, co_await credentials_.tokens->token());
        request->headers.set("authorization", "Bearer " + token);
        co_return base::Status();
    }
    void note_status(int status) const {
        if (status == 401 && credentials_.tokens != nullptr) credentials_.tokens->reset();
    }

    ClientMetrics metrics_;
    net::HttpClient client_;
    Credentials credentials_;
};

class HttpClient final : public Client {
  public:
    // `limited` is for the requests that may reach an aggregated API server.
    HttpClient(std::shared_ptr<HttpTransport> transport, std::shared_ptr<HttpTransport> limited,
               base::Millis timeout)
        : transport_(std::move(transport)), limited_(std::move(limited)), timeout_(timeout) {}

    void give_up() override {
        transport_->close();
        limited_->close();
    }

    base::Task<ObjectPtr> get(const ResourceInfo& r, std::string ns, std::string name) override {
        return object(r, "GET", path_of(r, ns, name), {}, "");
    }

    base::Task<ObjectPtr> get_scale(const ResourceInfo& r, std::string ns,
                                    std::string name) override {
        return object(shown_at(r, "scale"), "GET", path_of(r, ns, name, "scale"), {}, "");
    }

    base::Task<List> list(const ResourceInfo& r, std::string ns, ListOptions o) override {
        CO_TRY(std::string target, collection_of(r, ns));
        add_query(&target, "labelSelector", o.label_selector);
        add_query(&target, "fieldSelector", o.field_selector);
        add_query(&target, "continue", o.continue_token);
        add_query(&target, "resourceVersion", o.resource_version);
        add_query(&target, "resourceVersionMatch", o.resource_version_match);
        if (o.limit > 0) add_query(&target, "limit", std::to_string(o.limit));
        CO_TRY(std::string body, co_await call(r, "GET", std::move(target), {}, ""));
        if (!r.has_own_message()) {
            coxswain::api::CustomObjectList list;
            CO_TRY_VOID(from_server_json(body, &list));
            co_return read_list(&list);
        }
        CO_TRY(auto message,
               read_object(body, message_name_of(r.api_version(), std::string(r.kind) + "List"),
                           o.filter.get()));
        List out = read_list(message.get());
        out.filtered = o.filter != nullptr;
        co_return out;
    }

    base::Task<std::shared_ptr<WatchStream>> watch(const ResourceInfo& r, std::string ns,
                                                   WatchOptions o) override {
        net::Request request;
        CO_TRY(request.target, collection_of(r, ns));
        request.target += "?watch=true&allowWatchBookmarks=true";
        add_query(&request.target, "labelSelector", o.label_selector);
        add_query(&request.target, "fieldSelector", o.field_selector);
        add_query(&request.target, "resourceVersion", o.resource_version);
        request.headers.set("accept", form_of(r));
        CO_TRY(auto stream, co_await transport_->open(std::move(request), timeout_));
        if (stream->status() != 200) {
            std::string body;
            while (body.size() < 1 << 20) {
                auto more = co_await stream->read_some();
                if (!more || !*more) break;
                body += **more;
            }
            co_return error_of(stream->status(), body);
        }
        co_return std::shared_ptr<WatchStream>(
            std::make_shared<HttpWatch>(r, std::move(stream), std::move(o.filter)));
    }

    base::Task<ObjectPtr> create(const ResourceInfo& r, ObjectPtr o) override {
        return object(r, "POST", collection_of(r, meta_of(*o).namespace_()), encode(r, *o),
                      form_of(r));
    }

    base::Task<ObjectPtr> create_for_metadata(const ResourceInfo& r, ObjectPtr o) override {
        if (!r.has_own_message()) co_return co_await create(r, std::move(o));
        CO_TRY(std::string target, collection_of(r, meta_of(*o).namespace_()));
        std::string body = encode(r, *o);
        CO_TRY(const std::string response,
               co_await call(r, "POST", std::move(target), std::move(body), kProtobuf));
        // Every object starts with its metadata. The other fields stay undecoded.
        CO_TRY(ObjectPtr made,
               read_object(response, meta::PartialObjectMetadata::descriptor()->full_name()));
        co_return made;
    }

    base::Task<ObjectPtr> create_sub(const ResourceInfo& r, std::string ns, std::string name,
                                     std::string sub, ObjectPtr o) override {
        const auto* s = r.subresource(sub);
        CHECK(s != nullptr, "{} has no subresource {}", r.plural, sub);
        const TypeMeta type{
            s->group_version.empty() ? r.api_version() : std::string(s->group_version),
            std::string(s->kind)};
        std::string body = encode_envelope(type, *o);
        CO_TRY(const std::string response,
               co_await call(r, "POST", path_of(r, ns, name, sub), std::move(body), kProtobuf));
        // The other subresources return a Status.
        if (sub != "token") co_return o;
        CO_TRY(auto issued, read_object(response, o->GetDescriptor()->full_name()));
        co_return ObjectPtr(std::move(issued));
    }

    base::Task<ObjectPtr> update(const ResourceInfo& r, ObjectPtr o, std::string sub) override {
        CO_TRY_VOID(check_complete(*o));
        const auto& m = meta_of(*o);
        const auto& shown = shown_at(r, sub);
        auto put = object(shown, "PUT", path_of(r, m.namespace_(), m.name(), sub),
                          encode(shown, *o), form_of(shown));
        co_return co_await std::move(put);
    }

    base::Task<ObjectPtr> patch(const ResourceInfo& r, std::string ns, std::string name,
                                PatchType type, std::string body, std::string sub) override {
        const char* content_type = type == PatchType::kJson ? "application/json-patch+json"
                                   : type == PatchType::kMerge
                                       ? "application/merge-patch+json"
                                       : "application/strategic-merge-patch+json";
        return object(shown_at(r, sub), "PATCH", path_of(r, ns, name, sub), std::move(body),
                      content_type);
    }

    base::Task<ObjectPtr> apply(const ResourceInfo& r, ForcedApply what) override {
        auto path = path_of(r, what.namespace_name, what.name, what.subresource);
        if (path) *path += "?force=true&fieldManager=" + net::percent_encode(what.manager);
        return object(shown_at(r, what.subresource), "PATCH", std::move(path), std::move(what.body),
                      "application/apply-patch+yaml");
    }

    base::Task<void> remove(const ResourceInfo& r, std::string ns, std::string name,
                            DeleteOptions o) override {
        std::string body = options_body(r, o);
        CO_TRY_VOID(co_await call(r, "DELETE", path_of(r, ns, name), std::move(body), form_of(r)));
        co_return base::Status();
    }

    base::Task<void> remove_all(const ResourceInfo& r, std::string ns, ListOptions which,
                                DeleteOptions o) override {
        CO_TRY(std::string target, collection_of(r, ns));
        add_query(&target, "labelSelector", which.label_selector);
        add_query(&target, "fieldSelector", which.field_selector);
        std::string body = options_body(r, o);
        CO_TRY_VOID(co_await call(r, "DELETE", std::move(target), std::move(body), form_of(r)));
        co_return base::Status();
    }

    base::Task<boost::json::value> get_json(std::string path) override {
        net::Request request;
        request.target = std::move(path);
        request.headers.set("accept", kJson);
        CO_TRY(auto response, co_await limited_->send(std::move(request), timeout_));
        if (response.status < 200 || response.status > 299)
            co_return error_of(response.status, response.text());
        co_return parse_json(response.text(), response_budget());
    }

    void write_in(std::optional<LeaseTerm> term) override {
        term_ = term ? term->to_string() : std::string();
    }

  private:
    static std::string options_body(const ResourceInfo& r, const DeleteOptions& o) {
        meta::DeleteOptions out;
        if (o.grace_period_seconds) out.set_graceperiodseconds(*o.grace_period_seconds);
        if (!o.propagation_policy.empty()) out.set_propagationpolicy(o.propagation_policy);
        if (!o.uid.empty()) out.mutable_preconditions()->set_uid(o.uid);
        if (!o.resource_version.empty())
            out.mutable_preconditions()->set_resourceversion(o.resource_version);
        if (!r.has_own_message()) return to_json(out, {"v1", "DeleteOptions"});
        return encode_envelope({"meta.k8s.io/v1", "DeleteOptions"}, out);
    }

    base::Task<std::string> call(const ResourceInfo& r, std::string method,
                                 base::Result<std::string> target, std::string body,
                                 std::string content_type) {
        net::Request request;
        request.method = std::move(method);
        CO_TRY(request.target, std::move(target));
        request.headers.set("accept", form_of(r));
        if (!term_.empty() && request.method != "GET")
            request.headers.set(LeaseTerm::kHeader, term_);
        if (!body.empty()) {
            request.headers.set("content-type", content_type);
            request.body = net::share(std::move(body));
        }
        HttpTransport& transport = is_of_other_server(r) ? *limited_ : *transport_;
        CO_TRY(auto response, co_await transport.send(std::move(request), timeout_));
        if (response.status < 200 || response.status > 299)
            co_return error_of(response.status, response.text());
        CO_TRY_VOID(check_elements(r, response.text()));
        co_return std::string(response.text());
    }

    base::Task<ObjectPtr> object(const ResourceInfo& r, std::string method,
                                 base::Result<std::string> target, std::string body,
                                 std::string content_type) {
        const std::string_view name = r.message_name;
        CO_TRY(std::string answer, co_await call(r, std::move(method), std::move(target),
                                                 std::move(body), std::move(content_type)));
        co_return read_one(name, answer, nullptr);
    }

    std::shared_ptr<HttpTransport> transport_;
    std::shared_ptr<HttpTransport> limited_;
    base::Millis timeout_;
    std::string term_;
};

}  // namespace

std::string path_part(std::string_view name) {
    return net::percent_encode(name);
}

void add_query(std::string* path, const char* key, std::string_view value) {
    if (value.empty()) return;
    *path += (path->find('?') == std::string::npos ? '?' : '&') + std::string(key) + "=" +
             net::percent_encode(value);
}

std::shared_ptr<Client> make_http_client(base::Loop& loop, net::ClientOptions options,
                                         base::Millis timeout, Credentials credentials) {
    // Each informer has a watch open: with HTTP/1.1 that would be a connection each.
    options.protocol = net::Protocol::kHttp2;
    auto transport = std::make_shared<DirectTransport>(loop, options, credentials);
    options.max_response_bytes = std::min(options.max_response_bytes, kMaxForeignBytes);
    return std::make_shared<HttpClient>(
        std::move(transport),
        std::make_shared<DirectTransport>(loop, std::move(options), std::move(credentials)),
        timeout);
}

std::shared_ptr<Client> make_http_client(std::shared_ptr<HttpTransport> transport,
                                         base::Millis timeout) {
    return std::make_shared<HttpClient>(transport, transport, timeout);
}

}  // namespace api
