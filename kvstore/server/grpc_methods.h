#pragma once
// How the services of a member register their methods: bytes in, a message, the caller found out, a
// message or an error, bytes out. In the services' .cc files only.

#include <memory>
#include <string>
#include <type_traits>

#include "kvstore/node/node.h"
#include "kvstore/server/gate.h"
#include "kvstore/server/store_metrics.h"
#include "net/grpc.h"

namespace kvstore {

inline base::Awaitable<void> refuse(std::shared_ptr<net::GrpcStream> stream, base::Error why) {
    stream->finish(why);
    co_return;
}

inline base::Awaitable<void> serve_after_hold(std::shared_ptr<Gate> gate,
                                              net::GrpcService::Streaming handler,
                                              std::shared_ptr<net::GrpcStream> stream) {
    base::Status in;
    if (gate->guard().is_holding()) {
        auto hold = [gate](base::UniqueFunction<void(base::Status)> resume) {
            gate->guard().hold(std::move(resume));
        };
        in = co_await base::suspend<base::Status>(std::move(hold));
    }
    if (in) in = gate->admits(*stream);
    if (!in) co_return stream->finish(in.error());
    co_await handler(std::move(stream));
}

// A table of methods whose handlers get the calls that the gate admits.
struct GatedService {
    net::GrpcService& service;
    std::shared_ptr<Gate> gate;

    template <class Handler>
    void unary(std::string path, Handler handler) {
        auto run = [gate = gate, h = std::move(handler)](std::shared_ptr<net::GrpcCall> call,
                                                         std::string_view message) {
            StoreMetrics::count_request(false, call->metadata("client-api-version"));
            if (auto in = gate->admits(*call); !in) return call->fail(in.error());
            if (!gate->guard().is_holding()) return h(std::move(call), message);
            gate->guard().hold([gate, h, call, copy = std::string(message)](base::Status in) {
                if (in) in = gate->admits(*call);
                if (!in) return call->fail(in.error());
                h(call, copy);
            });
        };
        service.unary(std::move(path), std::move(run));
    }
    void streaming(std::string path, net::GrpcService::Streaming handler) {
        auto run = [gate = gate, h = std::move(handler)](std::shared_ptr<net::GrpcStream> stream) {
            StoreMetrics::count_request(true, stream->metadata("client-api-version"));
            if (auto in = gate->admits(*stream); !in) return refuse(std::move(stream), in.error());
            if (gate->guard().is_holding()) return serve_after_hold(gate, h, std::move(stream));
            return h(std::move(stream));
        };
        service.streaming(std::move(path), std::move(run));
    }
};

// A message behind room for gRPC's prefix, so that it is serialized once, in its place.
template <class T>
std::string framed(const T& message) {
    std::string frame(net::kGrpcPrefix, '\0');
    (void)message.AppendToString(&frame);  // it fails only above 2 GiB
    net::grpc_fill_prefix(&frame);
    return frame;
}

template <class T>
void answer(net::GrpcCall& call, const base::Result<T>& result, Node& node) {
    if (!result) return call.fail(result.error());
    if (result->ByteSizeLong() <= ResponseMemory::kUncountedBytes)
        return call.respond_frame(framed(*result));
    call.respond_frame(std::string(net::kGrpcPrefix, '\0'),
                       {node.machine().response_memory()->hold(result->SerializeAsString())});
}

inline base::Error unreadable_message() {
    return base::invalid_argument("cannot decode the request message");
}

// A unary method: `handle(request, done)` or `handle(request, done, caller)`.
template <class Request, class Response, class Handle>
void unary(GatedService& gated, std::string path, Handle handle) {
    auto run = [handle, gate = gated.gate](std::shared_ptr<net::GrpcCall> call,
                                           std::string_view message) {
        Request request;
        if (!request.ParseFromArray(message.data(), static_cast<int>(message.size())))
            return call->fail(unreadable_message());
        auto& asked = *call;
        auto resolved = [handle, node = &gate->node(), call = std::move(call), has_leader = gate->knows_leader(),
                         r = std::move(request)](base::Result<Caller> caller) mutable {
            if (!caller) return call->fail(caller.error());
            // A write that waits for a leader must not take effect long after its client has left.
            if (!has_leader) caller->has_left = [call] { return call->closed(); };
            auto done = [node, call = std::move(call)](base::Result<Response> result) {
                answer(*call, result, *node);
            };
            if constexpr (std::is_invocable_v<Handle, Request, Done<Response>, Caller>)
                handle(std::move(r), std::move(done), std::move(*caller));
            else
                handle(std::move(r), std::move(done));
        };
        gate->resolve(asked, std::move(resolved));
    };
    gated.unary(std::move(path), std::move(run));
}

template <class Request, class Response>
void unary(GatedService& gated, std::string path, Node& node,
           void (Node::*method)(Request, Done<Response>)) {
    unary<Request, Response>(gated, std::move(path),
                             [&node, method](Request request, Done<Response> done) {
                                 (node.*method)(std::move(request), std::move(done));
                             });
}

template <class Request, class Response>
void unary(GatedService& gated, std::string path, Node& node,
           void (Node::*method)(Request, Done<Response>, Caller)) {
    unary<Request, Response>(gated, std::move(path),
                             [&node, method](Request request, Done<Response> done, Caller caller) {
                                 (node.*method)(std::move(request), std::move(done),
                                                std::move(caller));
                             });
}

// A method of the node as something to await.
template <class Request, class Response>
base::Task<Response> call(Node* node, void (Node::*method)(Request, Done<Response>, Caller),
                          Request request, Caller caller) {
    auto start = [node, method, r = std::move(request),
                  c = std::move(caller)](Done<Response> resolve) mutable {
        (node->*method)(std::move(r), std::move(resolve), std::move(c));
    };
    co_return co_await base::suspend<base::Result<Response>>(std::move(start));
}

// A method with one request and one answer whose work is a coroutine: `serve(stream, request)`
// answers base::Task<Response>. On the wire it is a unary one; the server joins it when it stops.
template <class Request, class Response, class Serve>
base::Awaitable<void> serve_one(std::shared_ptr<net::GrpcStream> stream, Serve serve) {
    auto message = co_await stream->read();
    Request request;
    if (!message) co_return stream->finish(message.error());
    if (!*message || !request.ParseFromString(**message))
        co_return stream->finish(unreadable_message());
    base::Result<Response> response = co_await serve(stream, std::move(request));
    if (!response) co_return stream->finish(response.error());
    if (auto sent = stream->write_frame(net::share(framed(*response))); !sent)
        co_return stream->finish(sent.error());
    stream->finish();
}

}  // namespace kvstore
