// connect_datastore(): the endpoints, the keys and the space of the loads on a datastore.

#include <fmt/format.h>

#include <set>

#include "hosts/coordination/requests.h"
#include "hosts/node/host_store.h"
#include "hosts/system/aliases.h"
#include "kvstore/mvcc/schema.h"
#include "tools/coxctl/bench/progress_line.h"
#include "tools/coxctl/bench/store_operations.h"
#include "tools/coxctl/bench/subject.h"

namespace tools::bench {
namespace {

bool is_transient(const base::Error& error) {
    return error.code == base::Code::kUnavailable || error.code == base::Code::kDeadlineExceeded;
}

base::Result<Membership> members_at(const Target& target, const net::Endpoint& endpoint) {
    return known_members(
        target.only(endpoint).within(std::min(target.timeout, base::Millis(2000))));
}

// A member that is listed again, perhaps under another name, gets more requests, but is the same
// process.
Target each_member_once(const Target& target) {
    Target out = target;
    std::set<std::uint64_t> seen;
    std::erase_if(out.endpoints, [&](const net::Endpoint& endpoint) {
        const auto list = members_at(target, endpoint);
        return list && !seen.insert(list->responder).second;
    });
    return out;
}

class Datastore final : public Subject {
  public:
    Datastore(Target target, Description description)
        : target_(std::move(target)), description_(std::move(description)) {
        keys_.prefix = description_.prefix;
    }

    Description description() const override { return description_; }

    base::Result<Measurement> measure(const Workload& workload, const Pace& pace,
                                      const std::string& title) override {
        TRY(const Target live, responding());
        if (workload.needs_keys()) TRY_VOID(provide_keys(live, workload, pace));
        // A datastore that reaches its quota rejects all writes, until an operator has made room.
        keys_.bytes_left = std::min(space_of(live).left / 4, std::int64_t{256} << 20);
        return run(live, workload, pace, title, metrics_pages(each_member_once(live)));
    }

    base::Status clean_up() override {
        ProgressLine progress("Removing the keys from " + description_.name);
        progress.update(keys_.next_number);
        const std::string cure = "remove them with coxctl del --prefix " + keys_.prefix;
        const base::Status removed = remove_keys();
        if (!removed && (has_succeeded_ || is_transient(removed.error())))
            return removed.error().with_context(description_.name + " may still have keys; " +
                                                cure);
        if (keys_.has_unanswered_request)
            say("{} may still apply puts that had no response. If it does, {}", description_.name,
                cure);
        return {};
    }

  private:
    struct Space {
        std::int64_t left = 0;
        bool is_known = false;
    };

    static Space space_of(const Target& target) {
        constexpr std::int64_t kDefaultQuotaBytes = std::int64_t{2}
                                                    << 30;  // etcd reports it since 3.6
        // With authentication, only root may get the status.
        const auto status = target.call(pb::StatusRequest()).value_or(pb::StatusResponse());
        const std::int64_t quota =
            status.dbsizequota() > 0 ? status.dbsizequota() : kDefaultQuotaBytes;
        return {quota > status.dbsize() ? quota - status.dbsize() : kDefaultQuotaBytes,
                status.dbsizequota() > 0};
    }

    // With a new token, because the last one may have expired.
    base::Result<Target> responding() const {
        Target live = target_;
        std::erase_if(live.endpoints, [&](const net::Endpoint& endpoint) {
            const auto list = members_at(target_, endpoint);
            return !list && is_transient(list.error());
        });
        if (live.endpoints.empty()) live = target_;
        if (!live.user.empty()) TRY_VOID(live.sign_in());
        return live;
    }

    Measurement run(const Target& live, const Workload& workload, const Pace& pace,
                    const std::string& title, const std::vector<MetricsPage>& processes) {
        keys_.last_put_revision = 0;
        const auto make = [&](Thread& thread) {
            return make_store_session(thread, live, workload, keys_);
        };
        Measurement out = drive_visibly(title + " on " + description_.name, pace, make, processes);
        has_succeeded_ = has_succeeded_ || out.count + out.warmup_count > 0;
        value_sizes_.insert(workload.value_bytes);
        return out;
    }

    // The rows of one workload share their keys.
    base::Status provide_keys(const Target& live, const Workload& workload, const Pace& pace) {
        if (workload.keys == 0 && keys_.next_number > 0 && !keys_.has_gaps &&
            value_sizes_ == std::set{workload.value_bytes}) {
            keys_.first = 0;
            keys_.count = keys_.next_number;
            keys_.revisions.clear();
            keys_for_.clear();
            return {};
        }
        if (std::exchange(keys_for_, workload.name) == workload.name) return {};
        const std::int64_t bytes = workload.value_bytes + Keys::kOverheadBytes;
        constexpr std::int64_t kKeysToGet = 10'000;
        const std::int64_t count =
            workload.keys > 0 ? workload.keys : std::min(kKeysToGet, ((16 << 20) / bytes) + 1);
        if (const Space space = space_of(live); space.is_known && count * bytes > space.left / 2)
            return base::invalid_argument(
                fmt::format("{} keys need {} MiB, which is over half of the space that {} has "
                            "left; lower --keys or --value-bytes",
                            count, (count * bytes >> 20) + 1, description_.name));
        keys_.first = keys_.next_number;
        keys_.count = count;
        keys_.revisions = decltype(keys_.revisions)(workload.mix.has(Operation::kCas) ? count : 0);
        // etcd takes 128 operations and 1.5 MiB in a transaction.
        const Workload fill{.name = "fill",
                            .mix = Mix({{Operation::kInsert, 1}}),
                            .value_bytes = workload.value_bytes,
                            .batch = int(std::clamp<std::int64_t>((256 << 10) / bytes, 1, 100)),
                            .operations = count};
        const Pace at_once{.clients = 16,
                           .operations = (count + fill.batch - 1) / fill.batch,
                           .timeout = pace.timeout,
                           .threads = pace.threads};
        return run(live, fill, at_once, "Putting the keys for " + workload.name, {}).ending;
    }

    base::Status remove_keys() {
        // etcd serves no other write during a deletion, and takes seconds for 100,000 keys.
        constexpr std::int64_t kKeysPerSlice = 5000;
        if (value_sizes_.empty()) return {};
        TRY(const Target live, responding());
        const std::int64_t slices = (keys_.next_number / kKeysPerSlice) + 1;
        const auto bound = [&](std::int64_t slice) {
            return slice == slices ? kvstore::schema::prefix_end(keys_.prefix)
                                   : fmt::format("{}{:08x}", keys_.prefix, (slice << 32) / slices);
        };
        for (std::int64_t slice = 0; slice < slices; ++slice) {
            const auto erase = [&] {
                return live.call(hosts::deletion_of(bound(slice), bound(slice + 1)));
            };
            TRY_VOID(retry_for(live.timeout, erase, is_transient));
        }
        return {};
    }

    const Target target_;
    const Description description_;
    Keys keys_;
    std::string keys_for_;       // the workload whose set `keys_` has
    std::set<int> value_sizes_;  // of all loads so far
    bool has_succeeded_ = false;
};

}  // namespace

base::Result<std::unique_ptr<Subject>> connect_datastore(const Target& target, std::string name) {
    std::optional<Membership> first;
    std::optional<net::Endpoint> asked;
    std::vector<base::Error> silent;
    std::set<std::uint64_t> responders;
    for (const net::Endpoint& endpoint : target.endpoints) {
        const auto list = known_members(target.only(endpoint));
        if (list) responders.insert(list->responder);
        if (!list) {
            silent.push_back(list.error().with_context(endpoint.to_string()));
            if (!is_transient(list.error())) return silent.back();
        } else if (!first || !asked) {
            first = *list;
            asked = endpoint;
        } else if (list->cluster_id != first->cluster_id) {
            return base::invalid_argument(
                fmt::format("{0} and {1} belong to different clusters; to compare them, use "
                            "--endpoints {0} --versus {1}",
                            asked->to_string(), endpoint.to_string()));
        }
    }
    if (!first || !asked) return silent.at(0);
    for (const base::Error& error : silent)
        say("An endpoint gets no requests until it responds: {}", error.message);
    const auto status = target.only(*asked).call(pb::StatusRequest());
    Description description{
        .name = name.empty() ? target.endpoints[0].to_string() : std::move(name),
        .members = first->nodes.size(),
        .reached_members = responders.size(),
        .has_tls = target.tls.has_value(),
        .version = status ? status->version() : "",
        .prefix = fmt::format("coxctl-bench/{:08x}/", std::uint32_t(base::entropy64()))};
    return std::unique_ptr<Subject>(std::make_unique<Datastore>(target, std::move(description)));
}

}  // namespace tools::bench
