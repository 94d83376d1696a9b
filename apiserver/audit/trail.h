#pragma once
// Trail: what the audit log says of one request. It is told what happens, keeps as much as the
// policy asks for, and writes an Event of audit.k8s.io/v1 at each stage. API loop.

#include <boost/json/object.hpp>
#include <memory>
#include <string>
#include <vector>

#include "api/codec/json.h"
#include "api/object.h"
#include "apiserver/auth/user.h"
#include "apiserver/cache/object_cache.h"
#include "apiserver/http/request_info.h"

namespace net {
class Exchange;
}

namespace apiserver::audit {

class Log;
namespace file {
class PolicyRule;
}

class Trail {
  public:
    // Null when the request is not logged. `user` has no name when authentication failed. `log`
    // outlives the exchange's answer.
    static std::shared_ptr<Trail> begin(Log& log, net::Exchange& exchange, const RequestInfo& info,
                                        const User& user);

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

  private:
    Trail(Log& log, const file::PolicyRule& rule) : log_(log), rule_(rule) {}
    bool shows_answer() const;
    std::string shown(const api::Message& object, const api::TypeMeta& type) const;
    void write(std::string_view stage);

    Log& log_;
    const file::PolicyRule& rule_;
    boost::json::object event_;
    // JSON; "": there is none.
    std::string request_;
    std::string answer_;
    bool is_authenticated_ = false;
};

}  // namespace apiserver::audit
