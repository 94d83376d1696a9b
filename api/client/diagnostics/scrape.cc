#include "api/client/diagnostics/scrape.h"

#include <google/protobuf/unknown_field_set.h>
#include <google/protobuf/wire_format_lite.h>

#include <bit>
#include <charconv>
#include <cmath>

#include "api/release.h"
#include "base/ascii.h"
#include "base/bytes.h"

namespace api {
namespace {

// The field numbers are those of io.prometheus.client, in its metrics.proto.
using ProtoFields = google::protobuf::UnknownFieldSet;

double sample_value(std::string_view text) {
    double out = 0;
    std::from_chars(text.begin(), text.end(), out);
    return out;
}

bool prefers_protobuf(std::string_view accept) {
    bool is_protobuf = false;
    for (double best = 0; !accept.empty();) {
        std::string range(base::take_until(&accept, ','));
        std::erase(range, ' ');
        const bool matches = range.starts_with("application/vnd.google.protobuf;") &&
                             base::contains(range, "io.prometheus.client.MetricFamily") &&
                             base::contains(range, "encoding=delimited");
        const auto at = range.find(";q=");
        const double weight = at == std::string::npos ? 1 : sample_value(range.substr(at + 3));
        if (weight <= best || !(matches || range.starts_with("text/plain"))) continue;
        best = weight;
        is_protobuf = matches;
    }
    return is_protobuf;
}

void add_double(int number, double value, ProtoFields* out) {
    out->AddFixed64(number, std::bit_cast<std::uint64_t>(value));
}

void add_signed(int number, std::int64_t value, ProtoFields* out) {
    out->AddVarint(number, google::protobuf::internal::WireFormatLite::ZigZagEncode64(value));
}

// Avoids the overload for temporaries, which Clang 23 cannot link if GCC has built protobuf.
void add_text(int number, const std::string& text, ProtoFields* out) {
    out->AddLengthDelimited(number, text);
}

void add_message(int number, const ProtoFields& message, ProtoFields* out) {
    std::string encoded;
    if (message.SerializeToString(&encoded)) add_text(number, encoded, out);
}

// `series` is as name{a="b",c="d"}.
void add_label_pairs(std::string_view series, ProtoFields* metric) {
    for (base::take_until(&series, '{'); !series.empty(); base::take_until(&series, ',')) {
        ProtoFields pair;
        add_text(1, std::string(base::take_until(&series, '=')), &pair);
        std::string value;
        for (base::take_until(&series, '"'); series.size() > 1 && series[0] != '"';) {
            const std::size_t size = series[0] == '\\' ? 2 : 1;
            value += series.starts_with("\\n") ? '\n' : series[size - 1];
            series.remove_prefix(size);
        }
        add_text(2, value, &pair);
        add_message(1, pair, metric);
    }
}

// `list` has the indexes and counts. Returns the sum of the counts.
std::uint64_t add_native_buckets(std::string_view list, ProtoFields* histogram) {
    constexpr int kSchema = base::Histogram::kNativeSchema;
    constexpr int kZeroBucket = base::Histogram::kFirstNativeBucket;
    add_signed(5, kSchema, histogram);
    add_double(6, std::exp2(std::ldexp(kZeroBucket, -kSchema)), histogram);
    std::uint64_t total = 0;
    for (std::int64_t next = 0, previous = 0; !list.empty();) {
        const auto index = std::llround(sample_value(base::take_until(&list, ' ')));
        const auto count = std::llround(sample_value(base::take_until(&list, ' ')));
        total += count;
        if (index == kZeroBucket) {
            histogram->AddVarint(7, count);
            continue;
        }
        // Each span and each count is relative to the preceding one.
        ProtoFields span;
        add_signed(1, index - std::exchange(next, index + 1), &span);
        span.AddVarint(2, 1);
        add_message(12, span, histogram);
        add_signed(13, count - std::exchange(previous, count), histogram);
    }
    return total;
}

// Takes a line off `page`, and returns its series and its value.
std::pair<std::string_view, double> take_sample(std::string_view* page) {
    const std::string_view line = base::take_until(page, '\n');
    const auto space = line.rfind(' ');
    return {line.substr(0, space), sample_value(line.substr(space + 1))};
}

// Takes the buckets, the sum, the count and any native buckets of one series off `page`.
void take_histogram(std::string_view* page, ProtoFields* metric) {
    ProtoFields histogram;
    while (!page->empty()) {
        const auto [series, count] = take_sample(page);
        const std::string_view bound = series.substr(series.rfind('=') + 2);
        if (bound.starts_with("+Inf")) break;
        ProtoFields bucket;
        bucket.AddVarint(1, std::llround(count));
        add_double(2, sample_value(bound), &bucket);
        add_message(3, bucket, &histogram);
    }
    add_double(2, take_sample(page).second, &histogram);
    const auto [series, count] = take_sample(page);
    std::uint64_t total = std::llround(count);
    if (constexpr std::string_view kNative = "# NATIVE"; page->starts_with(kNative)) {
        std::string_view list = base::take_until(page, '\n').substr(kNative.size());
        base::take_until(&list, ' ');
        total = add_native_buckets(list, &histogram);
    }
    histogram.AddVarint(1, total);
    add_label_pairs(series, metric);
    add_message(7, histogram, metric);
}

std::string take_family(std::string_view* page) {
    ProtoFields family;
    std::string_view help = base::take_until(page, '\n').substr(std::string_view("# HELP ").size());
    add_text(1, std::string(base::take_until(&help, ' ')), &family);
    add_text(2, std::string(help), &family);
    const std::string_view type = base::take_until(page, '\n');
    const bool is_histogram = type.ends_with(" histogram");
    const bool is_gauge = type.ends_with(" gauge");
    family.AddVarint(3, is_histogram ? 4 : static_cast<int>(is_gauge));
    while (!page->empty() && !page->starts_with('#')) {
        ProtoFields metric;
        if (is_histogram) {
            take_histogram(page, &metric);
        } else {
            const auto [series, value] = take_sample(page);
            add_label_pairs(series, &metric);
            ProtoFields sample;
            add_double(1, value, &sample);
            add_message(is_gauge ? 2 : 3, sample, &metric);
        }
        add_message(4, metric, &family);
    }
    std::string out;
    (void)family.SerializeToString(&out);
    return out;
}

}  // namespace

DiagnosticPage scrape_page(std::string_view accept,
                           const std::function<std::string(bool with_native)>& render) {
    if (!prefers_protobuf(accept)) return {200, render(false), kMetricsContentType};
    DiagnosticPage out{.content_type =
                           "application/vnd.google.protobuf; "
                           "proto=io.prometheus.client.MetricFamily; encoding=delimited"};
    // Text is the form in which the registries of several processes are joined.
    const std::string text = render(is_enabled("NativeHistograms"));
    for (std::string_view page = text; !page.empty();) {
        const std::string family = take_family(&page);
        base::append_varint(&out.body, family.size());
        out.body += family;
    }
    return out;
}

}  // namespace api
