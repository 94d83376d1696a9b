#pragma once
// What kube-apiserver's flags --audit-… say.

#include <string>

namespace apiserver::audit {

struct Options {
    std::string policy_file;
    std::string path;  // "": there is no audit log; "-": standard output
    // Of one file, and of the files that were full. 0: no limit.
    unsigned max_size_mib = 100;
    unsigned max_backups = 100;
    unsigned max_age_days = 366;
};

}  // namespace apiserver::audit
