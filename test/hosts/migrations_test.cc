#include "hosts/settings/migrations.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/file.h"
#include "base/seal.h"
#include "hosts/settings/config_reader.h"
#include "hosts/settings/spec.h"
#include "hosts/system/temporary_directory.h"

namespace tools {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class HostMigrations : public testing::Test {
  protected:
    void store(std::vector<std::string> settings) {
        hosts::Keyring keyring = hosts::make_keyring({}).value();
        keyring.settings = std::move(settings);
        const std::string key(base::kSealKeyBytes, 'k');
        ASSERT_TRUE(host.write_cluster_key(key));
        ASSERT_TRUE(host.write_keyring(hosts::seal_keyring(keyring, key).value()));
    }

    base::Result<Config> start_with(const std::string& lines) {
        TRY_VOID(base::write_file_atomic(file, "host-dir: " + *directory + "\n" + lines));
        ConfigReader reader(subcommand::kServer, "server");
        TRY_VOID(reader.add_config_file(file));
        TRY_VOID(reader.finish());
        return std::move(reader.config);
    }

    TemporaryDirectory directory = make_temporary_directory().value();
    hosts::HostFiles host{*directory};
    std::string file = host.path("config.yaml");
};

TEST_F(HostMigrations, TheFirstOfTheSpecificationsRepeatedKeysCounts) {
    EXPECT_EQ(spec_text(spec_from_lines({"snapshot-keep: 3", "snapshot-keep: 4"}).value()),
              "snapshot-keep: 3\n");
}

TEST_F(HostMigrations, AStoredSwitchKeepsItsMeaning) {
    const auto migrated = [](const std::string& word) {
        return spec_from_lines({"network-policy: '" + word + "'"})
            .value()
            .at("network-policy")
            .at(0);
    };
    for (const char* word : {"", "+", "Enable", "2", "0x10"})
        EXPECT_EQ(migrated(word), "true") << word;
    for (const char* word : {"-", "disable", "-1", "00"})
        EXPECT_EQ(migrated(word), "false") << word;
    // Another text would look like a change, and restart every node.
    for (const char* word : {"yes", "off", "1", "0", "maybe"})
        EXPECT_EQ(migrated(word), word);
}

TEST_F(HostMigrations, OnlyTheSpecificationsOldValuesAreAcceptedInANodesFile) {
    store({"network-policy: \"\"", "audit-log-maxage: ''", "no-anonymous-auth: enable"});
    const auto config =
        start_with("network-policy: ''\nno-anonymous-auth: enable\naudit-log-maxage: ''");
    ASSERT_TRUE(config) << config.error().message;
    EXPECT_TRUE(config->workers.enforces_network_policy);
    EXPECT_FALSE(config->api.anonymous);
    for (const std::string word : {"''", "enable", "+", "2"})
        EXPECT_THAT(start_with("unsafe-no-fsync: " + word).error().message,
                    HasSubstr("expected true or false"));
}

TEST_F(HostMigrations, ARepeatedKeyIsCommentedOutUnlessTheOperatorHasAddedIt) {
    store({"a: 1", "a: 2"});
    const auto migrated = [this] {
        EXPECT_TRUE(base::write_file_atomic(file, "a: 1\na: 2\nb: 1\nb:\n- 2\n"));
        EXPECT_TRUE(migrate_config_file(host, file));
        return base::read_file(file).value();
    };
    EXPECT_EQ(migrated(), "a: 1\n# a: 2\nb: 1\n# b:\n# - 2\n");
    ASSERT_TRUE(base::write_file_atomic(host.kubelet_client(), "certificate"));
    EXPECT_EQ(migrated(), "a: 1\n# a: 2\nb: 1\nb:\n- 2\n");
}

TEST_F(HostMigrations, AMissedChangeOfAFileIsNoManualEdit) {
    const std::string installed = *directory + kInstalledFiles;
    const Spec target{{"audit-policy-file", {installed + "new"}}};
    const std::string running = "audit-policy-file: " + installed + "old\nsnapshot-keep: 3\n";
    AppliedSpec applied{{target}};
    migrate_applied_spec(*directory, running, &applied);
    const Spec config = parse_spec(converged(running, applied.bases, target).value(), "").value();
    EXPECT_THAT(config.at("audit-policy-file"), ElementsAre(installed + "new"));
    EXPECT_THAT(config.at("snapshot-keep"), ElementsAre("3"));
}

TEST_F(HostMigrations, TheKeyringsRecordOfARestoreCountsBeforeANodesFile) {
    ASSERT_TRUE(base::write_file_atomic(old_restore_record(*directory), "id\n/saved.db"));
    std::vector<std::string> record;
    migrate_restore_record(*directory, "m1", &record);
    EXPECT_THAT(record, ElementsAre("id", "/saved.db", "m1"));
    migrate_restore_record(*directory, "m2", &record);
    EXPECT_EQ(record.at(2), "m1");
}

TEST_F(HostMigrations, ALocalClustersRepeatedKeysAreCommentedOutOnlyBeforeItsFirstStart) {
    const std::string key = host.path("kubelet-client.key");
    for (const char* expected : {"a: 1\n# a: 2\n", "a: 1\na: 2\n"}) {
        ASSERT_TRUE(base::write_file_atomic(file, "a: 1\na: 2\n"));
        ASSERT_TRUE(migrate_local_config_files(key, {file}));
        EXPECT_EQ(base::read_file(file).value(), expected);
        ASSERT_TRUE(base::write_file_atomic(key, "key"));
    }
}

}  // namespace
}  // namespace tools
