#pragma once
// The settings of a bucket, which both the server and coxctl take.

#include <string>

#include "net/https_proxy.h"

namespace tools {

// The values of the flags --snapshot-s3-*.
struct S3Options {
    std::string url;       // s3://BUCKET/PREFIX
    std::string endpoint;  // empty: Amazon S3
    std::string region;    // empty: us-east-1
    std::string credentials_file;
    std::string ca_file;
    std::string addressing;         // "path" or "virtual"; empty: by the endpoint
    std::string compression;        // "gzip", "none" or empty
    std::string encryption;         // "AES256", "aws:kms", "aws:kms:KEY" or empty
    net::HttpsProxySettings proxy;  // empty: from the environment
};

struct S3Flag {
    const char* name;
    std::string S3Options::*value;
    const char* help;
    const char* type = "TEXT";  // as in Binding
};
// Those that the server and coxctl share: all but the URL.
inline constexpr S3Flag kS3Flags[] = {
    {"snapshot-s3-endpoint", &S3Options::endpoint,
     "URL of the S3-compatible server. Default: Amazon S3."},
    {"snapshot-s3-region", &S3Options::region, "Region of the bucket. Default: us-east-1."},
    {"snapshot-s3-credentials-file", &S3Options::credentials_file,
     "AWS shared credentials file. Default: the variables AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY "
     "and AWS_SESSION_TOKEN.",
     "PATH"},
    {"snapshot-s3-ca-file", &S3Options::ca_file,
     "CA of the S3-compatible server. Default: the system's trust store.", "PATH"},
    {"snapshot-s3-addressing", &S3Options::addressing,
     "Where requests name the bucket: path, or virtual for the host name. Default: path with an "
     "endpoint, otherwise virtual."},
    {"snapshot-s3-compression", &S3Options::compression,
     "Compression of uploaded snapshots: gzip or none. Default: none."},
    {"snapshot-s3-encryption", &S3Options::encryption,
     "Server-side encryption that uploads request: AES256, aws:kms or aws:kms:KEY. Default: the "
     "bucket's."},
};

}  // namespace tools
