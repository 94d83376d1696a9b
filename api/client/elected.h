#pragma once
// Elected: what exists only while this process leads. A term is made when the lease is won, stopped
// and destroyed when it is lost or given back; losing it ends the term, never the process. Loop
// only.

#include <functional>
#include <memory>
#include <string>

#include "api/client/leader_election.h"

namespace api {

// `Term` has start() and `Awaitable<void> stop()`.
template <class Term>
class Elected {
  public:
    // `Options` has identity, lease, renew_deadline, retry, is_gone and election_client. That one,
    // unless null, renews the Lease, so that a broken connection of `client` cannot end the term.
    template <class Options>
    Elected(base::Loop& loop, std::shared_ptr<Client> client, std::string lease,
            const Options& options, std::function<std::unique_ptr<Term>()> make)
        : make_(std::move(make)),
          client_(std::move(client)),
          elector_(
              loop, options.election_client ? options.election_client : client_,
              election(std::move(lease), options), [this] { begin(); },
              [this] { return end(this); }) {}

    void start() { elector_.start(); }
    // Ends the term and gives the lease back. Await it before destruction.
    base::Awaitable<void> stop() {
        // Freeing the caches of a large cluster takes seconds, so the Lease is released first.
        keeps_term_ = true;
        co_await elector_.stop();
        keeps_term_ = false;
        term_.reset();
    }
    bool leading() const { return elector_.leading(); }
    LeaseTerm term() const { return elector_.term(); }
    std::string holder() const { return elector_.holder(); }

  private:
    template <class Options>
    static LeaderElectionOptions election(std::string lease, const Options& o) {
        LeaderElectionOptions out;
        out.name = std::move(lease);
        out.identity = o.identity;
        out.lease = o.lease;
        out.renew_deadline = o.renew_deadline;
        out.retry = o.retry;
        out.is_gone = o.is_gone;
        return out;
    }
    void begin() {
        client_->write_in(term());
        term_ = make_();
        term_->start();
    }
    static base::Awaitable<void> end(Elected* self) {
        if (self->term_ == nullptr) co_return;
        co_await self->term_->stop();
        if (!self->keeps_term_) self->term_.reset();
    }

    std::function<std::unique_ptr<Term>()> make_;
    std::shared_ptr<Client> client_;
    std::unique_ptr<Term> term_;
    bool keeps_term_ = false;
    LeaderElector elector_;
};

}  // namespace api
