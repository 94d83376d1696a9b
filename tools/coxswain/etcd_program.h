#pragma once
// What etcd's flags mean beyond their translation by hosts/upstream_flags/flags.tsv.

#include "tools/coxswain/config.h"

namespace tools {

// After parsing. InvalidArgument names etcd's flag.
base::Status complete_etcd(ConfigReader& reader);

}  // namespace tools
