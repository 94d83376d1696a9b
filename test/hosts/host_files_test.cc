#include "hosts/keys/host_files.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>

#include "base/file.h"

namespace hosts {
namespace {

class HostFilesTest : public testing::Test {
  protected:
    HostFilesTest() {
        directory_ = testing::TempDir() + "coxswain-hosts-XXXXXX";
        CHECK(::mkdtemp(directory_.data()) != nullptr);
    }
    ~HostFilesTest() override { std::filesystem::remove_all(directory_); }

    std::string directory_;
    Lifetimes lives_;
};

TEST_F(HostFilesTest, OnlyWhatIsDueIsWritten) {
    const HostFiles files(directory_);
    Keyring keyring = make_keyring(lives_).value();
    const HostIdentity host{"a", {"10.0.0.1", "a.example"}, "https://10.0.0.1:6443"};
    const auto now = Clock::now();
    EXPECT_EQ(files.refresh(keyring, host, lives_, now).value(),
              (std::vector<std::string>{"ca.crt", "users-ca.crt", "sa.key", "master.pem",
                                        "kubelet-client.pem", "revoked", "admin.kubeconfig"}));
    EXPECT_EQ(files.refresh(keyring, host, lives_, now).value(), std::vector<std::string>());
    keyring.names = {"[fd00::1]:8443", "lb.example"};
    EXPECT_EQ(files.refresh(keyring, host, lives_, now).value(),
              (std::vector<std::string>{"master.pem", "admin.kubeconfig"}));
    const auto master = net::parse_certificate(base::read_file(files.master()).value()).value();
    const auto has = [](const std::vector<std::string>& all, const char* one) {
        return std::find(all.begin(), all.end(), one) != all.end();
    };
    for (const char* ip : {"10.0.0.1", "fd00::1", "127.0.0.1", "10.96.0.1"})
        EXPECT_TRUE(has(master.ip_addresses, ip)) << ip;
    for (const char* name : {"a", "a.example", "lb.example", "kubernetes.default.svc"})
        EXPECT_TRUE(has(master.dns_names, name)) << name;
}

TEST(ApiUrl, IsTheFirstNameOrTheHostsOwn) {
    Keyring keyring;
    EXPECT_EQ(api_url(keyring, "https://10.0.0.1:6443"), "https://10.0.0.1:6443");
    const std::pair<const char*, const char*> cases[] = {
        {"lb.example", "https://lb.example:6443"},
        {"lb.example:443", "https://lb.example:443"},
        {"10.0.0.9", "https://10.0.0.9:6443"},
        {"fd00::9", "https://[fd00::9]:6443"},
        {"[fd00::9]:443", "https://[fd00::9]:443"}};
    for (const auto& [name, url] : cases) {
        keyring.names = {name};
        EXPECT_EQ(api_url(keyring, ""), url);
    }
}

}  // namespace
}  // namespace hosts
