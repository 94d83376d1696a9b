#include "tools/coxctl/chaos/counters.h"

#include <fmt/format.h>

#include <boost/json.hpp>
#include <charconv>

#include "base/random.h"
#include "hosts/node/host_api.h"

namespace tools::chaos {
namespace {

using linearizable::Kind;
using linearizable::Operation;
using linearizable::Seen;

constexpr std::string_view kConfigMaps = "/api/v1/namespaces/default/configmaps";
constexpr base::Millis kRequestDeadline{3000};

// A value that is no number counts as less than any.
std::int64_t count_in(const Seen& seen) {
    std::int64_t count = -1;
    std::from_chars(seen.value.data(), seen.value.data() + seen.value.size(), count);
    return count;
}

Seen counter_in(const net::Response& response) {
    boost::system::error_code ec;
    const boost::json::value object = boost::json::parse(response.text(), ec);
    return {.found = true,
            .value = string_at(object, "/data/count"),
            .mod_revision =
                std::strtoll(string_at(object, "/metadata/resourceVersion").c_str(), nullptr, 10)};
}

// The request for a get, for a creation (kPut), or for an update of one resourceVersion (kCas).
net::Request request_for(const Operation& operation) {
    net::Request out;
    out.target = fmt::format("{}/{}", kConfigMaps, operation.key);
    if (operation.kind == Kind::kGet) return out;
    boost::json::object metadata{{"name", operation.key}};
    if (operation.kind == Kind::kCas) {
        out.method = "PUT";
        metadata["resourceVersion"] = std::to_string(operation.expected);
    } else {
        out.method = "POST";
        out.target = kConfigMaps;
    }
    out.headers.add("content-type", "application/json");
    out.body = net::share(boost::json::serialize(boost::json::object{
        {"metadata", metadata}, {"data", boost::json::object{{"count", *operation.value}}}}));
    return out;
}

class Counters {
  public:
    Counters(base::Loop& loop, history::ClientOptions options)
        : options_(std::move(options)), acknowledged_(size()) {
        for (const net::Endpoint& endpoint : options_.endpoints)
            clients_.emplace_back(loop,
                                  net::ClientOptions{.endpoint = endpoint, .tls = options_.tls});
    }

    std::size_t size() const { return options_.endpoints.size(); }
    CounterRecording take_recording() { return std::move(recording_); }

    base::Task<Operation> create(std::size_t counter) {
        return perform(counter, {.key = name_of(counter), .kind = Kind::kPut, .value = "0"});
    }

    base::Task<Seen> read(std::size_t client, std::size_t counter) {
        const std::int64_t at_least = acknowledged_[counter];
        Operation get{.key = name_of(counter)};
        CO_TRY(get, co_await perform(client, get));
        if (count_in(*get.seen) < at_least)
            recording_.lost_writes.push_back(
                fmt::format("the count {} had been acknowledged before this read: {}", at_least,
                            to_string(get)));
        co_return *get.seen;
    }

    base::Awaitable<void> run_client(std::size_t client) {
        base::Random random(options_.seed * size() + client);
        while (!options_.is_over()) {
            (void)co_await increment(client);
            (void)co_await read(client, random.below(size()));
            (void)co_await base::sleep_for(base::Millis(random.between(5, 15)));
        }
    }

  private:
    std::string name_of(std::size_t counter) const {
        return fmt::format("{}-{}", options_.prefix.substr(0, options_.prefix.size() - 1), counter);
    }

    std::uint64_t now_us() const {
        return (std::chrono::steady_clock::now() - began_) / std::chrono::microseconds(1);
    }

    base::Task<void> increment(std::size_t counter) {
        CO_TRY(const Seen before, co_await read(counter, counter));
        if (!before.found) co_return base::Status();
        const std::int64_t count = count_in(before) + 1;
        Operation update{.key = name_of(counter),
                         .kind = Kind::kCas,
                         .value = std::to_string(count),
                         .expected = before.mod_revision};
        CO_TRY(update, co_await perform(counter, update));
        if (!update.succeeded) co_return base::Status();
        acknowledged_[counter] = count;
        options_.on_put(counter);
        co_return base::Status();
    }

    // Sends and records it. Fails if its outcome is unknown.
    base::Task<Operation> perform(std::size_t client, Operation operation) {
        const bool is_read = operation.kind == Kind::kGet;
        operation.process = client;
        operation.invoked_us = now_us();
        const auto response =
            co_await clients_[client].send(request_for(operation), kRequestDeadline);
        const int status = response ? response->status : 0;
        if (status / 100 == 2 && is_read) {
            operation.seen = counter_in(*response);
        } else if (status / 100 == 2) {
            operation.succeeded = true;
            operation.revision = counter_in(*response).mod_revision;
        } else if (status == 404 && is_read) {
            operation.seen = Seen();
        } else if (status != 409 || operation.kind != Kind::kCas) {
            if (!is_read && (response || net::maybe_processed(response.error())))
                recording_.operations.push_back(operation);
            const base::Error error =
                response ? base::unavailable(std::string(response->text())) : response.error();
            co_return error.with_context("the API server " +
                                         options_.endpoints[client].to_string());
        }
        operation.returned_us = now_us();
        recording_.operations.push_back(operation);
        co_return operation;
    }

    history::ClientOptions options_;
    std::deque<net::HttpClient> clients_;
    std::vector<std::int64_t> acknowledged_;  // each counter's last acknowledged count
    CounterRecording recording_;
    base::SteadyTime began_ = std::chrono::steady_clock::now();
};

}  // namespace

base::Task<CounterRecording> record_counters(base::Loop* loop, history::ClientOptions options) {
    Counters counters(*loop, std::move(options));
    for (std::size_t i = 0; i < counters.size(); ++i)
        CO_TRY_VOID(co_await counters.create(i));
    base::TaskGroup clients(*loop);
    for (std::size_t i = 0; i < counters.size(); ++i)
        clients.spawn("API client", counters.run_client(i));
    while (clients.size() > 0)
        (void)co_await base::sleep_for(base::Millis(20));
    for (std::size_t client = 0; client < counters.size(); ++client)
        for (std::size_t counter = 0; counter < counters.size(); ++counter)
            CO_TRY_VOID(co_await counters.read(client, counter));
    co_return counters.take_recording();
}

}  // namespace tools::chaos
