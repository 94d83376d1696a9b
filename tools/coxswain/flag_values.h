#pragma once
// What the values of flags must be. Each failure is InvalidArgument and names the flag.

#include <string>

#include "base/duration.h"
#include "base/result.h"

namespace tools {

// True for 127.0.0.0/8, ::1 and "localhost".
bool is_loopback(const std::string& host);
// host:port or a URL; with `insecure`, on loopback.
base::Status check_address(const std::string& text, const char* flag_name, bool insecure = false);

base::Status check_file(const std::string& path, const char* flag_name);
// The same, but `path` may be empty.
base::Status check_file_if_said(const std::string& path, const char* flag_name);
// The same for a file that must also load as a CA bundle.
base::Status check_ca_file(const std::string& path, const char* flag_name);
// Both are unset, or they load and match. Their flags are `name` with the suffixes.
base::Status check_pair(const std::string& certificate, const std::string& key,
                        const std::string& name, const char* certificate_suffix = "-cert-file",
                        const char* key_suffix = "-key-file");

}  // namespace tools
