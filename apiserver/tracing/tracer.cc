#include "apiserver/tracing/tracer.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <boost/algorithm/hex.hpp>

#include "api/codec/yaml_file.h"
#include "apiserver/audit/trail.h"
#include "apiserver/config/config_file.h"
#include "apiserver/config/files.pb.h"
#include "apiserver/config/server_id.h"
#include "apiserver/flow/ticket.h"
#include "apiserver/request/context.h"
#include "apiserver/tracing/otlp.pb.h"
#include "base/bytes.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/guarded.h"
#include "base/log.h"
#include "base/metrics.h"
#include "base/random.h"
#include "net/client.h"

namespace apiserver {

namespace {

constexpr int kAlwaysSampled = 1'000'000;

struct TraceContext {
    std::string trace_id;
    std::string span_id;
    bool is_sampled = false;

    // Empty if the header is invalid.
    static TraceContext parse(std::string_view header) {
        if (!is_traceparent(header)) return {};
        const auto bytes = [header](std::size_t at, std::size_t digits) {
            return boost::algorithm::unhex(std::string(header.substr(at, digits)));
        };
        return {bytes(3, 32), bytes(36, 16), (bytes(53, 2).front() & 1) != 0};
    }
};

// Clients choose these texts, and a collector rejects a whole batch for invalid UTF-8.
std::string span_text(std::string_view text) {
    std::string out(text.substr(0, 256));
    std::ranges::replace_if(
        out, [](char c) { return c < ' ' || c > '~'; }, '?');
    return out;
}

template <class Owner>
otlp::Attribute::Value* add_attribute(Owner* owner, const std::string& key) {
    otlp::Attribute* attribute = owner->add_attributes();
    attribute->set_key(key);
    return attribute->mutable_value();
}

std::string span_name(std::string_view method, const RequestInfo& info) {
    if (!info.is_resource) return std::string(method);
    return fmt::format("{} /{}/{}{}/{}{}{}", method,
                       info.api_group.empty() ? "api" : "apis/" + info.api_group, info.api_version,
                       info.namespace_.empty() ? "" : "/namespaces/{:namespace}", info.resource,
                       info.name.empty() ? "" : "/{:name}",
                       info.subresource.empty() ? "" : "/" + info.subresource);
}

otlp::Span make_span(const RequestContext& context, std::chrono::nanoseconds duration) {
    constexpr int kServerKind = 2;
    constexpr int kErrorStatus = 2;
    net::Exchange& exchange = *context.exchange;
    const auto own = TraceContext::parse(context.traceparent);
    const auto parent = TraceContext::parse(exchange.header("traceparent"));
    otlp::Span span;
    span.set_trace_id(own.trace_id);
    span.set_id(own.span_id);
    if (parent.trace_id == own.trace_id) span.set_parent_id(parent.span_id);
    span.set_name(span_text(span_name(exchange.method(), context.info)));
    span.set_kind(kServerKind);
    const std::chrono::nanoseconds now = base::system_now().time_since_epoch();
    span.set_start_nanos(static_cast<std::uint64_t>((now - duration).count()));
    span.set_end_nanos(static_cast<std::uint64_t>(now.count()));
    if (exchange.status() >= 500) span.mutable_status()->set_code(kErrorStatus);
    add_attribute(&span, "http.request.method")->set_text(span_text(exchange.method()));
    add_attribute(&span, "http.response.status_code")->set_number(exchange.status());
    add_attribute(&span, "url.path")->set_text(span_text(context.info.path));
    add_attribute(&span, "user_agent.original")->set_text(span_text(exchange.header("user-agent")));
    if (context.trail) add_attribute(&span, "audit-id")->set_text(span_text(context.trail->id()));
    const auto add_time = [&](const char* phase, std::chrono::nanoseconds time) {
        if (time.count() > 0)
            add_attribute(&span, fmt::format("coxswain.{}_ns", phase))->set_number(time.count());
    };
    for (std::size_t i = 0; i < flow::kPhaseNames.size(); ++i)
        add_time(flow::kPhaseNames.at(i), context.ticket->time_in(static_cast<flow::Phase>(i)));
    add_time("webhooks", context.webhook_time);
    return span;
}

class OtlpTracer final : public Tracer {
  public:
    OtlpTracer(base::Loop& loop, net::Endpoint collector, int rate)
        : rate_(static_cast<std::uint64_t>(rate)),
          channel_(loop, {.endpoints = {std::move(collector)}, .ping_interval = base::Millis(0)}),
          timer_(loop) {
        timer_.every(base::Millis(500), [this] { flush(); });
    }

    std::string sample(const RequestContext& context) const override {
        thread_local base::Random random(base::entropy64());
        TraceContext trace;
        // Any other client could otherwise make the server trace all of its requests.
        if (context.user.in_group(kMastersGroup) || context.user.in_group("system:monitoring"))
            trace = TraceContext::parse(context.exchange->header("traceparent"));
        if (trace.trace_id.empty() && random.chance(rate_, kAlwaysSampled))
            trace = {base::random_bytes(16), "", true};
        if (!trace.is_sampled) return {};
        return fmt::format("00-{}-{}-01", base::hex_encode(trace.trace_id),
                           base::hex_encode(base::random_bytes(8)));
    }

    void record(const RequestContext& context, std::chrono::nanoseconds duration) override {
        constexpr int kMaxQueuedSpans = 2048;  // within gRPC's default limit of 4 MiB
        otlp::Span span = make_span(context, duration);
        const auto queue = queue_.lock();
        if (queue->spans_size() >= kMaxQueuedSpans)
            dropped_.add();
        else
            *queue->add_spans() = std::move(span);
    }

  private:
    // A call's callback may outlive the tracer.
    struct Sending {
        bool is_active = false;
        bool is_failing = false;
    };

    void flush() {
        if (sending_->is_active) return;
        otlp::ResourceSpans batch;
        queue_.lock()->Swap(batch.mutable_scope());
        const auto count = static_cast<std::uint64_t>(batch.scope().spans_size());
        if (count == 0) return;
        add_attribute(batch.mutable_resource(), "service.name")->set_text("apiserver");
        add_attribute(batch.mutable_resource(), "service.instance.id")->set_text(api_server_id());
        std::string request;
        base::append_field(&request, 1, batch.SerializeAsString());
        sending_->is_active = true;
        const auto done = [sending = sending_, &dropped = dropped_,
                           count](const base::Result<std::string>& sent) {
            sending->is_active = false;
            if (!sent) dropped.add(count);
            if (!std::exchange(sending->is_failing, !sent) && !sent)
                LOG_WARN("apiserver",
                         "cannot send spans to the endpoint of --tracing-config-file: {}",
                         sent.error().message);
        };
        channel_.call_async("/opentelemetry.proto.collector.trace.v1.TraceService/Export", request,
                            base::Millis(10'000), {}, done);
    }

    const std::uint64_t rate_;
    base::Counter& dropped_ = base::metrics().counter(
        "coxswain_trace_spans_dropped_total", "Number of spans that did not reach the collector.");
    base::Guarded<otlp::ResourceSpans::Scope> queue_;
    const std::shared_ptr<Sending> sending_ = std::make_shared<Sending>();
    net::GrpcChannel channel_;
    base::Timer timer_;
};

// From a gRPC target name.
base::Result<net::Endpoint> collector_endpoint(std::string target) {
    if (RE2::Replace(&target, "^unix-abstract:(//)?", "unix:@") ||
        RE2::Replace(&target, "^unix:(//)?", "unix:"))
        return net::Endpoint{target, 0};
    RE2::Replace(&target, "^dns:///?", "");
    if (target.find('/') != std::string::npos)
        return base::invalid_argument("expected HOST:PORT or unix://PATH");
    return net::Endpoint::parse(target.empty() ? "localhost:4317" : target);
}

}  // namespace

bool is_traceparent(std::string_view header) {
    constexpr std::string_view kShape = "xx-xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx-xxxxxxxxxxxxxxxx-xx";
    const auto fits = [](char c, char shape) {
        return shape == '-' ? c == '-' : (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
    };
    // Neither ID may be zero.
    return std::ranges::equal(header, kShape, fits) && header.find_first_not_of('0', 3) < 35 &&
           header.find_first_not_of('0', 36) < 52;
}

base::Result<std::unique_ptr<Tracer>> Tracer::open(base::Loop& loop, const std::string& path,
                                                   const Egress& egress) {
    if (path.empty()) return std::unique_ptr<Tracer>();
    TRY(const std::string text, base::read_file(path));
    files::TracingConfiguration file;
    TRY_VOID(parse_config(text, config_versions("TracingConfiguration"), &file));
    TRY_VOID(api::read_yaml_file(text, path));
    const int rate = file.samplingratepermillion();
    if (rate < 0 || rate > kAlwaysSampled)
        return base::invalid_argument("samplingRatePerMillion: must be from 0 to 1000000");
    auto collector = collector_endpoint(file.endpoint());
    if (!collector) return collector.error().with_context("endpoint");
    if (egress.control_plane != egress.https)
        return base::invalid_argument(
            "spans cannot be sent through the controlplane proxy of --egress-selector-config-file");
    return std::unique_ptr<Tracer>(std::make_unique<OtlpTracer>(loop, std::move(*collector), rate));
}

}  // namespace apiserver
