#pragma once
// What etcd's flags mean beyond their translation by hosts/upstream_flags/flags.tsv.

#include "hosts/upstream_flags/program.h"
#include "tools/coxswain/config.h"

namespace tools {

// After parsing. InvalidArgument names etcd's flag.
base::Status complete_etcd(ConfigReader& reader);

// etcd's --config-file: a YAML file whose keys are its flags, with those of TLS in two sections.
// Source: etcd's server/embed/config.go. Blocking; main thread.
// As translate_program(). If the flag or ETCD_CONFIG_FILE names a file, that replaces all other
// flags and variables, and its unknown keys get a warning. InvalidArgument names the file and the
// key or flag.
base::Result<hosts::upstream_flags::ProgramArguments> translate_etcd(
    hosts::upstream_flags::Invocation invocation);

}  // namespace tools
