#pragma once
// Trail: what the audit log says of one request. It is told what happens, keeps as much as the
// policy asks for, and writes an Event of audit.k8s.io/v1 at each stage. API loop.

#include <boost/json/value.hpp>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "api/codec/json.h"
#include "api/object.h"
#include "apiserver/request/user.h"
#include "apiserver/cache/object_cache.h"
#include "apiserver/request/request_info.h"
#include "base/coro.h"
#include "net/http.h"

namespace net {
class Exchange;
}

namespace apiserver::audit {

class Log;
struct Delivery;
namespace file {
class PolicyRule;
}

class Trail {
  public:
    // Null when the request is not logged. `user` has no name when authentication failed. `log`
    // outlives the exchange's answer.
    static std::shared_ptr<Trail> begin(Log& log, net::Exchange& exchange, const RequestInfo& info,
                                        const User& user);

    std::string_view id() const { return event_.at("auditID").get_string(); }
    // Whether what the client sent is logged; annotations that show objects depend on it, too.
    bool shows_request() const;

    // `constraint`: the verb of constrained impersonation, or "".
    void impersonates(const User& user, const std::string& constraint);
    // The first value of a key stays. A key that is no qualified name is passed over.
    void annotate(std::string_view key, std::string_view value);
    void received(const api::Message& object, const api::TypeMeta& type);
    void received_patch(std::string_view json);
    void answered(const api::Message& object, const api::TypeMeta& type);
    void answered_list(const std::vector<CachedPtr>& items, const api::ResourceInfo& resource,
                       std::string_view metadata_json);
    // The answer is complete, or nobody waits for it any more.
    void end();

    // Whether the webhook is in a blocking mode. The methods below wait only then, and no longer
    // than the exchange is open.
    bool is_blocking() const { return delivery_ != nullptr; }
    // Waits for the RequestReceived event. In strict mode, fails unless the webhook accepted it.
    base::Task<void> admit(std::shared_ptr<net::Exchange> exchange);
    // Keeps the first response for finish(). Only in a blocking mode.
    void hold(net::Response response);
    // Calls end(), waits for all events, and then sends the response that it holds.
    base::Awaitable<void> finish(std::shared_ptr<net::Exchange> exchange);

  private:
    Trail(Log& log, const file::PolicyRule& rule) : log_(log), rule_(rule) {}
    bool shows_answer() const;
    std::string shown(const api::Message& object, const api::TypeMeta& type) const;
    void write(std::string_view stage);
    void start_response(int status);
    base::Awaitable<bool> delivered(const net::Exchange& exchange) const;

    Log& log_;
    const file::PolicyRule& rule_;
    boost::json::object event_;
    // JSON; "": there is none.
    std::string request_;
    std::string answer_;
    bool is_authenticated_ = false;
    bool logs_start_ = false;
    std::shared_ptr<Delivery> delivery_;
    std::optional<net::Response> held_;
};

// Gives the response to a request that is not logged an Audit-Id header too, as upstream does.
void send_id_without_trail(net::Exchange& exchange);

}  // namespace apiserver::audit
