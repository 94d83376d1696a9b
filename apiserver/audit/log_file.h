#pragma once
// LogFile: a file of lines that only its owner reads. A full one is renamed as kube-apiserver does
// it (audit-2006-01-02T15-04-05.000.log), and old ones are removed. Blocking; one thread at a time.
// Another thread compresses the renamed files.

#include <memory>
#include <string_view>

#include "apiserver/audit/options.h"
#include "base/result.h"

namespace apiserver::audit {

class LogFile {
  public:
    explicit LogFile(Options options);

    // Whole or not at all, and not synced. The file is opened each time, so that others may move or
    // remove it.
    base::Status append(std::string_view lines) const;

  private:
    class Compressor;

    base::Status rotate() const;

    Options options_;
    std::shared_ptr<Compressor> compressor_;  // null without --audit-log-compress
};

}  // namespace apiserver::audit
