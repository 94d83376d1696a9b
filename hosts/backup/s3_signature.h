#pragma once
// AWS Signature Version 4 for S3, in the Authorization header and with a signed payload.

#include <ctime>
#include <map>
#include <string>

#include "net/http.h"

namespace tools {

struct S3Credentials {
    std::string access_key;
    std::string secret_key;
    std::string session_token;  // may be empty
};

// From the profile $AWS_PROFILE or "default" of an AWS shared credentials file. If `file` is empty,
// from $AWS_ACCESS_KEY_ID, $AWS_SECRET_ACCESS_KEY and $AWS_SESSION_TOKEN. Blocking.
base::Result<S3Credentials> read_s3_credentials(const std::string& file);

struct S3Request {
    std::string method = "GET";
    std::string path;                            // not encoded
    std::map<std::string, std::string> query;    // not encoded
    std::map<std::string, std::string> headers;  // by lower-case name; all are signed
    std::string body;
};

// `request.headers` must have "host". Pure.
net::Request sign_s3_request(S3Request request, const S3Credentials& credentials,
                             const std::string& region, std::time_t now);

}  // namespace tools
