#include "hosts/backup/s3_bucket.h"

#include <fmt/format.h>

#include <openssl/evp.h>
#include <boost/property_tree/xml_parser.hpp>
#include <sstream>

#include "base/blocking.h"
#include "base/bytes.h"
#include "base/conditions.h"
#include "base/file.h"
#include "base/random.h"
#include "hosts/system/retry.h"
#include "net/client.h"

namespace tools {
namespace {

using Xml = boost::property_tree::ptree;

// S3 needs at least 5 MiB in each part but the last, and allows 10,000 parts.
constexpr std::size_t kPartBytes = std::size_t{8} << 20;
constexpr std::size_t kMaxParts = 10'000;
constexpr int kS3Attempts = 4;

// The children of the document's root element, which must be `root`.
base::Result<Xml> parse_xml(std::string_view text, const std::string& root) {
    auto malformed = base::unavailable("the S3 server's response is not a valid " + root);
    // The parser recurses for each open element. S3 uses no comments, and few empty elements.
    int depth = 0;
    for (auto at = text.find('<'); at != text.npos; at = text.find('<', at + 1)) {
        const std::string_view tag = text.substr(at, text.find('>', at) - at);
        const bool has_quotes = tag.find_first_of("\"'") != tag.npos;
        if (tag.find('<', 1) != tag.npos || tag.starts_with("<!")) return malformed;
        if (tag.starts_with("</"))
            depth = std::max(0, depth - 1);
        else if (has_quotes || !tag.ends_with('/'))
            ++depth;
        if (depth > 32) return malformed;
    }
    try {
        std::istringstream stream{std::string(text)};
        Xml document;
        boost::property_tree::read_xml(stream, document);
        return document.get_child(root);
    } catch (const boost::property_tree::ptree_error&) {
        return malformed;
    }
}

// Unavailable if a retry may help.
base::Status s3_status(const S3Request& request, const net::Response& response) {
    const bool is_2xx = response.status / 100 == 2;
    if (is_2xx && request.method != "POST") return {};
    // CompleteMultipartUpload can fail after it has sent status 200.
    const auto error = parse_xml(response.text(), "Error");
    if (is_2xx && !error) return {};
    const std::string code = error ? error->get("Code", "") : "";
    std::string message = fmt::format("HTTP status {}", response.status);
    if (error) message += ", " + code + ": " + error->get("Message", "");
    if (const auto region = response.headers.get("x-amz-bucket-region"); !region.empty())
        message += fmt::format(" (the bucket's region is {})", region);
    const bool is_transient =
        is_2xx || response.status >= 500 || response.status == 429 || code == "RequestTimeout";
    return base::Error(is_transient ? base::Code::kUnavailable : base::Code::kFailedPrecondition,
                       message);
}

base::Task<net::Response> send_until_stopped(base::Loop* loop, net::ClientOptions options,
                                             net::Request request, std::stop_token stop) {
    net::HttpClient client(*loop, std::move(options));
    // Its period is also the time that a shutdown leaves for aborting an upload.
    base::Timer watch(*loop);
    watch.every(base::Millis(500), [&] {
        if (stop.stop_requested()) client.close();
    });
    co_return co_await client.send(std::move(request), std::chrono::minutes(5));
}

std::string content_md5(std::string_view body) {
    std::string digest(16, '\0');
    const int done =
        EVP_Digest(body.data(), body.size(), reinterpret_cast<unsigned char*>(digest.data()),
                   nullptr, EVP_md5(), nullptr);
    CHECK(done == 1, "MD5 is available");
    return base::base64_encode(digest);
}

// For the request that creates an object. Empty if the setting is empty or invalid.
std::map<std::string, std::string> encryption_headers(const std::string& setting) {
    const std::string header = "x-amz-server-side-encryption", with_key = "aws:kms:";
    if (setting == "AES256" || setting == "aws:kms") return {{header, setting}};
    if (!setting.starts_with(with_key) || setting == with_key ||
        !std::ranges::all_of(setting, [](char c) { return c > ' ' && c <= '~'; }))
        return {};
    return {{header, "aws:kms"}, {header + "-aws-kms-key-id", setting.substr(with_key.size())}};
}

bool is_s3_name(std::string_view text) {
    return !text.empty() && net::percent_encode(text) == text;
}

}  // namespace

base::Result<S3Bucket> S3Bucket::open(S3Options options, std::stop_token stop) {
    S3Bucket out;
    std::string place = options.url.starts_with("s3://") ? options.url.substr(5) : "";
    if (!place.ends_with('/')) place += '/';
    out.bucket_ = place.substr(0, place.find('/'));
    out.prefix_ = place.substr(place.find('/') + 1);
    if (!is_s3_name(out.bucket_) || place.find("//") != place.npos)
        return base::invalid_argument("--snapshot-s3-url " + options.url +
                                      ": expected s3://BUCKET/PREFIX");
    if (options.region.empty()) options.region = "us-east-1";
    if (!is_s3_name(options.region))
        return base::invalid_argument("--snapshot-s3-region: expected a name such as eu-west-1");
    if (!options.compression.empty() && options.compression != "gzip" &&
        options.compression != "none")
        return base::invalid_argument("--snapshot-s3-compression: expected gzip or none");
    if (!options.encryption.empty() && encryption_headers(options.encryption).empty())
        return base::invalid_argument(
            "--snapshot-s3-encryption: expected AES256, aws:kms or aws:kms:KEY");
    // Amazon's wildcard certificate does not cover a bucket with dots.
    if (options.addressing.empty())
        options.addressing = options.endpoint.empty() && out.bucket_.find('.') == std::string::npos
                                 ? "virtual"
                                 : "path";
    if (options.endpoint.empty())
        options.endpoint = fmt::format("https://s3.{}.amazonaws.com", options.region);
    if (options.endpoint.ends_with('/')) options.endpoint.pop_back();
    const auto server = net::Endpoint::parse(options.endpoint, &out.uses_tls_);
    if (!server || !options.endpoint.starts_with("http") ||
        std::ranges::count(options.endpoint, '/') != 2 ||
        options.endpoint.find('@') != std::string::npos)
        return base::invalid_argument(
            "--snapshot-s3-endpoint: expected https://HOST[:PORT] or http://HOST[:PORT]");
    out.server_ = *server;
    if (options.addressing == "path")
        out.root_ = "/" + out.bucket_;
    else if (options.addressing == "virtual")
        out.server_.host.insert(0, out.bucket_ + ".");
    else
        return base::invalid_argument("--snapshot-s3-addressing: expected path or virtual");
    if (out.uses_tls_) {
        TRY(out.proxy_, options.proxy.or_environment().proxy());
    }
    out.options_ = std::move(options);
    out.stop_ = std::move(stop);
    return out;
}

base::Result<net::Response> S3Bucket::send(S3Request request) const {
    const std::string what = request.method + " " + url(request.path);
    request.path = root_ + "/" + (request.path.empty() ? "" : prefix_ + request.path);
    std::string host = server_.to_string();
    if (server_.port == (uses_tls_ ? 443 : 80)) host.erase(host.rfind(':'));
    request.headers["host"] = host;
    // A bucket with Object Lock requires a checksum, and every server knows this one.
    if (request.method == "PUT") request.headers["content-md5"] = content_md5(request.body);
    net::ClientOptions client{.endpoint = server_,
                              .protocol = net::Protocol::kHttp1,
                              .max_response_bytes = 2 * kPartBytes};
    client.proxy = proxy_;
    if (uses_tls_) client.tls.emplace().ca.file = options_.ca_file;
    base::Retry retry({.first = base::Millis(128 + std::uint8_t(base::random_bytes(1)[0]) / 2)});
    for (int attempt = 1;; ++attempt) {
        TRY(const S3Credentials credentials, read_s3_credentials(options_.credentials_file));
        auto response = base::run_blocking<net::Response>([&](base::Loop& loop) {
            return send_until_stopped(
                &loop, client,
                sign_s3_request(request, credentials, options_.region, std::time(nullptr)), stop_);
        });
        const base::Status status = response ? s3_status(request, *response) : response.error();
        if (status) return response;
        if (status.error().code == base::Code::kFailedPrecondition || attempt == kS3Attempts ||
            !sleep_unless_stopped(retry.next_pause(), stop_))
            return status.error().with_context(what);
    }
}

base::Result<std::vector<S3Bucket::Object>> S3Bucket::list(const std::string& start) const {
    S3Request request{.query = {{"list-type", "2"}, {"prefix", prefix_ + start}}};
    std::vector<Object> out;
    for (;;) {
        TRY(const auto response, send(request));
        TRY(const Xml page, parse_xml(response.text(), "ListBucketResult"));
        for (const auto& [tag, item] : page)
            if (const std::string key = item.get("Key", "");
                tag == "Contents" && key.starts_with(prefix_ + start))
                out.push_back({key.substr(prefix_.size()), item.get<std::uint64_t>("Size", 0),
                               item.get("LastModified", "")});
        if (page.get("IsTruncated", "") != "true") break;
        const std::string next = page.get("NextContinuationToken", "");
        if (next.empty() || next == std::exchange(request.query["continuation-token"], next))
            return base::unavailable("the list of " + url(start) +
                                     " is truncated, and has no new continuation token");
    }
    std::ranges::sort(out, {}, &Object::name);
    return out;
}

base::Status S3Bucket::upload(const std::string& name, std::string_view bytes) const {
    const auto headers = encryption_headers(options_.encryption);
    if (bytes.size() <= kPartBytes) {
        TRY_VOID(
            send({.method = "PUT", .path = name, .headers = headers, .body = std::string(bytes)}));
        return {};
    }
    TRY(const auto response,
        send({.method = "POST", .path = name, .query = {{"uploads", ""}}, .headers = headers}));
    TRY(const Xml created, parse_xml(response.text(), "InitiateMultipartUploadResult"));
    const std::string id = created.get("UploadId", "");
    if (id.empty()) return base::unavailable("the S3 server returned no UploadId for " + url(name));
    auto done = upload_parts(name, bytes, id);
    if (!done) (void)send({.method = "DELETE", .path = name, .query = {{"uploadId", id}}});
    return done;
}

base::Status S3Bucket::upload_parts(const std::string& name, std::string_view bytes,
                                    const std::string& id) const {
    const std::size_t size = std::max(kPartBytes, bytes.size() / kMaxParts + 1);
    std::string parts;
    for (std::size_t at = 0; at < bytes.size(); at += size) {
        if (stop_.stop_requested()) return base::cancelled("the server is shutting down");
        const std::string number = std::to_string(at / size + 1);
        TRY(const auto response, send({.method = "PUT",
                                       .path = name,
                                       .query = {{"partNumber", number}, {"uploadId", id}},
                                       .body = std::string(bytes.substr(at, size))}));
        parts += fmt::format("<Part><ETag>{}</ETag><PartNumber>{}</PartNumber></Part>",
                             response.headers.get("etag"), number);
    }
    TRY(const auto response,
        send({.method = "POST",
              .path = name,
              .query = {{"uploadId", id}},
              .headers = {{"content-type", "application/xml"}},
              .body = "<CompleteMultipartUpload>" + parts + "</CompleteMultipartUpload>"}));
    TRY_VOID(parse_xml(response.text(), "CompleteMultipartUploadResult"));
    return {};
}

base::Status S3Bucket::download(const std::string& name, int fd) const {
    S3Request request{.path = name};
    for (std::uint64_t at = 0, total = 1; at < total;) {
        request.headers["range"] = fmt::format("bytes={}-{}", at, at + kPartBytes - 1);
        TRY(const auto response, send(request));
        if (response.status == 200 && at == 0) return base::write_all(fd, response.text(), name);
        const std::string range(response.headers.get("content-range"));
        if (!range.starts_with(fmt::format("bytes {}-", at)) || response.text().empty())
            return base::unavailable("the S3 server returned the wrong range of " + url(name));
        total = std::strtoull(&range[range.find('/') + 1], nullptr, 10);
        if (response.headers.has("etag"))
            request.headers["if-match"] = response.headers.get("etag");
        TRY_VOID(base::write_all(fd, response.text(), name));
        at += response.text().size();
    }
    return {};
}

base::Status S3Bucket::remove(const std::string& name) const {
    CHECK(!name.empty(), "an empty name would delete the bucket");
    TRY_VOID(send({.method = "DELETE", .path = name}));
    return {};
}

}  // namespace tools
