#include "api/client/diagnostics/delegated_auth.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string/predicate.hpp>

#include "api/proto/authentication_v1.pb.h"
#include "api/proto/authorization_v1.pb.h"
#include "api/status.h"
#include "base/sha256.h"

namespace api {
namespace {

constexpr std::chrono::seconds kDecisionLifetime{10};
// Reviews use the component's own share of the API server, and anyone can cause them.
constexpr int kMaxReviews = 8;

bool has_certificate(const DelegatedAuth::Request& request) {
    return request.peer != nullptr && request.peer->verified && !request.peer->common_name.empty();
}

base::Error review_failed(const base::Error& error) {
    return service_unavailable("cannot check the request's credentials: " + error.message);
}

// A user without a name: the credentials are invalid.
base::Task<authentication::UserInfo> identify(std::shared_ptr<Client> client,
                                              DelegatedAuth::Request request) {
    constexpr std::string_view kBearer = "bearer ";
    authentication::UserInfo user;
    if (has_certificate(request)) {
        user.set_username(request.peer->common_name);
        if (request.peer->uids.size() == 1) user.set_uid(request.peer->uids[0]);
        for (const auto& group : request.peer->organizations)
            user.add_groups(group);
        user.add_groups("system:authenticated");
    } else if (boost::istarts_with(request.authorization, kBearer)) {
        auto asked = std::make_shared<authentication::TokenReview>();
        asked->mutable_spec()->set_token(request.authorization.substr(kBearer.size()));
        const auto review = co_await client->create<authentication::TokenReview>(std::move(asked));
        if (!review) co_return review_failed(review.error());
        if ((*review)->status().authenticated()) user = (*review)->status().user();
    } else if (request.peer == nullptr) {
        user.set_username("system:anonymous");
        user.add_groups("system:unauthenticated");
    }
    co_return user;
}

}  // namespace

base::Task<DelegatedAuth::Decision> DelegatedAuth::review(Request request) {
    Decision decision;
    CO_TRY(const auto user, co_await identify(client_, request));
    if (user.username().empty()) {
        decision.status = unauthorized();
        co_return decision;
    }
    if (std::ranges::count(user.groups(), "system:masters") > 0) co_return decision;
    auto asked = std::make_shared<authorization::SubjectAccessReview>();
    auto* spec = asked->mutable_spec();
    spec->set_user(user.username());
    spec->set_uid(user.uid());
    *spec->mutable_groups() = user.groups();
    for (const auto& [key, values] : user.extra())
        *(*spec->mutable_extra())[key].mutable_items() = values.items();
    spec->mutable_nonresourceattributes()->set_verb("get");
    spec->mutable_nonresourceattributes()->set_path(request.path);
    const auto access =
        co_await client_->create<authorization::SubjectAccessReview>(std::move(asked));
    if (!access) co_return review_failed(access.error());
    if (!(*access)->status().allowed())
        decision.status = forbidden(
            "", "",
            fmt::format(R"(User "{}" cannot get path "{}")", user.username(), request.path));
    co_return decision;
}

base::Task<void> DelegatedAuth::check(Request request) {
    // An administrator needs no review, and gets through while the API server is down.
    if (has_certificate(request) &&
        std::ranges::count(request.peer->organizations, "system:masters") > 0)
        co_return base::Status();
    const std::string key = base::sha256(fmt::format(
        "{} {}\n{}\n{}", has_certificate(request),
        request.peer ? request.peer->fingerprint_sha256 : "", request.authorization, request.path));
    if (const auto* known = decisions_.find(key)) co_return *known;
    // An error repeats the path, in its message and in its Status.
    const std::size_t bytes = 2 * request.path.size() + 512;
    if (reviews_ >= kMaxReviews)
        co_return too_many_requests("Too many requests, please try again later.", 1);
    ++reviews_;
    const auto decision = co_await review(std::move(request));
    --reviews_;
    if (!decision) co_return decision.error();
    decisions_.put(key, decision->status, bytes, kDecisionLifetime);
    co_return decision->status;
}

}  // namespace api
