#pragma once
// KeyQueues: a queue for each key, shared by all API workers of a process. Writers of one object
// take turns here, so that they do not repeat each other's transactions. The queue only saves work:
// each write is still conditional, because other processes write too. Any thread.

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/coro.h"
#include "base/guarded.h"

namespace apiserver {

// See shared_update.cc.
struct SharedChange;

class KeyQueues : public std::enable_shared_from_this<KeyQueues> {
  public:
    class Turn;
    // A value in the datastore.
    struct Stored {
        std::int64_t revision;
        std::string value;
    };

    // Returns when the caller has the turn for `key`, without suspending if nobody else has it.
    // Tenants alternate, so that one cannot keep a controller waiting behind all its requests. If
    // another caller has taken over `change`, which may be null, the turn is empty. The object must
    // be owned by a shared_ptr, and `tenant` must outlive the task.
    base::Awaitable<Turn> enter(std::string key, std::string_view tenant = {},
                                SharedChange* change = nullptr);

  private:
    struct Waiter {
        std::string_view tenant;
        SharedChange* change;
        base::UniqueFunction<void(Turn)> resume;
    };
    struct Queue {
        std::list<Waiter> waiters;                  // in the order of arrival
        std::set<std::string, std::less<>> served;  // the tenants that had a turn in this round
        std::shared_ptr<const Stored> latest;
    };

    // It has an entry exactly while a Turn for the key exists.
    base::Guarded<std::unordered_map<std::string, Queue>> queues_;
};

// The right to write a key. Destroying it resumes the next waiter, on that waiter's own loop.
class KeyQueues::Turn {
  public:
    Turn() = default;
    Turn(Turn&&) noexcept = default;
    // Ends this turn first.
    Turn& operator=(Turn&& other) noexcept;
    ~Turn() { end(); }

    // False if it is empty. The other methods require that it is not.
    explicit operator bool() const { return owner_ != nullptr; }
    // The last value that an earlier turn passed on, which the caches may still lack. May be null.
    std::shared_ptr<const Stored> latest() const;
    // Tells the waiters what this turn has stored.
    void pass_on(std::int64_t revision, const std::string& value);
    // Takes over the changes of the first `limit` waiters that have one. These stay suspended, and
    // their changes valid, until this turn ends.
    std::vector<SharedChange*> take_changes(std::size_t limit);

  private:
    friend class KeyQueues;
    Turn(std::shared_ptr<KeyQueues> owner, std::string key)
        : owner_(std::move(owner)), key_(std::move(key)) {}
    void end();

    std::shared_ptr<KeyQueues> owner_;
    std::string key_;
    std::list<Waiter> taken_;  // by take_changes()
};

}  // namespace apiserver
