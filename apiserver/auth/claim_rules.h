#pragma once
// ClaimRules: the validation rules and claim mappings of one JWT authenticator, which turn the
// claims of a verified token into a user. Pure.

#include <map>
#include <string>

#include "apiserver/config/config_file.h"
#include "apiserver/config/files.pb.h"
#include "apiserver/request/user.h"

namespace apiserver {

// A key of a user's extra fields must be a lowercase path with a domain, such as example.com/team.
bool is_extra_key(const std::string& key);

class ClaimRules {
  public:
    // Adds the errors in `config` to `at`. If there are any, this object must not be used.
    ClaimRules(files::Jwt config, const kinds::Place& at);

    const files::Issuer& issuer() const { return config_.issuer(); }
    // Unauthenticated names the claim or the rule that failed.
    base::Result<User> user_of(const boost::json::object& claims) const;

  private:
    void add_expression(const std::string& text, api::cel::Type::Kind result,
                        const kinds::Place& at);
    void add_mapping(const files::ClaimMapping& mapping, bool has_prefix, const kinds::Place& at);
    void add_extra(const kinds::Place& at);
    void add_rules(const kinds::Place& at);
    void validate_email_use(const kinds::Place& at) const;
    api::cel::Value evaluate(const files::ClaimMapping& mapping,
                             const api::cel::Value& claims) const;
    base::Result<User> map_claims(const api::cel::Value& claims) const;

    files::Jwt config_;
    // By expression: those over `claims`, and those over `user`.
    std::map<std::string, api::cel::Program> claim_programs_;
    std::map<std::string, api::cel::Program> user_programs_;
};

}  // namespace apiserver
