// The planner, the engine and the nodes' rule, on a model of hosts with faults before each effect.
// COXSWAIN_SEEDS sets the number of sequences.

#include <gtest/gtest.h>

#include <algorithm>

#include <random>

#include "hosts/engine/operation.h"
#include "hosts/operations/plan.h"
#include "hosts/settings/hazards.h"

namespace tools {
namespace {

Spec resolved(const Spec& spec) {
    return resolve_spec(spec, {});
}

struct ModelDisk {
    std::string config = "# Mine.\nedited: by hand\n" + spec_text(resolved({}));
    std::optional<std::string> previous;  // during a trial
    AppliedSpec applied{{resolved({})}};

    Spec settings() const { return *parse_spec(config, ""); }
    NodeConfig files() const { return {config, previous.value_or(config), "", "", applied.bases}; }
    void revert() { config = std::exchange(previous, std::nullopt).value_or(config); }
};

struct ModelHost {
    ModelDisk disk, saved;
    bool is_up = true;
};

class ModelCluster final : public Operation {
  public:
    explicit ModelCluster(unsigned seed) : random_(seed) {
        for (unsigned i = 0; i < 3 + seed % 3; ++i)
            hosts_[std::to_string(i)];
    }

    void random_command() {
        RolloutRecord wanted{.id = std::to_string(random_()), .command = "apply"};
        for (const char* key : {"a", "b", "edited"})
            if (one_in(2)) wanted.to[key] = {std::to_string(random_() % 3)};
        if (one_in(4)) wanted.to = stored_.spec;
        if (one_in(3) && !stored_.rollout.id.empty()) wanted = stored_.rollout;
        if (command(wanted)) {
            EXPECT_EQ(stored_.spec, wanted.to);
        }
        pass_time();
    }

    // As `coxctl doctor` prescribes.
    void cure_and_check() {
        has_faults_ = false;
        for (auto& [name, host] : hosts_)
            host.is_up = true;
        pass_time();  // coxctl start waits until the node has caught up
        if (!stored_.rollout.id.empty()) {
            EXPECT_TRUE(command(stored_.rollout));
        }
        pass_time();
        EXPECT_EQ(stored_.rollout.id, "");
        for (const auto& [name, host] : hosts_) {
            EXPECT_EQ(host.disk.settings(), expected(stored_.spec)) << name;
            EXPECT_TRUE(host.disk.config.starts_with("# Mine.") && !host.disk.previous);
        }
    }

  private:
    bool one_in(unsigned n) { return random_() % n == 0; }
    bool fault(unsigned n) { return has_faults_ && one_in(n); }
    static Spec expected(Spec spec) {
        spec["edited"] = {"by hand"};
        return resolved(spec);
    }
    bool has_quorum() const {
        return 2 * std::ranges::count_if(hosts_, [](auto& h) { return h.second.is_up; }) >
               std::ssize(hosts_);
    }

    bool command(const RolloutRecord& wanted) {
        is_killed_ = false;
        PlanInput in{.stored = stored_, .wanted = wanted};
        std::vector<MemberState> members;
        for (const auto& [name, host] : hosts_) {
            const bool is_on_trial = host.disk.previous.has_value();
            members.push_back({.name = name, .is_up = host.is_up, .is_on_trial = is_on_trial});
            if (host.is_up) in.nodes[name] = {{.trial = {is_on_trial}}, host.disk.files()};
        }
        plan_ = *plan_rollout(in);
        return bool(run_operation(*this, members));
    }

    void lose_power(ModelHost& host) {
        host.is_up = false;
        host.disk.revert();
        if (one_in(3)) host.disk = host.saved;
    }

    void try_config(ModelHost& host, const std::string& config, const Spec& spec,
                    const std::string& by) {
        host.disk.applied.extend(host.disk.settings(), config, resolved(spec), by);
        if (fault(20)) return lose_power(host);
        if (!host.disk.previous) host.disk.previous = host.disk.config;
        host.disk.config = config;
    }

    void follow(ModelHost& host) {
        ModelDisk& disk = host.disk;
        const Spec committed = resolved(stored_.spec);
        const FollowStep step = next_follow_step(
            {disk.config, disk.applied, disk.previous.has_value(), committed, stored_.rollout.id});
        if (step == FollowStep::kCatchUp) {
            try_config(host, *converged(disk.config, disk.applied.bases, committed), stored_.spec,
                       AppliedSpec::kItself);
            if (host.is_up) follow(host);
            return;
        }
        if (step == FollowStep::kSettle) disk = {disk.config, std::nullopt, {{committed}}};
        // It serves.
        EXPECT_GT(std::ranges::count(allowed_, disk.settings()), 0) << disk.config;
    }

    void pass_time() {
        for (auto& [name, host] : hosts_) {
            if (fault(10)) host.saved = host.disk;
            if (fault(40)) lose_power(host);
            if (fault(6)) host.is_up = true;
            if (host.is_up && has_quorum() && !fault(2)) follow(host);
        }
    }

    base::Status renew_lock() override {
        pass_time();
        is_killed_ = is_killed_ || fault(20);
        return !is_killed_ && has_quorum() ? base::Status() : base::unavailable("stopped");
    }
    bool changes(const std::string& name) const override {
        return plan_.nodes.at(name).needs_restart;
    }
    bool rolls_back(const base::Error& /*cause*/) override { return !is_killed_; }

    base::Status begin() override {
        TRY_VOID(renew_lock());
        stored_.rollout = plan_.record;
        allowed_.push_back(expected(plan_.record.to));
        return {};
    }

    base::Status replace(ModelHost& host, const std::string& config, const Spec& spec) {
        try_config(host, config, spec, plan_.record.id);
        TRY_VOID(renew_lock());
        if (!host.is_up || !host.disk.previous || fault(10)) return base::unavailable("unhealthy");
        host.disk.previous.reset();
        return {};
    }

    base::Status apply(const std::string& name, const std::string& /*position*/) override {
        ModelHost& host = hosts_.at(name);
        const NodePlan& one = plan_.nodes.at(name);
        if (!host.is_up || host.disk.config != one.before) return base::unavailable("changed");
        return replace(host, one.after, plan_.record.to);
    }

    base::Status undo(const std::string& name) override {
        ModelHost& host = hosts_.at(name);
        if (!host.is_up) return {};
        host.disk.revert();
        const std::string back = *rolled_back(plan_.nodes.at(name), host.disk.files());
        return back == host.disk.config ? base::Status() : replace(host, back, plan_.from);
    }

    base::Status finish(bool commits) override {
        TRY_VOID(stored_.finish(plan_.record, plan_.from, commits));
        allowed_ = {expected(stored_.spec)};
        return {};
    }

    std::mt19937 random_;
    std::map<std::string, ModelHost> hosts_;
    StoredSpec stored_;
    RolloutPlan plan_;
    std::vector<Spec> allowed_{expected({})};  // the committed one, and those of the rollout
    bool has_faults_ = true;
    bool is_killed_ = false;
};

TEST(Rollout, HostsConvergeAfterAnyCommandsAndFaults) {
    const char* seeds = std::getenv("COXSWAIN_SEEDS");
    const auto count = std::strtoul(seeds != nullptr ? seeds : "60", nullptr, 10);
    for (unsigned seed = 0; seed < count && !HasFailure(); ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        ModelCluster cluster(seed);
        for (int i = 0; i < 6; ++i)
            cluster.random_command();
        cluster.cure_and_check();
    }
}

TEST(Rollout, AnEditThatEqualsTheNewValueSurvivesARollback) {
    AppliedSpec applied{{Spec()}};
    applied.extend({{"a", {"1"}}}, "", {{"a", {"1"}}, {"b", {"1"}}}, "id");
    EXPECT_EQ(*converged("a: 1\nb: 1\n", applied.bases, {}), "a: 1\n");
}

TEST(Rollout, OnlyRemovalsFromStagedAndFixedSettingsAreHazards) {
    const auto hazards = [](const char* from, const char* to) {
        return setting_hazards(*parse_spec(from, ""), *parse_spec(to, ""), 1000).size();
    };
    EXPECT_EQ(hazards("", "vip: 10.0.0.1"), 0U);
    EXPECT_EQ(hazards("vip: 10.0.0.1", ""), 1U);
    EXPECT_EQ(hazards("cluster-cidr: 10.244.2.0/23", "cluster-cidr: 10.244.0.0/22"), 0U);
    EXPECT_EQ(hazards("cluster-cidr: 10.244.0.0/22", "cluster-cidr: 10.244.0.0/23"), 1U);
    EXPECT_EQ(hazards("cluster-cidr: 10.244.0.0/23", "cluster-cidr: 10.245.0.0/16"), 1U);
    EXPECT_EQ(hazards("", "service-account-issuer: b"), 1U);
    EXPECT_EQ(hazards("", "api-audiences: b"), 1U);
    EXPECT_EQ(hazards("", "authorization-mode: RBAC"), 1U);
    EXPECT_EQ(hazards("", "authorization-mode: Node,RBAC,Webhook"), 0U);
    EXPECT_EQ(hazards("oidc-issuer-url: a", "oidc-issuer-url: b"), 1U);
    EXPECT_EQ(hazards("", "oidc-issuer-url: a\noidc-username-claim: email"), 0U);
    EXPECT_EQ(hazards("oidc-issuer-url: a", "oidc-issuer-url: a\noidc-username-claim: email"), 1U);
    EXPECT_EQ(hazards("token-auth-file: a", ""), 1U);
    EXPECT_EQ(hazards("service-account-issuer: a", "service-account-issuer: [b, a]"), 0U);
    EXPECT_EQ(hazards("", "service-cluster-ip-range: 10.96.0.0/12,fd00::/112"), 0U);
    EXPECT_EQ(hazards("", "service-cluster-ip-range: fd00::/112,10.96.0.0/12"), 1U);
    EXPECT_EQ(hazards("", "quota-backend-bytes: 999"), 1U);
    EXPECT_EQ(hazards("", "quota-backend-bytes: 0"), 0U);
}

TEST(Rollout, ADiffShowsTheLinesOfPoliciesOnly) {
    for (const std::string key : {"audit-policy-file", "token-auth-file"}) {
        RolloutPlan plan{.from = {{key, {"$FILES/f"}}, {"$FILES/f", {"same\nold\n"}}}};
        (plan.record.to = plan.from)["$FILES/f"] = {"same\nnew\n"};
        EXPECT_TRUE(
            plan_text(plan, false)
                ->ends_with(key == "audit-policy-file"
                                ? ")\n    - line 2: old\n    + line 2: new\n"
                                : ")\n    - line 2: CLASSIFIED\n    + line 2: CLASSIFIED\n"));
    }
}

TEST(Rollout, AStopIsAHazardOnlyIfAFaultMakesItEndTheQuorum) {
    const MemberState down{.name = "c", .is_up = false};
    EXPECT_EQ(stop_hazard({{"a"}, {"b"}}, "a"), "");
    EXPECT_NE(stop_hazard({{"a"}, {"b"}, down}, "a"), "");
    EXPECT_EQ(stop_hazard({{"a"}, {"b"}, down}, "c"), "");
    EXPECT_EQ(stop_hazard({{"a"}, {"b"}, down, {"d"}, {"e"}}, "a"), "");
    EXPECT_NE(stop_hazard({{"a"}, {"b"}, {.name = "c", .unreachable = {"b"}}}, "a"), "");
}

// On one node, which has these overrides.
std::vector<std::string> hazards_of(const Spec& to, std::int64_t base_version, Spec overrides = {},
                                    const Spec* base = nullptr) {
    PlanInput in{.base_version = base_version};
    in.stored.spec = {{"snapshot-keep", {"48"}}, {"$FILES/unused", {"x"}}};
    if (base_version != 0) in.base_digest = spec_digest(base != nullptr ? *base : in.stored.spec);
    in.wanted.source = "a";
    in.wanted.to = to;
    const Spec own = resolved(in.stored.spec);
    in.nodes["a"].files = {spec_text(own), spec_text(own), "", "", {own}, std::move(overrides)};
    return plan_rollout(in).value().hazards;
}

TEST(RolloutPlan, OnlyAFileThatHadASettingRemovesIt) {
    const Spec short_file{{"event-ttl", {"6h"}}};
    EXPECT_TRUE(
        hazards_of(short_file, 0).at(0).starts_with("The file would remove snapshot-keep."));
    EXPECT_TRUE(hazards_of(short_file, 1).empty());
    EXPECT_EQ(hazards_of(short_file, 1, {}, &short_file).size(), 1U) << "from another cluster";
    EXPECT_TRUE(hazards_of({{"snapshot-keep", {"3"}}}, 0).empty());
}

TEST(RolloutPlan, ANewValueMustReachANode) {
    const Spec to{{"snapshot-keep", {"3"}}};
    EXPECT_EQ(hazards_of(to, 1, {{"snapshot-keep", {"9"}}}).size(), 1U);
    EXPECT_TRUE(hazards_of(to, 1, to).empty());
}

}  // namespace
}  // namespace tools
