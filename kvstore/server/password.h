#pragma once
// Passwords as records that can be checked and not be turned back: bcrypt at etcd's default cost,
// so that users may come from etcd and go there with a snapshot. Slow on purpose (some 50 ms): not
// on a loop. Any thread.

#include <string>
#include <string_view>

#include "base/result.h"

namespace kvstore {

// InvalidArgument if bcrypt would ignore a part of it: after a zero byte, or beyond 72 bytes. Fast.
base::Status check_new_password(std::string_view text);
// "$2b$10$", salt and hash, in 60 characters. `cost`: 4 to 15; a step takes twice the time, and 10
// is etcd's default. Fails as check_new_password() does, or with Internal if a library does.
base::Result<std::string> hash_password(std::string_view password, int cost = 10);
// Whether it is such a record, that is checked within a few seconds. Fast.
bool is_password_record(std::string_view record);
// False where is_password_record() is, and for an empty password: it opens nothing, even where one
// was hashed. Only the first 72 bytes count, because a longer one could once be set.
bool password_matches(std::string_view password, std::string_view record);
// A record that no password matches and that takes as long to check: for users that do not exist.
const std::string& impossible_password();

}  // namespace kvstore
