#pragma once
// StoreSession: the blocking client of a datastore. Its calls share one connection, which has a
// loop and a thread of its own. The next endpoint is tried when one fails, or is a learner's that
// does not serve the call. It signs in again when its token is stale. Used and destroyed on the
// thread that made it.

#include <future>
#include <string>

#include "base/loop.h"
#include "kvstore/admin/store_call.h"

namespace tools {

class StoreSession {
  public:
    explicit StoreSession(Target target);
    ~StoreSession();
    StoreSession(const StoreSession&) = delete;
    StoreSession& operator=(const StoreSession&) = delete;

    // A call under way: several may be.
    using Answer = std::future<base::Result<std::string>>;
    Answer begin(const char* path, std::string message);
    template <class Request>
    Answer begin(const Request& request) {
        return begin(Rpc<Request>::kPath, request.SerializeAsString());
    }
    // Waits for the response to a `Request`.
    template <class Request>
    base::Result<ResponseTo<Request>> read(Answer answer) const {
        return target_.decode<Request>(answer.get());
    }
    template <class Request>
    base::Result<ResponseTo<Request>> call(const Request& request) {
        return read<Request>(begin(request));
    }

  private:
    struct Call;

    // On the loop.
    void send(std::shared_ptr<Call> call);
    void sign_in_and_send(std::shared_ptr<Call> call);

    Target target_;
    base::Loop loop_;
    std::unique_ptr<net::GrpcChannel> channel_;  // made, used and destroyed on the loop
};

}  // namespace tools
