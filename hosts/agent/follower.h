#pragma once
// SpecFollower: carries out spec/convergence.h on this node's files. Blocking; only the agent's
// thread for changes of config.yaml, except where noted.

#include <atomic>
#include <optional>

#include "hosts/node/master_host.h"
#include "hosts/settings/convergence.h"

namespace tools {

class SpecFollower {
  public:
    // Before the keyring's file can change: a host without kAppliedFile, which is new or upgraded,
    // has taken its config.yaml from that keyring. `config` is the one that the server runs.
    static base::Result<std::unique_ptr<SpecFollower>> open(MasterHost host, std::string config);

    // Takes one step towards `sealed`, the keyring as of a linearizable read. It may restart the
    // server. Returns whether nothing is left to do until that keyring changes.
    bool follow(const std::string& sealed, bool is_locked);
    // Puts `config`, which follows `spec`, on trial for the rollout `by`, and restarts the server.
    base::Status try_config(const std::string& config, const Spec& spec, const std::string& by,
                            base::Millis patience);
    base::Status confirm() const;
    // Returns whether there was a trial. If so, it restarts the server.
    base::Result<bool> revert(const std::string& reason);

    // The config.yaml that the server runs.
    const std::string& running() const { return running_; }
    // Whether it would follow a change of the manifests alone without a restart.
    bool reloads_manifests() const { return committed_.has_value(); }
    const std::vector<Spec>& bases() const { return applied_.bases; }
    // Why this node cannot catch up, or "".
    const std::string& problem() const { return problem_; }

    // Whether the API server may start. Once true, it stays so. Any thread.
    bool may_serve() const { return may_serve_; }
    // All parts of the server have started. Any thread.
    void note_started() { has_started_ = true; }

  private:
    SpecFollower(MasterHost host, std::string config)
        : host_(std::move(host)), started_with_(config), running_(std::move(config)) {}

    base::Result<bool> step(const hosts::Keyring& keyring, bool is_locked);
    base::Status catch_up(const StoredSpec& stored, const Spec& target);
    // Returns false if `spec` needs a restart.
    base::Result<bool> reload_manifests(const Spec& spec);
    void restart();
    base::Status store(const AppliedSpec& applied);

    const MasterHost host_;
    const std::string started_with_;  // the server has the paths of its files
    std::string running_;             // means the same, except for the manifests
    std::optional<Spec> committed_;   // what `running_` follows, once that is known
    const base::SteadyTime opened_ = std::chrono::steady_clock::now();
    NodePaths paths_;
    AppliedSpec applied_;
    std::string problem_;
    std::string cluster_key_;  // as last read, in case its file is lost
    base::SteadyTime next_attempt_;
    std::atomic<bool> may_serve_ = false;
    std::atomic<bool> has_started_ = false;
};

}  // namespace tools
