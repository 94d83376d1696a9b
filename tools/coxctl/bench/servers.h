#pragma once
// Servers: the subjects that the flags of `coxctl bench` select, and the temporary cluster if they
// select none. Blocking; main thread.

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hosts/local/temporary_cluster.h"
#include "net/tls_files.h"
#include "tools/coxctl/bench/subject.h"

namespace tools::bench {

// Those beside the flags that all commands for a datastore have.
struct ServerFlags {
    std::string kubeconfig;
    int nodes = 100;
    std::vector<std::string> versus;
    net::TlsFiles versus_tls;
    std::string versus_user;
};

class Servers {
  public:
    // All workloads need the same kind of server as `first`. Both references must outlive this.
    Servers(const ServerFlags& flags, const Workload& first, base::Millis timeout)
        : flags_(flags), first_(first), timeout_(timeout) {}

    // InvalidArgument for flags that do not fit the workload. Adds what qualifies all figures.
    base::Status connect(std::vector<std::string>* notes);

    // The first subject, and that of --versus.
    const std::vector<std::unique_ptr<Subject>>& subjects() const { return subjects_; }
    // Without the temporary cluster, which is removed as a whole.
    std::span<const std::unique_ptr<Subject>> lasting() const {
        return std::span(subjects_).subspan(temporary_ ? 1 : 0);
    }

  private:
    base::Status check_flags() const;
    base::Result<std::unique_ptr<Subject>> connect_local(const Cluster& cluster,
                                                         const std::string& name) const;
    base::Result<std::unique_ptr<Subject>> connect_through(const std::string& file) const;
    base::Result<std::unique_ptr<Subject>> connect_versus() const;
    base::Result<std::unique_ptr<Subject>> connect_first() const;
    base::Status start_temporary(std::vector<std::string>* notes);

    const ServerFlags& flags_;
    const Workload& first_;
    const base::Millis timeout_;
    std::vector<std::unique_ptr<Subject>> subjects_;
    std::optional<TemporaryCluster> temporary_;
};

}  // namespace tools::bench
