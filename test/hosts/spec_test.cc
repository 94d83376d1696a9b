#include "hosts/settings/spec.h"

#include <gtest/gtest.h>

#include "base/file.h"
#include "hosts/node/systemd_unit.h"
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
