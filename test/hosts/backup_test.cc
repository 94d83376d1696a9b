#include <gtest/gtest.h>

#include "base/file.h"
#include "hosts/agent/staged_restore.h"
#include "hosts/backup/s3_bucket.h"
#include "hosts/backup/snapshot_objects.h"
#include "hosts/keys/host_files.h"
#include "hosts/system/temporary_directory.h"

namespace tools {
namespace {

TEST(S3, SignaturesMatchTheExamplesInAmazonsDocumentation) {
    const auto signature = [](S3Request request) {
        request.headers["host"] = "examplebucket.s3.amazonaws.com";
        const auto sent =
            sign_s3_request(request, {"EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", ""},
                            "us-east-1", 1369353600);
        const std::string header(sent.headers.get("authorization"));
        return header.substr(header.rfind('=') + 1);
    };
    EXPECT_EQ(signature({.path = "/test.txt", .headers = {{"range", "bytes=0-9"}}}),
              "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");
    EXPECT_EQ(signature({.path = "/", .query = {{"prefix", "J"}, {"max-keys", "2"}}}),
              "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");
    EXPECT_EQ(signature({.path = "/", .query = {{"lifecycle", ""}}}),
              "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543");
}

TEST(S3, MalformedLocationsAreRejected) {
    EXPECT_EQ(S3Bucket::open({"s3://a"})->url("x"), "s3://a/x");
    EXPECT_EQ(S3Bucket::open({"s3://a/b/"})->url("x"), "s3://a/b/x");
    for (const char* url : {"", "a/b", "s3://", "s3:///b", "s3://a b", "s3://a//b"})
        EXPECT_FALSE(S3Bucket::open({url})) << url;
    for (const char* endpoint : {"host:9000", "ftp://host", "https://host/a", "https://u:p@host"})
        EXPECT_FALSE(S3Bucket::open({"s3://a", endpoint})) << endpoint;
}

TEST(S3, KeysAndCredentialsLoadAsPeopleSaveThem) {
    const auto directory = *make_temporary_directory();
    for (const char* text :
         {"\xEF\xBB\xBF[default]\r\nAWS_ACCESS_KEY_ID=a\r\nAWS_SECRET_ACCESS_KEY=b#=\r\n",
          "[default]\raws_access_key_id =\u00A0a\r\u00A0aws_secret_access_key=b#=\r",
          "[default]\naws_access_key_id: 'a' # x\naws_secret_access_key = b#=  ; y\n"}) {
        ASSERT_TRUE(base::write_file_atomic(*directory + "/file", text));
        const S3Credentials read = *read_s3_credentials(*directory + "/file");
        EXPECT_EQ(read.access_key + " " + read.secret_key, "a b#=");
    }
    EXPECT_EQ(*hosts::decode_cluster_key("\xEF\xBB\xBFYWJj \r\n"), "abc");
}

TEST(Snapshots, ThoseFromTheFutureMoveBeforeTheNextOne) {
    const auto directory = *make_temporary_directory();
    std::vector<std::string> files;
    for (const int time : {10, 99, 5000, 6000}) {
        files.push_back(snapshot_path(*directory, "a", time));
        ASSERT_TRUE(base::write_file_atomic(files.back(), std::to_string(time)));
    }
    redate_future_snapshots(files, "a", 100);
    for (const auto& [time, content] :
         {std::pair(10, "10"), {97, "99"}, {98, "5000"}, {99, "6000"}})
        EXPECT_EQ(*base::read_file(snapshot_path(*directory, "a", time)), content);
}

TEST(StagedRestore, AStartCompletesAnInterruptedInstallation) {
    const std::vector<std::string> names{"/db", "/log", "/identity", "/restore-id"};
    for (std::size_t moved = 0; moved <= names.size(); ++moved) {
        const auto data = *make_temporary_directory();
        const std::string committed = *data + "/restore.committed";
        ASSERT_TRUE(base::make_directories(committed));
        for (std::size_t i = 0; i < names.size(); ++i) {
            ASSERT_TRUE(base::write_file_atomic(*data + names[i], "old"));
            ASSERT_TRUE(base::write_file_atomic((i < moved ? *data : committed) + names[i], "new"));
        }
        EXPECT_EQ(restore_state(*data).committed, "new");
        ASSERT_TRUE(install_committed_restore(*data));
        for (const auto& name : names)
            EXPECT_EQ(*base::read_file(*data + name), "new");
        EXPECT_FALSE(std::filesystem::exists(committed));
    }
}

}  // namespace
}  // namespace tools
