#pragma once
// The two programs that controller-runtime's envtest starts, `kube-apiserver` and `etcd`: coxswain
// is them when it is called by these names (docs/envtest.md). They take the flags of their models
// that matter to tests, keep the store in clear text, and end with the process that started them,
// however that ends.

#include <string_view>

namespace tools {

// Whether `argv0`, a path or a name, calls one of them.
bool is_envtest_program(std::string_view argv0);

// main() of the one that argv[0] calls.
int run_envtest_program(int argc, char** argv);

}  // namespace tools
