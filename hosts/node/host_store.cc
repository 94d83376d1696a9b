#include "hosts/node/host_store.h"

#include <fmt/format.h>

#include "base/file.h"
#include "hosts/coordination/put_at.h"

namespace tools {

base::Result<Target> host_target(const MasterHost& host, std::vector<std::string> urls) {
    if (urls.empty()) urls = host.stores();
    return target_at(urls, host.tls());
}

namespace {

// By which a new host knows the cluster: the oldest authority that does not end before the token.
// What newer ones sign leads to it, and all masters know it.
base::Result<std::string> lasting_authority(const MasterHost& host, std::chrono::seconds life) {
    TRY(const hosts::Keyring keyring, host.files().open_keyring());
    hosts::Authorities cas = keyring.api_cas();
    if (!keyring.external_cas.empty()) return cas.front().pair.certificate;
    // One without a key is an adopted CA's issuer, which also vouches for other servers.
    std::erase_if(cas, [](const auto& ca) { return ca.is_revoked || ca.pair.key.empty(); });
    // Whoever believes an older one believes what the newer ones sign, too.
    for (auto a = cas.rbegin(); a != cas.rend(); ++a) {
        TRY(const auto info, net::parse_certificate(a->pair.certificate));
        if (info.not_after > hosts::Clock::now() + life) return a->pair.certificate;
    }
    // None lasts so long: the newest may not have signed what this host shows at the moment.
    TRY(const std::string shown, base::read_file(host.files().master()));
    TRY(const auto own, net::parse_certificate(shown));
    for (const auto& a : cas) {
        TRY(const auto info, net::parse_certificate(a.pair.certificate));
        if (info.common_name == own.issuer) return a.pair.certificate;
    }
    return cas.front().pair.certificate;
}

}  // namespace

Membership::Membership(const pb::MemberListResponse& list)
    : cluster_id(list.header().cluster_id()), responder(list.header().member_id()) {
    for (const auto& m : list.members())
        nodes.push_back({m.name().empty() ? fmt::format("{:x}", m.id()) : m.name(),
                         m.clienturls().empty() ? "" : m.clienturls(0),
                         m.peerurls().empty() ? "" : m.peerurls(0), m.id(), m.islearner(),
                         m.isarbiter()});
}

const ClusterNode* Membership::find(std::string_view name_or_id) const {
    for (const ClusterNode& node : nodes)
        if (node.name == name_or_id || fmt::format("{:x}", node.id) == name_or_id) return &node;
    return nullptr;
}

base::Result<Membership> known_members(const Target& store) {
    TRY(const auto list, store.call(pb::MemberListRequest()));
    return Membership(list);
}

base::Result<Membership> current_members(const Target& store) {
    pb::MemberListRequest request;
    request.set_linearizable(true);
    TRY(const auto list, store.call(request));
    return Membership(list);
}

base::Status remove_member(const Target& store, std::uint64_t id) {
    pb::MemberRemoveRequest request;
    request.set_id(id);
    // A member that has just restarted counts only after a moment.
    const auto done =
        call_despite(kvstore::errors::unhealthy(), base::Millis(10'000), store, request);
    if (done) return {};
    const bool is_decided = !kvstore::errors::is(done.error(), kvstore::errors::unhealthy());
    return done.error().with_context(
        is_decided ? "the removal of the member is not confirmed, see coxctl member list"
                   : "the other members would have no quorum, see coxctl doctor");
}

bool was_removed(const MasterHost& host) {
    const auto others = host_target(host, host.known_voters());
    const auto list = others ? current_members(*others) : others.error();
    return list && list->find(&ClusterNode::name, host.name()) == nullptr &&
           list->find(&ClusterNode::peer_url, host.peer_url()) == nullptr;
}

base::Status confirm_address(const MasterHost& host) {
    TRY(const Target store, host_target(host));
    TRY(const auto list, current_members(store));
    const ClusterNode* own = list.find(&ClusterNode::name, host.name());
    if (own != nullptr && own->client_url == host.client_url() && own->peer_url == host.peer_url())
        return {};
    return base::not_found(
        fmt::format("the cluster does not list {} at {}", host.name(), host.address()));
}

base::Result<std::string> make_join_line(const MasterHost& host, int uses,
                                         std::chrono::seconds life, const char* command) {
    TRY(const Target store, host_target(host));
    const hosts::NewToken made = hosts::make_token(uses);
    TRY(const auto granted, store.call(hosts::lease_of(life.count())));
    const std::string key = std::string(hosts::kTokenPrefix) + made.token.id;
    TRY_VOID(store.call(hosts::put_of(key, json_of(made.token), granted.id())));
    TRY(const std::string arguments, join_arguments(host, made.text, life));
    return fmt::format("coxctl {} {}", command, arguments);
}

base::Result<std::string> join_arguments(const MasterHost& host, const std::string& token,
                                         std::chrono::seconds life) {
    TRY(const std::string authority, lasting_authority(host, life));
    TRY(const std::string digest, hosts::fingerprint(authority));
    return fmt::format("{} --token {} --ca-hash {}",
                       host.api_url().substr(std::string_view("https://").size()), token, digest);
}

base::Result<hosts::Keyring> stored_keyring(const MasterHost& host, std::vector<std::string> urls,
                                            base::Millis timeout) {
    TRY(const Target store, host_target(host, std::move(urls)));
    const auto found = store.within(timeout).call(hosts::range_of(hosts::kKeyringKey));
    if (!found)
        return found.error().with_context(
            "cannot read the specification, which needs a quorum (see coxctl doctor)");
    if (found->kvs().empty()) return base::not_found("the datastore has no keyring");
    TRY(const std::string key, host.files().cluster_key());
    return hosts::open_keyring(found->kvs(0).value(), key);
}

base::Result<StoredLineage> stored_lineage(const Target& store) {
    TRY(const auto found, store.call(hosts::range_of(kLineageKey)));
    const auto stored = found.kvs().empty() ? mvccpb::KeyValue() : found.kvs(0);
    TRY(Lineage lineage, Lineage::decode(stored.value()));
    return StoredLineage{std::move(lineage), cluster_text(found.header().cluster_id()),
                         found.header().revision(), stored.mod_revision()};
}

base::Result<hosts::Keyring> change_keyring(
    const MasterHost& host, const std::function<base::Status(hosts::Keyring*)>& change,
    const std::string& new_cluster_key) {
    constexpr int kAttempts = 5;
    TRY(const Target store, host_target(host));
    TRY(const std::string key, host.files().cluster_key());
    for (int attempt = 0; attempt < kAttempts; ++attempt) {
        TRY(const auto found, store.call(hosts::range_of(hosts::kKeyringKey)));
        if (found.kvs_size() == 0)
            return base::not_found("the datastore has no keyring yet; try again in a few seconds");
        TRY(hosts::Keyring keyring, hosts::open_keyring(found.kvs(0).value(), key));
        TRY_VOID(change(&keyring));
        keyring.generation = std::max(keyring.generation + 1, found.kvs(0).mod_revision());
        TRY(const std::string sealed,
            hosts::seal_keyring(keyring, new_cluster_key.empty() ? key : new_cluster_key));
        const auto txn = hosts::put_at(found.kvs(0).mod_revision(), hosts::kKeyringKey, sealed);
        TRY(const auto done, store.call(txn));
        if (!done.succeeded()) continue;
        TRY_VOID(host.files().write_keyring(sealed));
        return keyring;
    }
    return base::unavailable("cannot update the keyring because of concurrent updates; try again");
}

}  // namespace tools
