#pragma once
// What etcd's flags mean beyond their translation by hosts/upstream_flags/flags.tsv.

#include "tools/coxswain/config.h"

namespace tools {

// Those that `coxswain store` lacks.
void add_etcd_flags(CLI::App& app);

// After parsing. InvalidArgument names etcd's flag.
base::Status complete_etcd(const CLI::App& app, Config* config);

}  // namespace tools
