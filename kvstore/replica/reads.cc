#include "kvstore/replica/reads.h"

#include "base/planted.h"

namespace kvstore {

void Reads::add(base::Millis deadline, Callback done, bool awaits_apply) {
    ++live_;
    unasked_.push_back({deadline, std::move(done), awaits_apply});
}

std::uint64_t Reads::next_context(base::Millis now, base::Millis patience) {
    if (base::planted(base::PlantedBug::kReadStartsOver)) patience = base::Millis(250);
    if (unasked_.empty() && (asked_.empty() || asked_at_ > now - patience)) return 0;
    asked_at_ = now;
    ++last_context_;
    if (!unasked_.empty()) asked_[last_context_].swap(unasked_);
    return last_context_;
}

void Reads::answered(std::uint64_t context, raft::Index index) {
    if (context > last_context_) return;  // of an earlier process
    if (context < last_context_ && base::planted(base::PlantedBug::kReadStartsOver)) return;
    for (; !asked_.empty() && asked_.begin()->first <= context; asked_.erase(asked_.begin()))
        for (Waiting& w : asked_.begin()->second)
            confirmed_[w.awaits_apply ? index : raft::Index(0)].push_back(std::move(w));
}

std::vector<Reads::Callback> Reads::take_ready(raft::Index applied) {
    std::vector<Callback> out;
    while (!confirmed_.empty() && confirmed_.begin()->first <= applied) {
        for (Waiting& w : confirmed_.begin()->second)
            out.push_back(std::move(w.done));
        confirmed_.erase(confirmed_.begin());
    }
    live_ -= out.size();
    return out;
}

void Reads::expire(std::deque<Waiting>* reads, base::Millis now, std::vector<Callback>* out) {
    std::deque<Waiting> kept;
    for (Waiting& w : *reads) {
        if (w.deadline <= now) {
            out->push_back(std::move(w.done));
        } else {
            kept.push_back(std::move(w));
        }
    }
    reads->swap(kept);
}

std::vector<Reads::Callback> Reads::take_expired(base::Millis now) {
    std::vector<Callback> out;
    expire(&unasked_, now, &out);
    const auto expire_all = [&](auto& batches) {
        for (auto& [key, reads] : batches)
            expire(&reads, now, &out);
        std::erase_if(batches, [](const auto& batch) { return batch.second.empty(); });
    };
    expire_all(asked_);
    expire_all(confirmed_);
    live_ -= out.size();
    return out;
}

std::vector<Reads::Callback> Reads::take_all() {
    return take_expired(base::Millis::max());
}

}  // namespace kvstore
