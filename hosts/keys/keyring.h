#pragma once
// Keyring: what the masters of a cluster have in common: the authorities that sign their
// certificates and those of the API's users, the keys of service accounts, and what every master is
// told. It lies sealed in the store and beside each master's files (host_files.h), so that each can
// sign for itself, and a snapshot of the store holds all that a new host needs but the cluster's
// key. Pure but for the keys that it makes.
//
// An authority is replaced long before it ends. The new one is signed by the old one, too: who
// believes only the old one believes what the new one signs, and nobody has to be told first.

#include <chrono>
#include <string>
#include <string_view>
#include <vector>
#include <map>

#include "base/result.h"
#include "hosts/keys/secret_keys.h"
#include "net/pki.h"
#include "net/revocations.h"

namespace hosts {

using Clock = std::chrono::system_clock;

struct Lifetimes {
    std::chrono::seconds certificate = std::chrono::hours(24 * 365);
    std::chrono::seconds authority = std::chrono::hours(24 * 3650);

    // InvalidArgument names the flags.
    base::Status check() const {
        if (authority >= 3 * certificate) return {};
        return base::invalid_argument(
            "--authority-lifetime must be at least three times --certificate-lifetime");
    }
};

// One of several that follow each other, the newest first: that one signs, all are believed.
struct Authority {
    net::KeyPair pair;
    std::string by_last;  // its certificate as signed by the one before; "" for the first
    // It is not trusted. Chains still lead to it, for clients that trust nothing newer.
    bool is_revoked = false;
};
using Authorities = std::vector<Authority>;

struct Keyring {
    Authorities masters;                // of members, and of the API as a server
    Authorities users;                  // of the API's users; the store does not open to these
    std::string accounts;               // PEM, private: signs the tokens of service accounts
    std::vector<std::string> names;     // of the API beside each master's own: host or host:port
    std::vector<std::string> settings;  // "key: value", in every master's configuration
    // JSON (hosts/settings/convergence.h). An earlier release that seals the keyring drops it.
    std::string rollouts = "{}";
    SecretKeys secrets;
    std::string admin_group = "system:masters";  // of admin.kubeconfig

    net::Revocations revoked;
    // The user of each of its entries, which have only digests. Earlier releases drop this.
    std::map<std::string, std::string> revoked_users;
    std::int64_t serial = 0;          // counts the steps of revocations, which nodes never undo
    std::int64_t restart_serial = 0;  // a server that started with a lower serial restarts
    std::string handover;             // of the current cluster key (key_handover.h); not sealed
    // Grows with each change by a command, and is at least the revision of the keyring that it
    // replaced. 0: unknown, because an earlier release has sealed it.
    std::int64_t generation = 0;

    // Of a cluster that came from kubeadm. `users` begins with kubeadm's CA, and also signs what
    // the API server presents to its clients and to kubelets.
    bool is_adopted = false;
    Authorities front_proxy;
    std::string front_proxy_user;
    std::string account_public_keys;  // PEM
    // kubeadm's CA if it has no key here. The settings then name the certificates that the API
    // server presents, and `users` signs only the kubeconfigs that coxctl issues.
    Authorities external_cas;

    // Whether it has a change that `other` lacks. A node then puts its own keyring back into the
    // datastore, so that no restore undoes a revocation or a rollout.
    bool is_newer_than(const Keyring& other) const {
        if (serial != other.serial) return serial > other.serial;
        return other.generation != 0 && generation > other.generation;
    }

    // What the API server's clients trust.
    const Authorities& api_cas() const {
        return !external_cas.empty() ? external_cas : is_adopted ? users : masters;
    }
};

inline constexpr const char* kAdminUser = "kubernetes-admin";
inline constexpr const char* kAdminGroup = "coxswain:cluster-admins";

base::Result<Keyring> make_keyring(const Lifetimes& lifetimes);

// Sealed with the cluster's key. InvalidArgument when it is of another, DataLoss when what was
// sealed cannot be read. Releases without encryption at rest can open a keyring only while its
// secrets.mode is kOff, so they can neither start with it, join, restore, nor drop its keys.
base::Result<std::string> seal_keyring(const Keyring& keyring, std::string_view cluster_key);
base::Result<Keyring> open_keyring(std::string_view sealed, std::string_view cluster_key);
// Its Keyring::handover.
std::string_view handover_of(std::string_view sealed);

// Makes each of our own CAs that is not valid yet, because a wrong clock dated it, valid from `now`. It keeps
// its key and name, so members may do this independently of each other.
base::Status repair_dates(Keyring* keyring, Clock::time_point now);

// Repairs dates, and puts a new authority before one that has less than half of its time left, or
// before any with `at_once`. `now` deletes nothing: a CA is deleted once three later ones date from
// after its expiry. Answers whether anything changed.
// An adopted CA is replaced only with `at_once`: it may be unable to cross-sign a successor, and a
// rollback of the migration needs it.
base::Result<bool> renew(Keyring* keyring, const Lifetimes& lifetimes, Clock::time_point now,
                         bool at_once = false);

// A warning for each adopted CA that still signs, and expires within a certificate's lifetime.
std::vector<std::string> expiring_adopted_cas(const Keyring& keyring, const Lifetimes& lifetimes,
                                              Clock::time_point now);

// The CAs of a PEM bundle, without keys. InvalidArgument if it is empty or has anything else.
base::Result<Authorities> parse_cas(std::string_view pem);
// The certificates of those that are not revoked.
std::string believed(const Authorities& authorities);
// A certificate of the newest, followed by what leads from it to older ones.
base::Result<net::KeyPair> issue(const Authorities& authorities, const net::CertificateSpec& spec);
base::Result<std::string> issue_for(const Authorities& authorities,
                                    const net::CertificateSpec& spec, std::string_view request);

// Whether a certificate is to be replaced: it is another authority's than the newest, less than
// half of spec.validity is left of its time and the authority lasts longer, more than all of it is
// left, it is not valid yet, or it does not say what `spec` says.
bool is_due(const Authorities& authorities, std::string_view certificate,
            const net::CertificateSpec& spec, Clock::time_point now);

// What `coxctl` and people call the authority: "sha256:" and the digest of its certificate.
base::Result<std::string> fingerprint(std::string_view certificate);

}  // namespace hosts
