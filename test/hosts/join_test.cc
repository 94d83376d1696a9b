#include "hosts/keys/join.h"

#include <gtest/gtest.h>

namespace hosts {
namespace {

TEST(Join, ATokenAdmitsSoManyHostsEachAsOftenAsItTries) {
    NewToken made = make_token(2);
    EXPECT_EQ(token_id(made.text).value(), made.token.id);
    JoinToken token = decode_token(tools::json_of(made.token)).value();
    EXPECT_TRUE(use(&token, made.text, {"b", "key of b"}));
    EXPECT_TRUE(use(&token, made.text, {"b", "key of b"}));
    EXPECT_TRUE(use(&token, made.text, {"c", "key of c"}));
    token = decode_token(tools::json_of(token)).value();
    const auto refused = use(&token, made.text, {"d", "key of d"});
    EXPECT_EQ(refused.error().code, base::Code::kPermissionDenied);
    EXPECT_NE(refused.error().message.find("it was used by b, c"), std::string::npos);
    EXPECT_TRUE(use(&token, made.text, {"c", "key of c"}));
}

TEST(Join, AWrongSecretIsRefused) {
    NewToken made = make_token(1);
    EXPECT_FALSE(use(&made.token, made.token.id + ".00", {"b", "key"}));
    EXPECT_FALSE(use(&made.token, made.token.id, {"b", "key"}));
    EXPECT_TRUE(made.token.used.empty());
    for (const char* text : {"", ".", "abc", "abc.", ".abc", "../../x.y", "ab c.12"})
        EXPECT_EQ(token_id(text).error().code, base::Code::kInvalidArgument) << text;
}

TEST(Join, MessagesComeBackWhole) {
    JoinRequest request{"a.b", "host-b", {"10.0.0.2", "b.example"}, "pem"};
    const auto read = decode_join_request(tools::json_of(request)).value();
    EXPECT_EQ(read.addresses, request.addresses);
    EXPECT_EQ(read.token + read.name + read.request, "a.bhost-bpem");
    JoinAnswer answer{"cert", std::string("\0\xff", 2), "sealed", {"https://10.0.0.1:2379"}};
    const auto told = decode_join_answer(encode(answer)).value();
    EXPECT_EQ(told.cluster_key, answer.cluster_key);
    EXPECT_EQ(told.stores, answer.stores);
    EXPECT_EQ(decode_authority(tools::json_of(AuthorityAnswer{"pem", 7}))->time, 7);
    for (const char* text : {"", "{}", "[1]", "404 page not found", R"({"token":1})"})
        EXPECT_EQ(decode_join_request(text).error().code, base::Code::kInvalidArgument) << text;
}

TEST(Join, MessagesKeepTheirReleasedFormat) {
    EXPECT_EQ(tools::json_of(AuthorityAnswer{"pem", 7}), R"({"certificates":"pem","time":7})");
    EXPECT_EQ(tools::json_of(JoinRequest{"a.b", "b", {"h"}, "pem"}),
              R"({"token":"a.b","name":"b","addresses":["h"],"request":"pem"})");
    EXPECT_EQ(encode(JoinAnswer{"pem", "key", "ring", {"url"}}),
              R"({"certificate":"pem","clusterKey":"a2V5","keyring":"cmluZw==","stores":["url"]})");
    EXPECT_EQ(tools::json_of(JoinToken{"a", "d", 2, {{"b", "k"}}}),
              R"({"id":"a","digest":"d","uses":2,"used":[{"name":"b","key":"k"}]})");
    EXPECT_TRUE(decode_authority(R"({"certificates":"pem","time":7,"later":1})"));
    EXPECT_FALSE(decode_authority(R"({"certificates":"pem"})"));
}

TEST(Join, NamesFitWhereTheyAreWritten) {
    for (const char* name : {"a", "master-1", "node.example"})
        EXPECT_TRUE(check_master_name(name)) << name;
    for (const char* name : {"", "-a", "A", "a b", "a/b", "a=b", "a\nb", "ä"})
        EXPECT_FALSE(check_master_name(name)) << name;
    EXPECT_FALSE(check_master_name(std::string(41, 'a')));
}

}  // namespace
}  // namespace hosts
