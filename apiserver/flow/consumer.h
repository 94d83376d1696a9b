#pragma once
// How the work of clients shares an API loop. Each request, watch and connection is a Consumer: an
// account that is charged the CPU time that it uses, and that waits for its turn in a FairQueue
// when the loop is busy. API loop.

#include <boost/intrusive/list.hpp>
#include <functional>
#include <memory>

#include "apiserver/flow/fair_queue.h"
#include "apiserver/flow/shedding.h"
#include "apiserver/flow/usage.h"
#include "base/account.h"
#include "base/loop.h"

namespace apiserver::flow {

// Runs the queue in rounds of base::kTurnLength, between which the loop polls its sockets. So
// however much is queued, a client that has used little waits for about one round at each step.
class Turns : public std::enable_shared_from_this<Turns> {
  public:
    explicit Turns(base::Loop& loop) : loop_(loop) {}

    FairQueue& queue() { return queue_; }
    // True if nothing is queued, and the round has time left.
    bool may_run();
    void push(FairQueue::Node& node, std::uint64_t order, FairQueue::Work work);
    // Later calls return higher numbers.
    std::uint64_t next_order() { return ++order_; }

    // Called before each round, unless empty.
    std::function<void(base::SteadyTime)> on_round;

  private:
    void begin_round(base::SteadyTime now);
    void run_round();

    base::Loop& loop_;
    FairQueue queue_;
    std::uint64_t order_ = 0;
    std::optional<base::SteadyTime> round_began_;  // while run_round() is posted or running
};

// Whom a consumer is charged to.
struct Payer {
    std::shared_ptr<Turns> turns;
    FairQueue::NodePtr node;  // a leaf
    UsagePtr usage;
    std::shared_ptr<const std::string> user;
};

// Owned by shared_ptr. Pending handlers may keep it beyond the life of the API server.
class Consumer : public base::Account,
                 public std::enable_shared_from_this<Consumer>,
                 public boost::intrusive::list_base_hook<
                     boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
  public:
    explicit Consumer(Payer payer) : payer_(std::move(payer)) {}

    void charge(std::chrono::nanoseconds cpu_time) override;
    bool may_run() override { return payer_.turns->may_run(); }
    void enqueue(base::UniqueFunction<void()> work) override;

    const Payer& payer() const { return payer_; }
    // An estimate, without the user.
    virtual Holding holding() const = 0;
    // Ends it to free its memory. Never called from within a handler of a connection or a watch.
    virtual void shed() = 0;

  protected:
    void enqueue_at(std::uint64_t order, base::UniqueFunction<void()> work);

    Payer payer_;
};

// A consumer leaves its list when it is destroyed.
using Consumers = boost::intrusive::list<Consumer, boost::intrusive::constant_time_size<false>>;

}  // namespace apiserver::flow
