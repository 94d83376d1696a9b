#pragma once
// HostFiles: what a master's host has of its cluster, in one directory. Blocking: not on a loop
// that serves.
//
//   cluster.key       opens the keyring, also the one in a snapshot; to be kept elsewhere, too
//   keyring           as in the store (keyring.h)
//   ca.crt            who is believed as a master
//   users-ca.crt      who else is believed as a user of the API
//   master.pem        this master's private key and certificate, with their chain
//   kubelet-client.pem  the API server's key and certificate for requests to kubelets
//   sa.key            signs the tokens of service accounts
//   admin.kubeconfig  an administrator's, for kubectl
//   revoked           the client certificates that the API rejects
//   node.key          receives a new cluster.key (key_handover.h)
//
// A cluster that came from kubeadm also has apiserver.pem, front-proxy-ca.crt,
// front-proxy-client.pem and sa.pub.

#include <functional>
#include <string>
#include <vector>

#include "hosts/keys/keyring.h"

namespace hosts {

// The user that the API server is to kubelets, as with kubeadm. Kubelets trust only the cluster CA,
// so that CA signs the certificate, and the store's ports reject it by this name.
inline constexpr const char* kKubeletClientUser = "kube-apiserver-kubelet-client";

// Who a master is to those who ask for it.
struct HostIdentity {
    std::string name;
    std::vector<std::string> addresses;  // of this host: IP addresses and names
    std::string api_url;                 // for admin.kubeconfig
};

class HostFiles {
  public:
    explicit HostFiles(std::string directory) : directory_(std::move(directory)) {}

    const std::string& directory() const { return directory_; }
    std::string path(const char* name) const { return directory_ + "/" + name; }
    std::string authority() const { return path("ca.crt"); }
    std::string users_authority() const { return path("users-ca.crt"); }
    std::string master() const { return path("master.pem"); }
    std::string kubelet_client() const { return path("kubelet-client.pem"); }
    std::string accounts() const { return path("sa.key"); }
    std::string kubeconfig() const { return path("admin.kubeconfig"); }
    std::string revoked() const { return path("revoked"); }
    // The file that verifies the API server.
    std::string api_authority() const;
    // The lines of config.yaml that select the files of an adopted keyring.
    std::vector<std::pair<std::string, std::string>> adopted_settings() const;

    // Creates it if it is missing. Only the server calls this.
    base::Result<std::string> node_key() const;
    // The key that `sealed` hands over to this node, or else `cluster_key`.
    std::string key_for(std::string_view sealed, const std::string& cluster_key) const;

    base::Result<std::string> cluster_key() const;
    base::Status write_cluster_key(std::string_view key) const;
    // Sealed. NotFound before the host has one.
    base::Result<std::string> keyring() const;
    base::Result<Keyring> open_keyring() const;
    base::Status write_keyring(std::string_view sealed) const;

    // The client URLs of the other voters, as this host's member has last saved them. On a host
    // without a member, those that set_stores() has named.
    std::vector<std::string> voters() const;
    void set_stores(std::vector<std::string> client_urls) { stores_ = std::move(client_urls); }

    // For an API server: turns the keyring in the datastore into an EncryptionConfiguration. The
    // function reads files only if the cluster key has been replaced. Any thread.
    using ToConfiguration = std::function<base::Result<std::string>(std::string_view sealed)>;
    base::Result<ToConfiguration> secret_keys_reader() const;

    // Makes the other files what the keyring says: certificates only when they are due, or all with
    // `at_once`. Answers the names of those that were written. If the voters' clocks outvote this
    // host's (quorum_time.h), it writes everything but certificates, and then fails.
    base::Result<std::vector<std::string>> refresh(Keyring keyring, const HostIdentity& host,
                                                   const Lifetimes& lifetimes,
                                                   Clock::time_point now,
                                                   bool at_once = false) const;

  private:
    std::string directory_;
    std::vector<std::string> stores_;
};

// The text of a cluster.key, also as an editor or a password manager returns it.
base::Result<std::string> decode_cluster_key(std::string text);

// What a master's certificate says.
net::CertificateSpec master_spec(const Keyring& keyring, const HostIdentity& host,
                                 const Lifetimes& lifetimes);
// What the client certificate of `user` says.
net::CertificateSpec client_spec(std::string user, std::chrono::seconds validity,
                                 std::vector<std::string> groups = {});
// Where users find the API: the first of the keyring's names, else `own`.
std::string api_url(const Keyring& keyring, const std::string& own);

}  // namespace hosts
