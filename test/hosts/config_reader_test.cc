#include "hosts/settings/config_reader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/file.h"
#include "base/seal.h"
#include "hosts/keys/host_files.h"
#include "hosts/settings/hazards.h"
#include "hosts/system/temporary_directory.h"
#include "hosts/worker/worker_config.h"

namespace tools {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using namespace std::chrono_literals;

std::string error_in(std::string_view text) {
    const auto checked = check_settings_text(text, "f.yaml");
    return checked ? "" : checked.error().message;
}

Config config_in(std::string_view text) {
    return parse_config(text, "f.yaml").value();
}

TEST(ConfigReader, EachErrorNamesTheFileTheLineAndTheKey) {
    const std::pair<const char*, const char*> cases[] = {
        {"event-ttl: soon", "--event-ttl: expected a duration such as 30s or 1h30m, not \"soon\""},
        {"request-timeout: 0", "--request-timeout: expected at least 1ms, not \"0\""},
        {"quota-backend-bytes: 4GB",
         "--quota-backend-bytes: expected a size such as 512Mi or 4Gi, not \"4GB\""},
        {"quota-backend-bytes: 512m",
         "--quota-backend-bytes: expected a size such as 512Mi or 4Gi, not \"512m\""},
        {"memory-limit: 16", "--memory-limit: expected at least 256Mi, not \"16\""},
        {"snapshot-keep: 1.5", "--snapshot-keep: expected a whole number, not \"1.5\""},
        {"proxy-protocol-port: 65536",
         "--proxy-protocol-port: expected at most 65535, not \"65536\""},
        {"goaway-chance: nan", "--goaway-chance: expected a number from 0 to 0.02, not \"nan\""},
        {"standby: maybe", "--standby: expected true or false, not \"maybe\""},
        {"no-standby: maybe", "no-standby: expected true or false, not \"maybe\""},
        {"read-mode: fast", "--read-mode: expected one of index, lease, not \"fast\""},
        {"vip: 10.0.0.1/24",
         "--vip: expected an IP address without a prefix length, not \"10.0.0.1/24\""},
        {"listen-client: []", "--listen-client must not be empty"},
        {"name: [a, b]", "name takes exactly one value"},
        {"name:", "name has no value"},
        {"event_ttl: 1h", "unknown key \"event_ttl\"; did you mean event-ttl?"},
        {"no-name: true", "unknown key \"no-name\"; coxswain server --help lists the flags"},
        {"log-level: info", "the key \"log-level\" is repeated; merge or remove one of the two"},
    };
    for (const auto& [line, message] : cases)
        EXPECT_EQ(error_in(std::string("log-level: warn\n") + line),
                  std::string("f.yaml:2: ") + message);
}

TEST(ConfigReader, ReadsEachType) {
    const Config config = config_in(
        "quota-backend-bytes: 4Gi\nmax-request-bytes: 0x100\nevent-ttl: 1h30m\nstandby: Yes\n"
        "no-anonymous-auth: true\ncluster-cidr: 10.0.0.0/16, fd00::/64\njoin:\n"
        "oidc-required-claim: ['a=1,2']\nnode-cidr-mask-size: 26\n");
    EXPECT_EQ(config.store.settings.quota_bytes, std::int64_t{4} << 30);
    EXPECT_EQ(config.store.settings.max_request_bytes, 256U);
    EXPECT_EQ(config.api.event_ttl, 90min);
    EXPECT_TRUE(config.standby);
    EXPECT_FALSE(config.api.anonymous);
    EXPECT_THAT(config.controllers.cluster_cidrs, ElementsAre("10.0.0.0/16", "fd00::/64"));
    EXPECT_THAT(config.store.join, IsEmpty());
    EXPECT_THAT(config.api.authentication.oidc.required_claims, ElementsAre("a=1,2"));
    EXPECT_EQ(config.controllers.node_mask_v6, 26);
    EXPECT_FALSE(config_in("standby: false").standby);
}

TEST(ConfigReader, UpstreamsNamesAreAliases) {
    EXPECT_EQ(config_in("node-monitor-grace-period: 2m").election.node_grace_seconds, 120);
    EXPECT_EQ(config_of({{"node-monitor-grace-period", {"2m"}}})->election.node_grace_seconds, 120);
}

TEST(ConfigReader, ATypoStopsCoxctlOnlyInAnEssentialSetting) {
    EXPECT_EQ(config_in("later-key: 1\nsnapshot-keep: ten\nvip: 10.0.0.9").store.vip, "10.0.0.9");
    EXPECT_FALSE(parse_config("vip: ten", "f"));
    EXPECT_FALSE(parse_config("emulated-version: ten", "f"));
}

TEST(ConfigReader, NoSwitchOrNumberMayBeEmpty) {
    Config config;
    const SettingTable table = declare_settings(config, subcommand::kServer);
    for (const SettingDeclaration& setting : table.all()) {
        const Binding& value = setting.value;
        if (value.shape != Binding::Shape::kSwitch && value.type != "INT" && value.type != "SIZE")
            continue;
        EXPECT_THAT(error_in(setting.name + ": ''"), HasSubstr("f.yaml:1: ")) << setting.name;
    }
    EXPECT_EQ(error_in("insecure: ''"), "f.yaml:1: --insecure: expected true or false, not \"\"");
    EXPECT_THAT(error_in("no-anonymous-auth: ''"), HasSubstr("expected true or false"));
    EXPECT_THAT(error_in("snapshot-keep: ''"), HasSubstr("expected a whole number"));
    EXPECT_EQ(error_in("vip-patience: ''\ncontrollers: ''\nsnapshot-schedule: ''"), "");
}

TEST(SettingTable, EachDefaultReadsBackAndEachSettingIsComplete) {
    for (Commands command = 1; command <= subcommand::kAsKubeApiserver; command *= 2) {
        Config config;
        const SettingTable table = declare_settings(config, command);
        EXPECT_THAT(table.all(), testing::Not(IsEmpty()));
        std::set<const void*> fields;
        for (const SettingDeclaration& setting : table.all()) {
            SCOPED_TRACE(setting.name);
            EXPECT_TRUE(fields.insert(setting.value.field).second);
            EXPECT_TRUE(setting.help.empty() || setting.help.ends_with('.'));
            for (const std::string& other : setting.traits.excludes)
                EXPECT_NE(table.find(other), nullptr);
            const Texts initial = setting.value.show();
            if (initial.empty()) continue;
            EXPECT_TRUE(setting.value.read(initial));
            EXPECT_EQ(setting.value.show(), initial);
        }
    }
}

TEST(SettingTable, HidesSecretsAndCredentials) {
    const Spec spec{{"cluster-token", {"t"}},       {"join-user", {"a:b"}},
                    {"https-proxy", {"a:b@proxy"}}, {"oidc-issuer-url", {"https://a:b@c"}},
                    {"auth-token-ttl", {"5"}},      {"oidc-client-id", {"a@b"}}};
    for (const char* key : {"cluster-token", "join-user", "https-proxy", "oidc-issuer-url"})
        EXPECT_EQ(show_setting(spec, key), "CLASSIFIED");
    EXPECT_EQ(show_setting({{"cluster_token", {"t"}}}, "cluster_token"), "CLASSIFIED");
    const std::string alias = "node-monitor-grace-period";
    EXPECT_EQ(show_setting({{alias, {"1m"}}}, alias), "1m");
    EXPECT_EQ(show_setting(spec, "auth-token-ttl"), "5");
    EXPECT_EQ(show_setting(spec, "oidc-client-id"), "a@b");
}

TEST(ConfigReader, FlagsPrecedeOverridesWhichPrecedeTheFile) {
    const auto directory = make_temporary_directory().value();
    const std::string file = *directory + "/config.yaml";
    ASSERT_TRUE(base::write_file_atomic(
        file, "host-dir: " + *directory + "\nsnapshot-keep: 1\nevent-ttl: 1s\napi-workers: 1"));
    ASSERT_TRUE(
        base::write_file_atomic(*directory + "/overrides.yaml", "snapshot-keep: 2\nevent-ttl: 2s"));
    ConfigReader reader;
    reader.add("snapshot-keep", {{"3"}, ""});
    ASSERT_TRUE(reader.add_config_file(file));
    ASSERT_TRUE(reader.apply());
    EXPECT_EQ(reader.config.store.snapshot_keep, 3);
    EXPECT_EQ(reader.config.api.event_ttl, 2s);
    EXPECT_EQ(reader.config.api.workers, 1U);

    const auto located = [&](const char* text) {
        return with_origin(base::invalid_argument(text), reader.given()).message;
    };
    EXPECT_EQ(located("--api-workers: bad"), file + ":4: --api-workers: bad");
    EXPECT_EQ(located("--snapshot-keep: bad"), "--snapshot-keep: bad");
    EXPECT_EQ(located("--event-ttl-more: bad"), "--event-ttl-more: bad");
}

TEST(ConfigReader, ASeparateComponentTakesOnlyItsOwnFromTheServersFile) {
    const auto directory = make_temporary_directory().value();
    ASSERT_TRUE(base::write_file_atomic(*directory + "/server.yaml",
                                        "scheduler-secure-port: 1\ncontrollers-secure-port: 2\n"
                                        "tls-cert-file: /api\nvip: 10.0.0.9\nlog-level: warn"));
    ASSERT_TRUE(base::write_file_atomic(*directory + "/own.yaml",
                                        "server-config: server.yaml\nlog-level: debug"));
    ConfigReader reader(subcommand::kScheduler, "scheduler");
    ASSERT_TRUE(reader.add_config_file(*directory + "/own.yaml"));
    ASSERT_TRUE(reader.apply());
    EXPECT_EQ(reader.config.serving.scheduler_port, 1);
    EXPECT_EQ(reader.config.serving.certificate, "");
    EXPECT_EQ(reader.config.store.vip, "");
    EXPECT_EQ(reader.config.log_level, "debug");
}

TEST(SettingHazards, ANewRelativePathIsOne) {
    const Spec home{{"audit-log-path", {"~/audit.log"}}};
    EXPECT_THAT(setting_hazards({}, home, 0), ElementsAre(HasSubstr("~ is not expanded")));
    EXPECT_THAT(setting_hazards(home, home, 0), IsEmpty());
    EXPECT_THAT(setting_hazards({}, {{"audit-log-path", {"-"}}}, 0), IsEmpty());
    EXPECT_THAT(setting_hazards({}, {{"audit-policy-file", {"$FILES/p"}}}, 0), IsEmpty());
}

TEST(SettingHazards, AQuotaWithAUnitIsCompared) {
    const Spec quota{{"quota-backend-bytes", {"4Gi"}}};
    EXPECT_FALSE(exceeds_quota(quota, 1e9));
    EXPECT_TRUE(exceeds_quota(quota, 5e9));
}

TEST(WorkerConfig, ReadsWhatItAndEarlierReleasesWrite) {
    const WorkerConfig config{.name = "w1",
                              .host_directory = "/etc/a: \"b\"",
                              .servers = {"[fd00::1]:6443", "b:1"},
                              .programs = {"/opt/a,b"}};
    EXPECT_EQ(parse_worker_config(worker_config_text(config), "f").value(), config);
    const char* earlier =
        "address: \"\"\nhostDirectory: /etc/coxswain\nname: w1\npath: /bin\nprograms:\n- /opt\n"
        "runtimeSocket: \"\"\nservers: []\n";
    EXPECT_THAT(parse_worker_config(earlier, "f")->programs, ElementsAre("/opt"));
    EXPECT_THAT(parse_worker_config("name: w\nservers: a:1", "f")->servers, ElementsAre("a:1"));
    EXPECT_THAT(parse_worker_config("name: w\nservers:", "f")->servers, IsEmpty());
}

TEST(WorkerConfig, ErrorsNameTheLineAndTheKey) {
    const auto error = [](const std::string& lines) {
        return parse_worker_config("name: w1\n" + lines, "f").error().message;
    };
    EXPECT_EQ(error("servers: ['a:1, b:1']"),
              "f:2: servers: expected one HOST:PORT, not \"a:1, b:1\"");
    EXPECT_THAT(error("servers: [a:1]\nservers: [b:1]"), HasSubstr("f:3: the key \"servers\" is"));
    EXPECT_THAT(error("server: a:1"), HasSubstr("f:2: unknown key \"server\"; the keys are name,"));
}

}  // namespace
}  // namespace tools
