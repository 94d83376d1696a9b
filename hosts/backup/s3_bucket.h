#pragma once
// S3Bucket: the objects below one prefix in S3-compatible storage. Each request reads the
// credentials again, and is retried with backoff after a network error, throttling or a server
// error. Errors name the object and S3's error code. Blocking; any thread.

#include <stop_token>
#include <string>
#include <vector>

#include "hosts/backup/s3_signature.h"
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
};
// Those that the server and coxctl share: all but the URL.
inline constexpr S3Flag kS3Flags[] = {
    {"snapshot-s3-endpoint", &S3Options::endpoint,
     "URL of the S3-compatible server. Default: Amazon S3."},
    {"snapshot-s3-region", &S3Options::region, "Region of the bucket. Default: us-east-1."},
    {"snapshot-s3-credentials-file", &S3Options::credentials_file,
     "AWS shared credentials file. Default: the variables AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY "
     "and AWS_SESSION_TOKEN."},
    {"snapshot-s3-ca-file", &S3Options::ca_file,
     "CA of the S3-compatible server. Default: the system's trust store."},
    {"snapshot-s3-addressing", &S3Options::addressing,
     "Where requests name the bucket: path, or virtual for the host name. Default: path with an "
     "endpoint, otherwise virtual."},
    {"snapshot-s3-compression", &S3Options::compression,
     "Compression of uploaded snapshots: gzip or none. Default: none."},
    {"snapshot-s3-encryption", &S3Options::encryption,
     "Server-side encryption that uploads request: AES256, aws:kms or aws:kms:KEY. Default: the "
     "bucket's."},
};

class S3Bucket {
  public:
    struct Object {
        std::string name;  // without the prefix
        std::uint64_t bytes = 0;
        std::string modified;  // RFC 3339
    };

    // Makes no request. InvalidArgument names the flag. Once `stop` is requested, calls fail
    // within about a second.
    static base::Result<S3Bucket> open(S3Options options, std::stop_token stop = {});

    std::string url(const std::string& name) const {
        return "s3://" + bucket_ + "/" + prefix_ + name;
    }
    bool compresses() const { return options_.compression == "gzip"; }
    // The objects whose names begin with `start`, by name.
    base::Result<std::vector<Object>> list(const std::string& start) const;
    // The object appears whole or not at all. A large one is a multipart upload.
    base::Status upload(const std::string& name, std::string_view bytes) const;
    // Writes the object to `fd`. Fails if it is replaced meanwhile.
    base::Status download(const std::string& name, int fd) const;
    base::Status remove(const std::string& name) const;

  private:
    S3Bucket() = default;
    // `request.path` is an object's name, or empty for the bucket.
    base::Result<net::Response> send(S3Request request) const;
    base::Status upload_parts(const std::string& name, std::string_view bytes,
                              const std::string& id) const;

    S3Options options_;
    std::stop_token stop_;
    std::string bucket_;
    std::string prefix_;  // empty, or ends with a slash
    std::string root_;    // the bucket's path: empty if the host names it
    net::Endpoint server_;
    std::shared_ptr<const net::Proxy> proxy_;
    bool uses_tls_ = true;
};

}  // namespace tools
