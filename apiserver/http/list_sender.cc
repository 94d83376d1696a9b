#include "apiserver/http/list_sender.h"

#include <algorithm>
#include <boost/container_hash/hash.hpp>

#include "api/status.h"
#include "apiserver/flow/ticket.h"
#include "apiserver/http/pretty.h"

namespace apiserver {
namespace {

constexpr std::size_t kListPieceBytes = 64 << 10;

bool is_long(const std::vector<CachedPtr>& items) {
    std::size_t bytes = 0;
    return std::ranges::any_of(
        items, [&](const CachedPtr& item) { return (bytes += item->size()) >= LongAnswer::kLong; });
}

class ListSender {
  public:
    ListSender(const std::shared_ptr<RequestContext>& context, std::vector<CachedPtr> items,
               ListFormat format, SharedPieces* shared)
        : context_(*context),
          items_(std::move(items)),
          format_(std::move(format)),
          answer_(context, format_.content_type) {
        // A table shows ages, and indentation depends on what precedes it.
        if (context_.accepted.as == "Table" || format_.is_pretty || !is_long(items_)) return;
        shared_ = shared;
        key_ = {.resource = context_.resource,
                .generation = context_.resource->generation,
                .format = context_.accepted.format,
                .is_partial = !context_.accepted.as.empty(),
                .is_compressed = answer_.takes_gzip()};
        boost::hash_combine(key_.query_hash, context_.info.namespace_);
        for (const char* name : {"labelSelector", "fieldSelector", "limit"})
            boost::hash_combine(key_.query_hash, context_.info.param(name));
    }

    base::Task<void> send() { return shared_ != nullptr ? send_shared() : send_own(); }

  private:
    SharedPieces::Key key_at(std::size_t at) const {
        SharedPieces::Key out = key_;
        out.first = items_[at].get();
        out.begins_list = at == 0;
        return out;
    }

    // Appends one piece's worth of items, beginning with `at`. Returns where the next piece begins.
    base::Task<std::size_t> encode(std::size_t at, std::string* out) {
        const std::size_t full = out->size() + kListPieceBytes;
        while (at < items_.size() && out->size() < full) {
            if (base::turn_is_over()) co_await base::yield();
            const CachedPtr item = Cached::in_version(items_[at], *context_.resource);
            if (!item)
                co_return api::service_unavailable("the CRD's conversion changed during the list");
            if (at++ > 0) *out += format_.separator;
            CO_TRY_VOID(format_.append(*item, out));
            // After a changed object, this finds its way back to the pieces that exist.
            if (shared_ != nullptr && at < items_.size() && shared_->contains(key_at(at))) break;
        }
        co_return at;
    }

    // `to_measure`: only its number of items and its size are needed.
    base::Task<SharedPieces::PiecePtr> piece_at(std::size_t at, bool to_measure) {
        if (base::turn_is_over()) co_await base::yield();
        if (context_.exchange->closed()) co_return base::cancelled("the client has gone");
        if (auto found = shared_->find(key_at(at), std::span(items_).subspan(at))) co_return found;
        std::string plain;
        CO_TRY(const std::size_t end, co_await encode(at, &plain));
        auto piece = std::make_shared<SharedPieces::Piece>();
        piece->items.assign(items_.data() + at, items_.data() + end);
        piece->encoded.size = plain.size();
        if (!to_measure || shared_->has_room()) {
            piece->encoded = answer_.prepare(std::move(plain));
            shared_->add(key_at(at), piece);
        }
        co_return SharedPieces::PiecePtr(std::move(piece));
    }

    base::Task<void> send_shared() {
        if (format_.envelope) {
            std::size_t size = format_.begin.size();
            for (std::size_t at = 0; at < items_.size();) {
                CO_TRY(const auto piece, co_await piece_at(at, true));
                size += piece->encoded.size;
                at += piece->items.size();
            }
            format_.begin.insert(0, api::envelope_front(*format_.envelope, size));
        }
        CO_TRY_VOID(co_await answer_.add(std::move(format_.begin)));
        for (std::size_t at = 0; at < items_.size();) {
            CO_TRY(const auto piece, co_await piece_at(at, false));
            at = release(at, at + piece->items.size());
            CO_TRY_VOID(co_await answer_.add(piece->encoded));
        }
        co_return answer_.finish(format_.end);
    }

    // A list in protobuf is short here, and is encoded whole to learn its size.
    base::Task<void> send_own() {
        Indenter indenter;
        std::string out = std::move(format_.begin);
        for (std::size_t at = 0; at < items_.size();) {
            if (at > 0 && !format_.envelope) {
                if (format_.is_pretty) out = indenter.add(out);
                CO_TRY_VOID(co_await answer_.add(std::exchange(out, {})));
            }
            CO_TRY(const std::size_t end, co_await encode(at, &out));
            at = release(at, end);
        }
        if (format_.envelope) out.insert(0, api::envelope_front(*format_.envelope, out.size()));
        out += format_.end;
        if (format_.is_pretty) out = indenter.add(out) + "\n";
        co_return answer_.finish(out);
    }

    // A slow client must not keep old versions of the objects that it has been sent. Returns `end`.
    std::size_t release(std::size_t begin, std::size_t end) {
        std::fill(items_.data() + begin, items_.data() + end, nullptr);
        return end;
    }

    const RequestContext& context_;
    std::vector<CachedPtr> items_;
    ListFormat format_;
    LongAnswer answer_;
    SharedPieces* shared_ = nullptr;  // null if this list shares nothing
    SharedPieces::Key key_;
};

}  // namespace

base::Task<void> send_list(std::shared_ptr<RequestContext> context, std::vector<CachedPtr> items,
                           ListFormat format, SharedPieces* shared) {
    // Pieces of the response, and the compressor's state.
    constexpr std::size_t kBufferBytes = 512 << 10;
    context->ticket->hold(items.capacity() * sizeof(CachedPtr) + kBufferBytes);
    ListSender sender(context, std::move(items), std::move(format), shared);
    co_return co_await sender.send();
}

}  // namespace apiserver
