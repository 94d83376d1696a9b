// What the probes of a host find, and how its logs are read.

#include <gmock/gmock.h>
#include <linux/filter.h>
#include <unistd.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>

#include "hosts/node/last_exit.h"
#include "hosts/system/firewall_rules.h"
#include "hosts/system/log_evidence.h"
#include "hosts/system/network_probes.h"
#include "hosts/system/process_probes.h"

namespace tools {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

struct ProbedPort : testing::Test {
    // The connections inherit the filter.
    void drop_packets_above(unsigned bytes) {
        std::array<sock_filter, 4> code{{{BPF_LD | BPF_W | BPF_LEN, 0, 0, 0},
                                         {BPF_JMP | BPF_JGT | BPF_K, 0, 1, bytes},
                                         {BPF_RET | BPF_K, 0, 0, 0},
                                         {BPF_RET | BPF_K, 0, 0, UINT32_MAX}}};
        const sock_fprog filter{code.size(), code.data()};
        ASSERT_EQ(::setsockopt(listener.native_handle(), SOL_SOCKET, SO_ATTACH_FILTER, &filter,
                               sizeof filter),
                  0);
    }
    std::string state() { return probe_ports({address}, base::Millis(1000), {address})[address]; }

    boost::asio::io_context context;
    boost::asio::ip::tcp::acceptor listener{context, {boost::asio::ip::address_v4::loopback(), 0}};
    std::string address = "127.0.0.1:" + std::to_string(listener.local_endpoint().port());
};

TEST_F(ProbedPort, AServerThatHangsIsNoFaultOfTheMtu) {
    EXPECT_EQ(state(), kPortOpen);
}

TEST_F(ProbedPort, TheLossOfOnlyLargePacketsIsNamed) {
    drop_packets_above(1000);
    EXPECT_EQ(state(), kPortSmallOnly);
}

TEST_F(ProbedPort, ATimeoutDiffersFromARefusal) {
    drop_packets_above(0);
    EXPECT_EQ(state(), kPortTimedOut);
    listener.close();
    EXPECT_EQ(state(), kPortClosed);
}

TEST_F(ProbedPort, AnAddressInUseGetsItsHolder) {
    EXPECT_THAT(with_port_holders("listen tcp " + address + ": bind: address already in use"),
                HasSubstr(fmt::format("(pid {})", ::getpid())));
    EXPECT_EQ(with_port_holders(address + ": refused"), address + ": refused");
}

TEST(LogEvidence, TheFatalLineWinsOverLaterErrorsAndStacks) {
    EXPECT_EQ(exit_line("I0108 21:20:11.1  1 a.go:1] starting\n"
                        "panic: invalid freelist page: 0\n\ngoroutine 1 [running]:\n"
                        "E0108 21:20:11.1  1 a.go:1] later\n"),
              "panic: invalid freelist page: 0");
    EXPECT_EQ(
        exit_line("E0108 21:20:11.1  1 a.go:1] No disk. Sorry.\nI0108 21:20:11.2  1 a.go:2] x"),
        "No disk; Sorry");
    EXPECT_EQ(exit_line("time=\"1\" level=fatal msg=\"no\"\n"), "\"no\"");
    EXPECT_EQ(exit_line("a\nb\n\n"), "b");
}

TEST(LogEvidence, AClauseHasNoCredentials) {
    EXPECT_EQ(as_clause("via http://ann:hunter2@proxy:3128/token\x1b"), "via http://proxy:3128");
}

TEST(LogEvidence, OnlyTheServersLastRunCounts) {
    const std::string start = "2027-01-08T21:20:11.1 I a main: starting coxswain\n";
    const std::string crash =
        "2027-01-08T21:20:12.1 C a wal.cc:1: CHECK(x) failed\n"
        "2027-01-08T21:20:12.2Z C a crash: SIGABRT\n";
    EXPECT_EQ(fatal_error_in_log(start + "coxswain: no space\n"), "no space");
    EXPECT_EQ(fatal_error_in_log("Jan 08 h coxswain[1]: coxswain: no space\n"), "no space");
    EXPECT_EQ(fatal_error_in_log(start + crash), "a wal.cc:1: CHECK(x) failed");
    EXPECT_EQ(fatal_error_in_log(crash + start), "");
}

TEST(FirewallRules, OnlyTheOperatorsRulesAboutThatTrafficAreShown) {
    const auto rules = dropping_rules_in(R"(table ip kube-proxy {
	chain a {
		ct state invalid drop
	}
}
table inet wall {
	chain in {
		tcp dport 22 counter packets 1 bytes 2 drop
		udp dport 8472 reject
		udp dport 53 accept
	}
})");
    EXPECT_THAT(rules, ElementsAre("table inet wall chain in: tcp dport 22 drop",
                                   "table inet wall chain in: udp dport 8472 reject"));
    EXPECT_EQ(rules_about(rules, {"8472"}), "[" + rules.at(1) + "]");
    EXPECT_EQ(rules_about(rules, {"2379"}), "");
}

}  // namespace
}  // namespace tools
