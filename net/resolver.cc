#include "net/resolver.h"

#include <netdb.h>

#include <array>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <deque>
#include <map>
#include <mutex>
#include <optional>
#include <thread>

#include "base/thread.h"

namespace net {
namespace {

Resolver::Addresses system_lookup(const std::string& host) {
    const addrinfo hints{.ai_socktype = SOCK_STREAM};
    addrinfo* list = nullptr;
    const int error = ::getaddrinfo(host.c_str(), nullptr, &hints, &list);
    if (error == EAI_NONAME || error == EAI_NODATA) return base::not_found("no such host");
    if (error != 0) return base::unavailable(::gai_strerror(error));
    std::vector<std::string> out;
    std::array<char, NI_MAXHOST> text{};
    for (const addrinfo* one = list; one != nullptr; one = one->ai_next)
        if (::getnameinfo(one->ai_addr, one->ai_addrlen, text.data(), text.size(), nullptr, 0,
                          NI_NUMERICHOST) == 0)
            out.emplace_back(text.data());
    ::freeaddrinfo(list);
    if (out.empty()) return base::not_found("no such host");
    return out;
}

// Ties a resolver to the life of an io_context.
struct ResolverService final : boost::asio::execution_context::service {
    static inline boost::asio::execution_context::id id;
    explicit ResolverService(boost::asio::execution_context& owner) : service(owner) {}
    void shutdown() override { resolver.reset(); }
    std::optional<Resolver> resolver;
};

}  // namespace

class Resolver::Impl : public std::enable_shared_from_this<Impl> {
  public:
    using Done = base::UniqueFunction<void(Addresses)>;

    Impl(base::Loop& loop, Lookup lookup)
        : loop_(loop), lookup_(std::move(lookup)), context_(&loop.context()) {}

    void close() {
        {
            const std::scoped_lock lock(mutex_);
            context_ = nullptr;
        }
        names_.clear();
    }

    void resolve(const std::string& host, Done done) {
        if (!names_.contains(host) && !make_room())
            return respond(std::move(done), base::unavailable("too many pending name lookups"));
        Name& name = names_[host];
        if (name.is_late) return respond(std::move(done), name.last);
        name.waiters.push_back(std::move(done));
        if (name.waiters.size() > 1) return;
        if (!name.last.empty())
            name.timer.emplace(loop_).after(kStaleAfter, [this, &name] {
                name.is_late = true;
                respond_to_all(&name, name.last);
            });
        queue_.push_back(host);
        start_lookups();
    }

  private:
    // Its lookup is queued or running exactly if it has waiters or is late.
    struct Name {
        std::vector<std::string> last;
        std::vector<Done> waiters;
        std::optional<base::Timer> timer;
        bool is_late = false;
    };

    bool make_room() {
        if (queue_.size() + threads_ >= kMaxNames) return false;
        if (names_.size() >= kMaxNames)
            std::erase_if(names_, [](const auto& entry) {
                return entry.second.waiters.empty() && !entry.second.is_late;
            });
        return true;
    }

    void respond(Done done, Addresses found) {
        boost::asio::post(*context_, std::bind_front(std::move(done), std::move(found)));
    }

    void respond_to_all(Name* name, const Addresses& found) {
        for (Done& done : std::exchange(name->waiters, {}))
            respond(std::move(done), found);
    }

    void start_lookups() {
        for (; !queue_.empty() && threads_ < kMaxThreads; queue_.pop_front()) {
            ++threads_;
            try {
                std::thread([self = shared_from_this(), host = queue_.front()] {
                    base::init_thread("dns");
                    self->post_result(host, self->lookup_(host));
                }).detach();
            } catch (const std::system_error& error) {
                post_result(queue_.front(), base::unavailable(error.what()));
            }
        }
    }

    // Any thread.
    void post_result(const std::string& host, Addresses found) {
        const std::scoped_lock lock(mutex_);
        if (context_ == nullptr) return;
        boost::asio::post(
            *context_, std::bind_front(&Impl::finish, shared_from_this(), host, std::move(found)));
    }

    void finish(const std::string& host, const Addresses& found) {
        if (context_ == nullptr) return;
        Name& name = names_.at(host);
        name.timer.reset();
        name.is_late = false;
        if (found)
            name.last = *found;
        else if (found.error().code == base::Code::kNotFound)
            name.last.clear();
        respond_to_all(&name, name.last.empty() ? found : Addresses(name.last));
        if (name.last.empty()) names_.erase(host);
        --threads_;
        start_lookups();
    }

    base::Loop& loop_;
    const Lookup lookup_;
    std::mutex mutex_;                  // for changing context_, and for using it off the loop
    boost::asio::io_context* context_;  // null after close()
    std::map<std::string, Name> names_;
    std::deque<std::string> queue_;
    std::size_t threads_ = 0;
};

Resolver& Resolver::of(base::Loop& loop) {
    auto& resolver = boost::asio::use_service<ResolverService>(loop.context()).resolver;
    return resolver ? *resolver : resolver.emplace(loop, system_lookup);
}

Resolver::Resolver(base::Loop& loop, Lookup lookup)
    : impl_(std::make_shared<Impl>(loop, std::move(lookup))) {}

Resolver::~Resolver() {
    impl_->close();
}

void Resolver::resolve(const std::string& host, base::UniqueFunction<void(Addresses)> done) {
    impl_->resolve(host, std::move(done));
}

}  // namespace net
