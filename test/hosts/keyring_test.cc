#include "hosts/keys/keyring.h"

#include <gtest/gtest.h>

#include "base/random.h"
#include "base/seal.h"
#include "net/tls_session.h"

namespace hosts {
namespace {

using std::chrono::hours;
using std::chrono::seconds;

constexpr Lifetimes kLives{hours(24), hours(24 * 30)};

// Whether who believes `roots` takes a server that shows `pair`: a whole handshake.
bool believes(const std::string& roots, const net::KeyPair& pair) {
    net::ServerTls server;
    server.certificate = net::PemSource::from_text(pair.certificate);
    server.key = net::PemSource::from_text(pair.key);
    net::ClientTls client;
    client.ca = net::PemSource::from_text(roots);
    client.server_name = "master";
    net::TlsSession a(net::TlsContext::for_server(server).value(), "");
    net::TlsSession b(net::TlsContext::for_client(client, {}).value(), "master");
    std::string to_a, to_b;
    std::string_view plain;
    for (int round = 0; round < 10; ++round) {
        if (!b.feed(std::exchange(to_b, {}), &plain, &to_a)) return false;
        if (!a.feed(std::exchange(to_a, {}), &plain, &to_b)) return false;
        if (a.open() && b.open()) return true;
    }
    return false;
}

net::CertificateSpec spec() {
    net::CertificateSpec out;
    out.common_name = "master";
    out.dns_names = {"master"};
    out.server = true;
    out.validity = kLives.certificate;
    return out;
}

TEST(Keyring, OpensWithTheClustersKeyOnly) {
    const std::string key = base::random_bytes(base::kSealKeyBytes);
    Keyring before = make_keyring(kLives).value();
    before.names = {"lb.example:8443"};
    before.settings = {"heartbeat-ms: 200"};
    const std::string sealed = seal_keyring(before, key).value();
    EXPECT_EQ(sealed.find("PRIVATE"), std::string::npos);
    const Keyring after = open_keyring(sealed, key).value();
    EXPECT_EQ(after.masters[0].pair.key, before.masters[0].pair.key);
    EXPECT_EQ(after.users[0].pair.certificate, before.users[0].pair.certificate);
    EXPECT_EQ(after.accounts, before.accounts);
    EXPECT_EQ(after.names, before.names);
    EXPECT_EQ(after.settings, before.settings);
    const auto other = open_keyring(sealed, base::random_bytes(base::kSealKeyBytes));
    EXPECT_EQ(other.error().code, base::Code::kInvalidArgument);
    std::string changed = sealed;
    changed[changed.size() / 2] ^= 1;
    EXPECT_FALSE(open_keyring(changed, key));
    EXPECT_FALSE(open_keyring("", key));
}

TEST(Keyring, ANewAuthorityIsBelievedByThoseWhoKnowTheOldOne) {
    Keyring keyring = make_keyring(kLives).value();
    const auto now = Clock::now();
    const std::string old = believed(keyring.masters);
    const auto first = issue(keyring.masters, spec()).value();
    EXPECT_FALSE(renew(&keyring, kLives, now + hours(24 * 14)).value());
    EXPECT_TRUE(renew(&keyring, kLives, now + hours(24 * 16)).value());
    ASSERT_EQ(keyring.masters.size(), 2U);
    const auto second = issue(keyring.masters, spec()).value();
    const auto newest = keyring.masters.front().pair.certificate;
    EXPECT_TRUE(believes(old, second));
    EXPECT_TRUE(believes(newest, second));
    EXPECT_TRUE(believes(believed(keyring.masters), first));
    EXPECT_FALSE(believes(newest, first));
    EXPECT_FALSE(believes(believed(keyring.users), second));
    // Twice in a row: who knows only the first one still finds the way.
    EXPECT_TRUE(renew(&keyring, kLives, now, true).value());
    EXPECT_TRUE(believes(old, issue(keyring.masters, spec()).value()));
}

// With these, renew() repairs and deletes CAs, but no rotation is due.
constexpr Lifetimes kNoRotation{hours(24), -hours(24 * 365 * 100)};

// As renew() on a node whose clock is at `time`.
void rotate_at(Keyring* keyring, Clock::time_point time) {
    ASSERT_TRUE(renew(keyring, kLives, time, true).value());
    Authority& newest = keyring->masters.front();
    newest.pair.certificate = net::redate_ca(newest.pair, time).value();
}

TEST(Keyring, OneClockThatIsFarAheadDeletesNoCa) {
    Keyring keyring = make_keyring(kLives).value();
    const std::string trusted_by_nodes = believed(keyring.masters);
    const std::string users = believed(keyring.users);
    const auto earlier = issue(keyring.masters, spec()).value();
    for (int years = 20; years < 25; ++years) {
        const auto wrong = Clock::now() + hours(24 * 365 * years);
        rotate_at(&keyring, wrong);
        // A node with a correct clock, and then the other one again.
        ASSERT_TRUE(renew(&keyring, kLives, Clock::now()));
        ASSERT_TRUE(renew(&keyring, kNoRotation, wrong));
    }
    ASSERT_TRUE(renew(&keyring, kLives, Clock::now()));
    EXPECT_TRUE(believed(keyring.users).ends_with(users));
    EXPECT_TRUE(believes(believed(keyring.masters), earlier));
    EXPECT_TRUE(believes(trusted_by_nodes, issue(keyring.masters, spec()).value()));
}

TEST(Keyring, ACaIsDeletedOnceThreeLaterOnesDateFromAfterItsExpiry) {
    Keyring keyring = make_keyring(kLives).value();
    const std::string first = believed(keyring.masters);
    const auto later = Clock::now() + kLives.authority + hours(24);
    for (int i = 0; i < 3; ++i) {
        EXPECT_TRUE(believed(keyring.masters).ends_with(first));
        rotate_at(&keyring, later);
    }
    ASSERT_TRUE(renew(&keyring, kNoRotation, later).value());
    EXPECT_EQ(keyring.masters.size(), 3U);
    EXPECT_FALSE(believed(keyring.masters).ends_with(first));
}

TEST(Keyring, AChainHasNoExpiredCertificate) {
    Keyring keyring = make_keyring(kLives).value();
    ASSERT_TRUE(renew(&keyring, kLives, Clock::now(), true).value());
    const auto expired = net::make_ca("expired", seconds(-1)).value();
    Authority& newest = keyring.masters.front();
    newest.by_last = net::cross_sign(expired, newest.pair.certificate).value();
    const std::string issued = issue(keyring.masters, spec())->certificate;
    EXPECT_FALSE(issued.ends_with(newest.by_last));
    EXPECT_FALSE(is_due(keyring.masters, issued, spec(), Clock::now()));
    EXPECT_TRUE(is_due(keyring.masters, issued + newest.by_last, spec(), Clock::now()));
}

TEST(Keyring, AnAdoptedCaIsRotatedOnlyOnRequest) {
    Keyring keyring = make_keyring(kLives).value();
    keyring.is_adopted = true;
    keyring.users = {{net::make_ca("kubernetes", hours(2)).value(), ""}};
    keyring.front_proxy = {{net::make_ca("front-proxy-ca", hours(24 * 20)).value(), ""}};
    const std::string adopted = believed(keyring.users);
    const auto now = Clock::now();
    for (const auto at : {now, now + hours(3), now - hours(1)}) {
        ASSERT_TRUE(renew(&keyring, kLives, at));
        EXPECT_EQ(believed(keyring.users), adopted);
    }
    // It ends with the CA, so a new one would be no better.
    EXPECT_FALSE(is_due(keyring.users, issue(keyring.users, spec())->certificate, spec(), now));
    EXPECT_EQ(expiring_adopted_cas(keyring, kLives, now).size(), 1U);
    EXPECT_EQ(expiring_adopted_cas(keyring, kLives, now + hours(24 * 20)).size(), 2U);
    EXPECT_TRUE(renew(&keyring, kLives, now, true).value());
    EXPECT_EQ(keyring.users.size(), 2U);
    EXPECT_TRUE(expiring_adopted_cas(keyring, kLives, now + hours(24 * 20)).empty());
}

TEST(Keyring, ACertificateIsDueBeforeItEndsAndWhenItSaysSomethingElse) {
    Keyring keyring = make_keyring(kLives).value();
    const auto now = Clock::now();
    const std::string certificate = issue(keyring.masters, spec()).value().certificate;
    EXPECT_FALSE(is_due(keyring.masters, certificate, spec(), now));
    EXPECT_FALSE(is_due(keyring.masters, certificate, spec(), now + hours(11)));
    EXPECT_TRUE(is_due(keyring.masters, certificate, spec(), now + hours(13)));
    auto short_lived = spec();
    short_lived.validity = hours(2);
    EXPECT_TRUE(is_due(keyring.masters, certificate, short_lived, now));
    auto other = spec();
    other.dns_names.emplace_back("lb.example");
    EXPECT_TRUE(is_due(keyring.masters, certificate, other, now));
    EXPECT_TRUE(renew(&keyring, kLives, now, true).value());
    EXPECT_TRUE(is_due(keyring.masters, certificate, spec(), now));
    EXPECT_TRUE(is_due(keyring.masters, "no certificate", spec(), now));
}

TEST(Keyring, ARequestGetsWhatTheSignerSays) {
    const Keyring keyring = make_keyring(kLives).value();
    const auto request = net::make_request("somebody").value();
    const std::string certificate = issue_for(keyring.masters, spec(), request.request).value();
    EXPECT_EQ(net::parse_certificate(certificate)->common_name, "master");
    EXPECT_TRUE(believes(believed(keyring.masters), {certificate, request.key}));
    EXPECT_FALSE(issue_for(keyring.masters, spec(), certificate));
    const auto digest = fingerprint(keyring.masters[0].pair.certificate).value();
    EXPECT_EQ(digest.size(), 7U + 64U);
    EXPECT_NE(digest, fingerprint(keyring.users[0].pair.certificate).value());
}

TEST(Keyring, ACaDatedByAWrongClockBecomesValidAndKeepsItsKey) {
    Keyring keyring = make_keyring(kLives).value();
    const std::string trusted_by_nodes = believed(keyring.masters);
    const auto now = Clock::now();
    ASSERT_TRUE(renew(&keyring, kLives, now, true).value());
    Authority& newest = keyring.masters.front();
    const std::string key = newest.pair.key;
    newest.pair.certificate = net::redate_ca(newest.pair, now + hours(10)).value();
    newest.by_last.clear();
    EXPECT_FALSE(believes(believed(keyring.masters), issue(keyring.masters, spec()).value()));

    EXPECT_TRUE(renew(&keyring, kLives, now).value());
    EXPECT_EQ(keyring.masters.front().pair.key, key);
    const auto issued = issue(keyring.masters, spec()).value();
    EXPECT_TRUE(believes(believed(keyring.masters), issued));
    EXPECT_TRUE(believes(trusted_by_nodes, issued));
    EXPECT_FALSE(renew(&keyring, kLives, now).value());
}

TEST(Keyring, ACertificateThatIsNotValidYetIsDue) {
    const Keyring keyring = make_keyring(kLives).value();
    const auto issued = issue(keyring.masters, spec()).value();
    EXPECT_FALSE(is_due(keyring.masters, issued.certificate, spec(), Clock::now()));
    EXPECT_TRUE(is_due(keyring.masters, issued.certificate, spec(), Clock::now() - hours(1)));
}

}  // namespace
}  // namespace hosts
