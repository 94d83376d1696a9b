#include "apiserver/http/list_sender.h"

#include <algorithm>
#include <boost/container_hash/hash.hpp>

#include "api/status.h"
#include "apiserver/flow/ticket.h"
#include "apiserver/http/pretty.h"

namespace apiserver {
namespace {

constexpr std::size_t kListPieceBytes = 64 << 10;

// Whether the response is certain to be long enough for compression.
bool is_long(const std::vector<CachedPtr>& items, bool is_metadata) {
    constexpr std::size_t kLeastMetadataBytes = 64;
    std::size_t bytes = 0;
    return std::ranges::any_of(items, [&](const CachedPtr& item) {
        bytes += !is_metadata          ? item->size()
                 : item->is_protobuf() ? item->sections().metadata(item->revision()).size()
                                       : kLeastMetadataBytes;
        return bytes >= LongAnswer::kLong;
    });
}

class ListSender {
  public:
    ListSender(const std::shared_ptr<RequestContext>& context, std::vector<CachedPtr> items,
               ListFormat format, SharedPieces* shared)
        : context_(*context),
          items_(std::move(items)),
          format_(std::move(format)),
          answer_(context, format_.content_type),
          is_long_(is_long(items_, false)) {
        // The ages in a table depend on the time, and indentation on what precedes it.
        if (!is_long_ || context_.accepted.as == "Table" || format_.is_pretty) return;
        if (!context_.accepted.as.empty() && !is_long(items_, true)) return;
        shared_ = shared;
        key_ = {.resource = context_.resource,
                .generation = context_.resource->generation,
                .format = context_.accepted.format,
                .metadata_version = context_.accepted.as_version,
                .is_compressed = answer_.takes_gzip()};
        boost::hash_combine(key_.query_hash, context_.info.namespace_);
        for (const char* name : {"labelSelector", "fieldSelector", "limit"})
            boost::hash_combine(key_.query_hash, context_.info.param(name));
    }

    base::Task<void> send() {
        if (format_.envelope && is_long_) CO_TRY_VOID(co_await add_envelope());
        auto sending = shared_ != nullptr ? send_shared() : send_own();
        co_return co_await std::move(sending);
    }

  private:
    std::span<const CachedPtr> piece_items(std::size_t at) const {
        const auto rest = std::span(items_).subspan(at);
        return rest.first(SharedPieces::first_piece(rest));
    }

    base::Task<void> encode(std::span<const CachedPtr> items, std::string* out) {
        for (const CachedPtr& stored : items) {
            if (base::turn_is_over()) co_await base::yield();
            const CachedPtr item = Cached::in_version(stored, *context_.resource);
            if (!item)
                co_return api::service_unavailable("the CRD's conversion changed during the list");
            if (&stored != items_.data()) *out += format_.separator;
            CO_TRY_VOID(format_.append(*item, out));
        }
        co_return base::Status();
    }

    // With `size_only`, it compresses nothing, and the piece may lack its bytes.
    base::Task<LongAnswer::Piece> piece_of(std::span<const CachedPtr> items, bool size_only) {
        if (base::turn_is_over()) co_await base::yield();
        if (context_.exchange->closed()) co_return base::cancelled("the client has gone");
        SharedPieces::Key key = key_;
        key.first = items.front().get();
        key.begins_list = items.data() == items_.data();
        const auto found = shared_ != nullptr ? shared_->find(key, items) : std::nullopt;
        if (found && (found->bytes || size_only)) co_return *found;
        std::string plain;
        CO_TRY_VOID(co_await encode(items, &plain));
        LongAnswer::Piece piece{.size = plain.size()};
        if (shared_ == nullptr) co_return piece;
        if (!size_only || !key.is_compressed) piece = answer_.prepare(std::move(plain));
        shared_->add(key, items, piece);
        co_return piece;
    }

    // The envelope begins with the size of the whole list, so pieces that are not shared are
    // encoded twice.
    base::Task<void> add_envelope() {
        std::size_t size = format_.begin.size();
        for (std::size_t at = 0; at < items_.size();) {
            const auto items = piece_items(at);
            CO_TRY(const auto piece, co_await piece_of(items, true));
            size += piece.size;
            at += items.size();
        }
        format_.begin.insert(0, api::envelope_front(format_.envelope.value(), size));
        format_.envelope.reset();
        co_return base::Status();
    }

    base::Task<void> send_shared() {
        CO_TRY_VOID(co_await answer_.add(std::move(format_.begin)));
        for (std::size_t at = 0; at < items_.size();) {
            const auto items = piece_items(at);
            CO_TRY(auto piece, co_await piece_of(items, false));
            at = release(at, at + items.size());
            CO_TRY_VOID(co_await answer_.add(std::move(piece)));
        }
        co_return answer_.finish(format_.end);
    }

    // A list that still needs its envelope is short, and is encoded whole.
    base::Task<void> send_own() {
        Indenter indenter;
        std::string out = std::move(format_.begin);
        for (std::size_t at = 0; at < items_.size();) {
            if (out.size() >= kListPieceBytes && !format_.envelope) {
                if (format_.is_pretty) out = indenter.add(out);
                CO_TRY_VOID(co_await answer_.add(std::exchange(out, {})));
            }
            CO_TRY_VOID(co_await encode(std::span(items_).subspan(at, 1), &out));
            at = release(at, at + 1);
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
    bool is_long_;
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
