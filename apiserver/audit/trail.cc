#include "apiserver/audit/trail.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string/split.hpp>
#include <boost/algorithm/string/trim.hpp>

#include "api/codec/bounded.h"
#include "api/names.h"
#include "api/util.h"
#include "apiserver/audit/log.h"
#include "base/random.h"
#include "api/kinds/shared.h"
#include "net/server.h"

namespace apiserver::audit {
namespace {

namespace json = boost::json;

// Of a header that the client chose.
constexpr std::size_t kLongestHeader = 1024;

json::value now() {
    return api::to_value(api::to_micro_time(api::wall_now()));
}

// Leaves what is there, and leaves out what is empty.
void fill(json::object* out, std::string_view key, std::string_view value) {
    if (!value.empty()) out->emplace(key, value);
}

// The last one is the connection's; the others are what the client and its proxies say.
json::array source_addresses(net::Exchange& exchange) {
    std::vector<std::string> all;
    boost::split(all, exchange.header("x-forwarded-for").substr(0, kLongestHeader),
                 [](char c) { return c == ','; });
    all.emplace_back(exchange.header("x-real-ip"));
    if (const auto peer = net::Endpoint::parse(exchange.request().remote_address))
        all.push_back(peer->host);
    json::array out;
    for (auto& one : all) {
        boost::trim(one);
        if (kinds::bad_ip(one).empty() && (out.empty() || out.back().get_string() != one))
            out.emplace_back(one);
    }
    return out;
}

json::object object_reference(const RequestInfo& info) {
    json::object out;
    fill(&out, "resource", info.resource);
    fill(&out, "namespace", info.namespace_);
    fill(&out, "name", info.name);
    fill(&out, "apiGroup", info.api_group);
    fill(&out, "apiVersion", info.api_version);
    fill(&out, "subresource", info.subresource);
    return out;
}

std::string id_of(const net::Exchange& exchange) {
    const std::string_view given = exchange.header("audit-id").substr(0, kLongestHeader);
    return given.empty() ? base::random_uuid() : std::string(given);
}

}  // namespace

void send_id_without_trail(net::Exchange& exchange) {
    exchange.on_start([&exchange](int, net::Headers* headers) {
        headers->set("audit-id", id_of(exchange));
    });
}

std::shared_ptr<Trail> Trail::begin(Log& log, net::Exchange& exchange, const RequestInfo& info,
                                    const User& user) {
    const Rule* rule = log.policy().rule_for(user, info);
    if (rule == nullptr) return nullptr;
    std::shared_ptr<Trail> trail(new Trail(log, *rule));
    const std::string id = id_of(exchange);
    trail->event_ = {{"kind", "Event"},
                     {"apiVersion", "audit.k8s.io/v1"},
                     {"level", rule->level()},
                     {"auditID", id},
                     {"requestURI", exchange.target()},
                     {"verb", info.verb_name},
                     {"user", user_info(user)},
                     {"sourceIPs", source_addresses(exchange)},
                     {"requestReceivedTimestamp", now()}};
    fill(&trail->event_, "userAgent", exchange.header("user-agent").substr(0, kLongestHeader));
    if (info.is_resource) trail->event_["objectRef"] = object_reference(info);
    if (log.is_blocking()) trail->delivery_ = std::make_shared<Delivery>();
    trail->is_authenticated_ = !user.name.empty() || !user.groups.empty();
    if (trail->is_authenticated_) trail->write("RequestReceived");
    trail->logs_start_ = is_long_running(info) || !trail->is_authenticated_;
    exchange.on_start([trail, id](int status, net::Headers* headers) {
        headers->set("audit-id", id);
        trail->start_response(status);
    });
    return trail;
}

bool Trail::shows_request() const {
    return rule_.level() != "Metadata";
}
bool Trail::shows_answer() const {
    return rule_.level() == "RequestResponse";
}

void Trail::impersonates(const User& user, const std::string& constraint) {
    event_["impersonatedUser"] = user_info(user);
    if (!constraint.empty())
        event_["authenticationMetadata"].emplace_object()["impersonationConstraint"] = constraint;
}

void Trail::annotate(std::string_view key, std::string_view value) {
    if (!api::bad_qualified_name(key).empty()) return;
    event_.emplace("annotations", json::object()).first->value().get_object().emplace(key, value);
}

std::string Trail::shown(const api::Message& object, const api::TypeMeta& type) const {
    if (!rule_.omitmanagedfields() || !api::has_meta(object.GetDescriptor()))
        return api::to_json(object, type);
    const auto bare = api::clone(object);
    api::mutable_meta(bare.get())->clear_managedfields();
    return api::to_json(*bare, type);
}

void Trail::received(const api::Message& object, const api::TypeMeta& type) {
    if (api::has_meta(object.GetDescriptor())) {
        const auto& m = api::meta_of(object);
        auto* reference = &event_.at("objectRef").get_object();
        fill(reference, "name", m.name());
        fill(reference, "uid", m.uid());
        fill(reference, "resourceVersion", m.resourceversion());
    }
    if (shows_request()) request_ = shown(object, type);
}

void Trail::received_patch(std::string_view json) {
    if (!shows_request()) return;
    if (const auto patch = api::parse_json(json, api::Budget())) request_ = api::json_text(*patch);
}

void Trail::answered(const api::Message& object, const api::TypeMeta& type) {
    if (object.GetDescriptor() == api::meta::Status::descriptor())
        event_["responseStatus"] = api::to_value(object);
    if (shows_answer()) answer_ = shown(object, type);
}

void Trail::answered_list(const std::vector<CachedPtr>& items, const api::ResourceInfo& resource,
                          std::string_view metadata_json) {
    if (!shows_answer()) return;
    answer_ = fmt::format(R"({{"kind":"{}","apiVersion":"{}","metadata":{},"items":[)",
                          resource.list_kind(), resource.api_version(), metadata_json);
    const char* separator = "";
    for (const auto& stored : items)
        if (const auto item = Cached::in_version(stored, resource))
            answer_.append(std::exchange(separator, ",")).append(shown(*item->object(), {}));
    answer_ += "]}";
}

void Trail::end() {
    if (is_authenticated_) write("ResponseComplete");
}

void Trail::start_response(int status) {
    auto& logged = event_["responseStatus"];
    if (logged.is_null()) logged = json::object{{"metadata", json::object()}};
    logged.get_object()["code"] = status;
    if (std::exchange(logs_start_, false)) write("ResponseStarted");
}

// It polls, so that the webhook's thread holds nothing of an API loop, which may stop before it.
base::Awaitable<bool> Trail::delivered(const net::Exchange& exchange) const {
    if (!delivery_) co_return true;
    for (base::Millis waited{0}; delivery_->pending > 0;) {
        if (exchange.closed()) co_return false;
        const auto pause = std::clamp(waited / 4, base::Millis(1), base::Millis(250));
        if (auto slept = co_await base::sleep_for(pause); !slept) co_return false;
        waited += pause;
    }
    co_return !delivery_->has_failed;
}

base::Task<void> Trail::admit(std::shared_ptr<net::Exchange> exchange) {
    const bool is_stored = co_await delivered(*exchange);
    if (!is_stored && log_.is_strict()) co_return Log::rejection();
    if (!is_stored && exchange->closed())
        co_return base::cancelled("the request ended while it waited for the audit webhook");
    co_return base::Status();
}

void Trail::hold(net::Response response) {
    CHECK(is_blocking());
    if (held_) return;
    start_response(response.status);
    held_ = std::move(response);
}

base::Awaitable<void> Trail::finish(std::shared_ptr<net::Exchange> exchange) {
    end();
    if (!held_) co_return;
    co_await delivered(*exchange);
    if (!exchange->closed() && !exchange->started()) exchange->respond(std::move(*held_));
}

void Trail::write(std::string_view stage) {
    if (std::ranges::count(rule_.omitstages(), stage) > 0) return;
    event_["stage"] = stage;
    event_["stageTimestamp"] = now();
    std::string line = api::json_text(event_);
    line.pop_back();
    if (!request_.empty()) line.append(",\"requestObject\":").append(request_);
    if (!answer_.empty()) line.append(",\"responseObject\":").append(answer_);
    log_.add(std::move(line) + "}\n", delivery_);
}

}  // namespace apiserver::audit
