// The static token file, as editors and spreadsheets save it.

#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include "apiserver/request/user.h"

namespace apiserver {
namespace {

// The user of `token` as "name|uid|groups", "unknown", or the error of the file.
std::string user_in(std::string_view csv, const std::string& token = "t") {
    Authenticator authenticator;
    if (const auto loaded = authenticator.load_tokens(csv); !loaded) return loaded.error().message;
    const auto user = authenticator.authenticate(nullptr, "Bearer " + token);
    return user ? fmt::format("{}|{}|{}", user->name, user->uid, fmt::join(user->groups, ";"))
                : "unknown";
}

TEST(TokenFile, VariantsGiveTheSameUser) {
    for (const char* csv :
         {"t,ann,1,\"a,b\"", "\xEF\xBB\xBFt,ann,1,\"a,b\"\r\n",
          "u,bob,2\rt,ann,1,\"a,b\"\rv,cy,3\r", "Token,User Name,UID,Groups\nt,ann,1,\"a,b\"\n",
          " t , ann\xC2\xA0,1, \"a, b\" ,,\n,,,\n", "# t,bob,2\n\n\"t\",\"ann\",\"1\",\"a,b\"\n",
          "t,bob,2\nt,ann,1,\"a,b\"\n"})
        EXPECT_EQ(user_in(csv), "ann|1|a;b;system:authenticated") << csv;
}

TEST(TokenFile, QuotesAndBackslashesAreReadAsCsv) {
    EXPECT_EQ(user_in(R"(t,CORP\nancy,)"), R"(CORP\nancy||system:authenticated)");
    EXPECT_EQ(user_in(R"(t,"Ann ""Nan"" Lee",1)"), R"(Ann "Nan" Lee|1|system:authenticated)");
}

TEST(TokenFile, AHeaderIsNoCredential) {
    EXPECT_EQ(user_in("token,user,uid\nt,ann,1\n", "token"), "unknown");
}

TEST(TokenFile, ErrorsGiveTheLineButNotTheToken) {
    for (const char* line : {"secret,ann", "secret;ann;1;a,b,c", "secret\tann\t1\ta,b,c", ",ann,1",
                             "secret,\"ann,1", "secret,\"ann\"x,1", "secret,J\xFCrgen,1"}) {
        const std::string error = user_in(std::string("t,bob,2\r\n") + line);
        EXPECT_TRUE(error.starts_with("--token-auth-file, line 2: ")) << line << ": " << error;
        EXPECT_EQ(error.find("secret"), error.npos) << error;
    }
}

}  // namespace
}  // namespace apiserver
