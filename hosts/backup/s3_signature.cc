#include "hosts/backup/s3_signature.h"

#include <absl/strings/str_replace.h>
#include <fmt/chrono.h>
#include <openssl/hmac.h>

#include <boost/algorithm/string/replace.hpp>
#include <boost/algorithm/string/trim.hpp>
#include <sstream>

#include "base/ascii.h"
#include "base/bytes.h"
#include "base/sha256.h"
#include "base/text_file.h"

namespace tools {
namespace {

std::string hmac_sha256(const std::string& key, std::string_view text) {
    std::string out(base::kSha256Bytes, '\0');
    const auto* done = HMAC(EVP_sha256(), key.data(), int(key.size()),
                            reinterpret_cast<const unsigned char*>(text.data()), text.size(),
                            reinterpret_cast<unsigned char*>(out.data()), nullptr);
    CHECK(done != nullptr, "HMAC-SHA256 is available");
    return out;
}

std::string environment_value(const char* name, const char* fallback = "") {
    const char* value = std::getenv(name);
    return value != nullptr && *value != '\0' ? boost::trim_copy(std::string(value)) : fallback;
}

}  // namespace

base::Result<S3Credentials> read_s3_credentials(const std::string& file) {
    if (file.empty()) {
        S3Credentials out{environment_value("AWS_ACCESS_KEY_ID"),
                          environment_value("AWS_SECRET_ACCESS_KEY"),
                          environment_value("AWS_SESSION_TOKEN")};
        if (!out.access_key.empty() && !out.secret_key.empty()) return out;
        return base::invalid_argument(
            "set --snapshot-s3-credentials-file, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
    }
    const auto text = base::read_text(file);
    if (!text) return text.error().with_context("--snapshot-s3-credentials-file");
    if (text->find('\0') != text->npos) return base::invalid_argument(file + " is not UTF-8 text");
    const std::string profile = "[" + environment_value("AWS_PROFILE", "default") + "]";
    std::map<std::string, std::string> values;
    // A key that was copied from a web page may have a no-break space beside it.
    std::istringstream lines(absl::StrReplaceAll(*text, {{"\u00A0", " "}, {"\r", "\n"}}));
    bool is_in_profile = false;
    for (std::string line; std::getline(lines, line);) {
        boost::trim(line);
        if (line.starts_with('[')) is_in_profile = line.starts_with(profile);
        const auto separator = line.find_first_of("=:");
        if (!is_in_profile || separator == line.npos) continue;
        std::string value = boost::trim_copy(line.substr(separator + 1));
        if (value.starts_with('"') || value.starts_with('\''))
            value = value.substr(1, value.find(value[0], 1) - 1);
        else
            for (const char* comment : {" #", " ;", "\t#", "\t;"})
                value = boost::trim_copy(value.substr(0, value.find(comment)));
        values[base::to_lower(boost::trim_copy(line.substr(0, separator)))] = value;
    }
    for (const char* key : {"aws_access_key_id", "aws_secret_access_key"})
        if (values[key].empty())
            return base::invalid_argument(
                fmt::format("{}: the profile {} has no {}", file, profile, key));
    return S3Credentials{values["aws_access_key_id"], values["aws_secret_access_key"],
                         values["aws_session_token"]};
}

net::Request sign_s3_request(S3Request request, const S3Credentials& credentials,
                             const std::string& region, std::time_t now) {
    CHECK(request.headers.contains("host"));
    const std::string time = fmt::format("{:%Y%m%dT%H%M%SZ}", fmt::gmtime(now));
    const std::string payload = base::hex_encode(base::sha256(request.body));
    request.headers["x-amz-date"] = time;
    request.headers["x-amz-content-sha256"] = payload;
    if (!credentials.session_token.empty())
        request.headers["x-amz-security-token"] = credentials.session_token;

    net::Request out;
    const std::string path = boost::replace_all_copy(net::percent_encode(request.path), "%2F", "/");
    std::string query, headers, names;
    for (const auto& [name, value] : request.query)
        query += (query.empty() ? "" : "&") + name + "=" + net::percent_encode(value);
    for (const auto& [name, value] : request.headers) {
        out.headers.add(name, value);
        headers += name + ":" + value + "\n";
        names += (names.empty() ? "" : ";") + name;
    }
    const std::string canonical =
        fmt::format("{}\n{}\n{}\n{}\n{}\n{}", request.method, path, query, headers, names, payload);
    const std::vector<std::string> scope{time.substr(0, 8), region, "s3", "aws4_request"};
    std::string key = "AWS4" + credentials.secret_key;
    for (const auto& part : scope)
        key = hmac_sha256(key, part);
    const std::string signature =
        hmac_sha256(key, fmt::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", time, fmt::join(scope, "/"),
                                     base::hex_encode(base::sha256(canonical))));
    out.headers.add("authorization",
                    fmt::format("AWS4-HMAC-SHA256 Credential={}/{},SignedHeaders={},Signature={}",
                                credentials.access_key, fmt::join(scope, "/"), names,
                                base::hex_encode(signature)));
    out.method = request.method;
    out.target = query.empty() ? path : path + "?" + query;
    out.body = net::share(std::move(request.body));
    return out;
}

}  // namespace tools
