#pragma once
// S3Bucket: the objects below one prefix in S3-compatible storage. Each request reads the
// credentials again, and is retried with backoff after a network error, throttling or a server
// error. Errors name the object and S3's error code. Blocking; any thread.

#include <stop_token>
#include <string>
#include <vector>

#include "hosts/backup/s3_signature.h"
#include "hosts/settings/s3_options.h"

namespace tools {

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
