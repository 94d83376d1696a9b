#pragma once
// A listener looks at its TLS files every two seconds. This is for a change that must not wait.

#include <atomic>

namespace net {

// Increment it after writing such a file. Each listener of this process then looks at its files
// before it accepts another connection. Any thread.
inline std::atomic<unsigned> g_tls_file_changes{0};

}  // namespace net
