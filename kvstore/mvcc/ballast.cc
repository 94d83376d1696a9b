#include "kvstore/mvcc/ballast.h"

#include <utility>

#include "base/log.h"

namespace kvstore {

Ballast::Ballast(Files& files, std::string path)
    : files_(files), path_(std::move(path)), there_(files_.exists(path_)) {}

void Ballast::make() {
    if (!there_) there_ = files_.reserve(path_, kBytes).has_value();
}

bool Ballast::give_up() {
    if (!there_.exchange(false)) return false;
    LOG_WARN("kvstore", "the disk is full; releasing the reserve file {}", path_);
    return files_.remove_all(path_).has_value();
}

}  // namespace kvstore
