#include "kvstore/mvcc/response_memory.h"

#include <algorithm>
#include <utility>

namespace kvstore {

base::Error response_too_large() {
    return {base::Code::kResourceExhausted,
            "etcdserver: response is too large for this member's memory; read fewer keys at a "
            "time, with a limit or with RangeStream"};
}

base::Error response_too_large_after(const std::string& outcome) {
    return {base::Code::kResourceExhausted,
            "etcdserver: response is too large for this member's memory, but " + outcome};
}

std::shared_ptr<const std::string> ResponseMemory::hold(std::string bytes) {
    const std::size_t size = bytes.capacity();
    if (size <= kUncountedBytes) return std::make_shared<const std::string>(std::move(bytes));
    used_bytes_ += size;
    return {new std::string(std::move(bytes)),
            [self = shared_from_this(), size](const std::string* held) {
                delete held;
                self->used_bytes_ -= size;
            }};
}

ResponseBudget::ResponseBudget(std::shared_ptr<ResponseMemory> memory)
    : memory_(std::move(memory)), is_spent_(memory_ == nullptr) {}

ResponseBudget::~ResponseBudget() {
    if (memory_ && reserved_bytes_ > 0) memory_->used_bytes_ -= reserved_bytes_;
}

bool ResponseBudget::take(std::size_t bytes) {
    if (is_spent_) return false;
    taken_bytes_ += bytes;
    if (taken_bytes_ <= reserved_bytes_ + ResponseMemory::kUncountedBytes) return true;
    const std::size_t more = taken_bytes_ - std::exchange(reserved_bytes_, taken_bytes_);
    const std::size_t limit = memory_->limit_bytes_;
    const std::size_t grace = taken_bytes_ <= ResponseMemory::kSmallBytes ? limit / 2 : 0;
    const std::size_t used = memory_->used_bytes_ += more;
    is_spent_ = used > limit + grace || taken_bytes_ > ResponseMemory::kLargestBytes;
    return !is_spent_;
}

void ResponseBudget::give_back(std::size_t bytes) {
    taken_bytes_ -= std::min(bytes, taken_bytes_);
}

}  // namespace kvstore
