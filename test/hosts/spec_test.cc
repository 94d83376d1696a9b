#include "hosts/settings/spec.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/file.h"
#include "hosts/node/systemd_unit.h"
#include "hosts/objects/registries.h"
#include "hosts/settings/config_reader.h"
#include "hosts/settings/trial.h"
#include "hosts/system/temporary_directory.h"

namespace tools {
namespace {

TEST(Spec, EveryValueSurvivesBothForms) {
    for (const char* value : {"", "off", "0123", "~", "a: b", "a #b", "*,-x", " a", "[a]", "a\n",
                              "a\n\n", " a\nb\n", "a\r\n", "\ta\n", "ä<\"\\", "a\n---\nb\n"}) {
        const Spec spec{{"a", {value}}, {"b", {value, "x"}}, {"c", {}}, {"$FILES/f", {value}}};
        EXPECT_EQ(*parse_spec(spec_text(spec), ""), spec) << value;
        EXPECT_EQ(*spec_from_lines(spec_lines(spec)), spec) << value;
    }
}

TEST(Spec, AMergeKeepsOverridesAndCommentsAndCanBeRepeated) {
    const SpecChange change{{{"a", {"1"}}, {"b", {"1"}}, {"gone", {"x", "y"}}},
                            {{"a", {"2"}}, {"b", {"2"}}, {"new", {"2"}}}};
    const std::string merged = *merge_spec("# Note\na: 1\nb: mine\ngone:\n- x\n- y", change);
    EXPECT_EQ(merged, "# Note\nb: mine\na: 2\nnew: 2\n");
    EXPECT_EQ(*merge_spec(merged, change), merged);
    EXPECT_FALSE(merge_spec("{a: 1}", change));
}

TEST(Spec, FilesCanNameEachOther) {
    const auto directory = *make_temporary_directory();
    ASSERT_TRUE(
        base::write_file_atomic(*directory + "/spec", "ca-file: $FILES/one\n$FILES/two: end"));
    ASSERT_TRUE(base::write_file_atomic(*directory + "/one", "$FILES/two"));
    const Spec spec = *read_spec(*directory + "/spec");
    ASSERT_TRUE(install_spec_files(spec, *directory));
    const std::string one = resolve_spec(spec, {*directory, ""}).at("ca-file").front();
    remove_unused_spec_files(*directory, one);
    EXPECT_EQ(*base::read_file(*base::read_file(one)), "end");
    remove_unused_spec_files(*directory, "");
    EXPECT_FALSE(base::read_file(one));
}

TEST(Spec, AManifestKeepsItsText) {
    const auto directory = *make_temporary_directory();
    const std::string text = "cp $FILES/*.sql $FILES/b /data";
    ASSERT_TRUE(base::write_file_atomic(*directory + "/spec",
                                        "manifests: [$FILES/a, $FILES/b]\n$FILES/a: x"));
    ASSERT_TRUE(base::write_file_atomic(*directory + "/b", text));
    const auto spec = read_spec(*directory + "/spec");
    ASSERT_TRUE(spec);
    ASSERT_TRUE(install_spec_files(*spec, *directory));
    EXPECT_EQ(*base::read_file(resolve_spec(*spec, {*directory, ""}).at("manifests").back()), text);
}

TEST(Spec, OnlyFilesThatNoOtherSettingNamesAreMereManifests) {
    const Spec before{{"manifests", {"$FILES/a"}}, {"$FILES/a", {"cp $FILES/x ."}}};
    const auto with = [](Spec spec, const std::string& key, const std::string& value) {
        spec[key] = {value};
        return spec;
    };
    EXPECT_TRUE(differ_only_in_manifests({}, before));
    EXPECT_TRUE(differ_only_in_manifests(before, with(before, "$FILES/a", "2")));
    EXPECT_FALSE(differ_only_in_manifests(before, with(before, "$FILES/b", "2")));
    EXPECT_FALSE(differ_only_in_manifests(before, with(before, "event-ttl", "2h")));
    const Spec shared = with(before, "audit-policy-file", "$FILES/a");
    EXPECT_FALSE(differ_only_in_manifests(shared, with(shared, "$FILES/a", "2")));
}

TEST(Spec, BadFilesAreRejected) {
    const auto directory = *make_temporary_directory();
    ASSERT_TRUE(base::write_file_atomic(*directory + "/binary", "\xff"));
    ASSERT_TRUE(base::write_file_atomic(*directory + "/large", std::string(300'000, 'x')));
    for (const char* text :
         {"", "ca-file:", "ca-file: 1\nca-file: 2", "ca-file: {b: c}", "$FILES/../x: y",
          "ca-file: $FILES/..", "$FILES/x: []", "ca-file: $FILES/binary", "ca-file: $FILES/large",
          "ca-fil: a", "event-ttl: soon"}) {
        ASSERT_TRUE(base::write_file_atomic(*directory + "/spec", text));
        EXPECT_FALSE(read_spec(*directory + "/spec")) << text;
    }
}

// The error for a specification with the file `f` beside it, or "".
std::string error_beside(const std::string& spec, const std::string& file) {
    const auto directory = *make_temporary_directory();
    EXPECT_TRUE(base::write_file_atomic(*directory + "/f", file));
    const auto read = read_spec(*directory + "/spec", spec);
    return read ? "" : read.error().message;
}

TEST(Spec, ItsAdmissionConfigurationLosesNoEntry) {
    const auto error = [](const std::string& plugins) {
        return error_beside("admission-control-config-file: $FILES/f", "plugins: " + plugins);
    };
    EXPECT_EQ(error("[{name: PodSecurity, path: '', configuration: {}}, {name: Priority}]"), "");
    EXPECT_EQ(error("[{name: PodSecurity}, {name: PodSecurity}]"),
              "$FILES/f: plugin PodSecurity: it has two entries; merge them");
    EXPECT_THAT(error("[{name: Priority, path: a}]"), testing::HasSubstr("takes no configuration"));
    EXPECT_THAT(error("[{name: ValidatingAdmissionPolicy, configuration: {dir: /a}}]"),
                testing::HasSubstr("unknown field \"dir\""));
}

TEST(Spec, ItsFilesLoseNoKeyAndNoDocument) {
    using testing::StartsWith;
    for (const std::string key : {"registries", "audit-policy-file", "manifests"}) {
        const std::string spec = key + ": $FILES/f";
        EXPECT_THAT(error_beside(spec, "a:\n  b: 1\n  b: 2"),
                    StartsWith("$FILES/f:3: the key \"b\" is repeated"));
        EXPECT_THAT(error_beside(spec, "a: 1\n---\nb: 2"),
                    StartsWith(key == "manifests" ? "" : "$FILES/f:3: a second YAML document"));
    }
    EXPECT_EQ(error_beside("manifests: $FILES/f", "a: 1\n---\nb: 2"), "");
    EXPECT_THAT(error_beside("registries: $FILES/f", "password: !secret"),
                StartsWith("$FILES/f:1: put a value that begins with ! in quotes"));
    EXPECT_THAT(error_beside("snapshot-schedule: */5 * * * *", ""),
                testing::EndsWith("put a value that begins with * in quotes"));
}

TEST(Spec, ACommentNamesNoFile) {
    EXPECT_EQ(error_beside("registries: $FILES/f", "a: 1 # $FILES/x\n# b: $FILES/y"), "");
    EXPECT_EQ(error_beside("token-auth-file: $FILES/f", "# See $FILES/x.\nt,ann,1"), "");
    EXPECT_THAT(error_beside("registries: $FILES/f", "a: '# $FILES/x'"), testing::HasSubstr("/x"));
}

TEST(Spec, AnEditedFileBesideItMustNotBeHidden) {
    const std::string spec = "token-auth-file: $FILES/f\n$FILES/f: |\n  a,ann,1\n  b,bob,2\n";
    EXPECT_EQ(error_beside(spec, "a,ann,1\r\nb,bob,2"), "");
    EXPECT_THAT(error_beside(spec, "a,ann,1\n"), testing::HasSubstr("/f would not be applied"));
}

TEST(Spec, StoredRegistriesAreReadWhateverTheyRepeat) {
    const auto directory = *make_temporary_directory();
    const auto registries_of = [&](const std::string& text) {
        const Spec spec{{"registries", {"$FILES/r"}}, {"$FILES/r", {text}}};
        EXPECT_TRUE(install_spec_files(spec, *directory));
        Config config = config_of(resolve_spec(spec, {*directory, ""})).value();
        config.host_dir = *directory;
        return read_registries(config);
    };
    const auto read =
        registries_of("configs: {}\nconfigs:\n  a: {auth: {username: no, password: 0123}}\n---\n[");
    ASSERT_TRUE(read) << read.error().message;
    EXPECT_EQ(read->hosts.at("a").username + read->hosts.at("a").password, "no0123");
    EXPECT_EQ(
        registries_of("configs:\n  a.b:\n    tls: {insecure_skip_verify: ''}").error().message,
        "registries: r:3: configs.a.b.tls.insecure_skip_verify: expected true or false, not \"\"");
}

TEST(Spec, ASettingCannotWidenTheSandbox) {
    const std::string granted = paths_drop_in("/data", {"/opt/my files"}, "/data/vip");
    for (const char* path : {"/srv/a", "/var/log", "/opt/my files", "/opt/my files/a"})
        EXPECT_TRUE(check_writable_grant(path, granted)) << path;
    for (const char* path : {"/", "/etc", "/var/spool/cron", "/opt", "/opt/my", "/srv/a\nUser=b"})
        EXPECT_FALSE(check_writable_grant(path, granted)) << path;
}

TEST(ConfigTrial, ItGetsOneStartAndReturnsToTheLastConfirmedFile) {
    const auto directory = *make_temporary_directory();
    const ConfigTrial trial(*directory);
    ASSERT_TRUE(trial.begin({"second", "first"}, base::Millis(7)));
    EXPECT_TRUE(trial.count_start());
    ASSERT_TRUE(trial.begin({"third", "second"}, base::Millis(8)));
    EXPECT_TRUE(trial.count_start());
    EXPECT_EQ(trial.patience(), base::Millis(8));
    EXPECT_FALSE(trial.count_start());
    EXPECT_TRUE(*trial.revert("why"));
    EXPECT_EQ(*base::read_file(*directory + "/config.yaml"), "first");
    EXPECT_EQ(*base::read_file(*directory + "/config.rejected"), "third");
    EXPECT_EQ(trial.failure(), "why");
    EXPECT_TRUE(trial.count_start());
    EXPECT_FALSE(*trial.revert("again"));
}

}  // namespace
}  // namespace tools
