#include "base/metrics.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cmath>
#include <cstdio>
#include <filesystem>
#include <map>
#include <mutex>
#include <set>

#include "base/check.h"
#include "base/metric_filter.h"

namespace base {
namespace {

// A label value as the text format wants it: backslash, quote and newline escaped.
std::string escape(std::string_view text) {
    std::string out;
    for (char c : text) {
        if (c == '\\' || c == '"') out.push_back('\\');
        if (c == '\n')
            out += "\\n";
        else
            out.push_back(c);
    }
    return out;
}

std::string label_text(const Labels& labels) {
    std::string out;
    for (const auto& [name, value] : labels)
        out += fmt::format("{}{}=\"{}\"", out.empty() ? "" : ",", name, escape(value));
    return out.empty() ? out : "{" + out + "}";
}

// As Go's client prints it, because rules select buckets by this text.
std::string bound_text(double bound) {
    if (bound < 1e6) return fmt::format("{}", bound);
    char text[32];
    return {text,
            std::to_chars(text, text + sizeof text, bound, std::chars_format::scientific).ptr};
}

// `labels` is a label_text(), and `bounds` has the text of each bucket's bound.
void render_histogram(std::string_view name, std::string_view labels, const Histogram& histogram,
                      const std::vector<std::string>& bounds, std::string* out) {
    const std::string start = labels.empty() ? fmt::format("{}_bucket{{le=\"", name)
                                             : fmt::format("{}_bucket{},le=\"", name,
                                                           labels.substr(0, labels.size() - 1));
    std::uint64_t total = 0;
    for (std::size_t i = 0; i < bounds.size(); ++i) {
        total += histogram.bucket(i);
        out->append(start).append(bounds[i]).append("\"} ").append(std::to_string(total)) += '\n';
    }
    *out += fmt::format("{0}_sum{1} {2}\n{0}_count{1} {3}\n", name, labels, histogram.sum(), total);
}

MetricFilter& metric_filter() {
    static auto* filter = new MetricFilter;
    return *filter;
}

Counter g_unexpected_labels;

void constrain_labels(std::string_view metric, Labels* labels) {
    const auto& allowed = metric_filter().allowed_values;
    if (allowed.empty()) return;
    for (auto& [name, value] : *labels) {
        const auto values = allowed.find({std::string(metric), name});
        if (values == allowed.end() || values->second.contains(value)) continue;
        value = "unexpected";
        g_unexpected_labels.add();
    }
}

thread_local Registry* t_component_metrics = nullptr;

// What /proc says first (all of it) and second (the resident part), in bytes.
std::pair<double, double> memory() {
    long all = 0;
    long resident = 0;
    if (FILE* f = std::fopen("/proc/self/statm", "r")) {
        if (std::fscanf(f, "%ld %ld", &all, &resident) != 2) all = resident = 0;
        std::fclose(f);
    }
    const auto page = static_cast<double>(sysconf(_SC_PAGESIZE));
    return {static_cast<double>(all) * page, static_cast<double>(resident) * page};
}

double cpu_seconds() {
    rusage usage{};
    getrusage(RUSAGE_SELF, &usage);
    auto seconds = [](const timeval& t) {
        return static_cast<double>(t.tv_sec) + static_cast<double>(t.tv_usec) / 1e6;
    };
    return seconds(usage.ru_utime) + seconds(usage.ru_stime);
}

double open_fds() {
    std::error_code ec;
    return static_cast<double>(
        std::distance(std::filesystem::directory_iterator("/proc/self/fd", ec), {}));
}

double max_fds() {
    rlimit limit{};
    getrlimit(RLIMIT_NOFILE, &limit);
    return static_cast<double>(limit.rlim_cur);
}

}  // namespace

Histogram::Histogram(std::vector<double> bounds)
    : bounds_(std::move(bounds)), counts_(bounds_.size() + 1) {
    CHECK(std::is_sorted(bounds_.begin(), bounds_.end()));
}

Histogram::~Histogram() {
    for (const auto& page : native_)
        delete page.load();
}

void Histogram::observe(double v) {
    constexpr std::size_t kPage = std::tuple_size_v<NativePage>;
    const double index = v > 0 ? std::ceil(std::log2(v) * (1 << kNativeSchema)) : -HUGE_VAL;
    const auto slot = static_cast<std::size_t>(std::clamp(
        index - kFirstNativeBucket, 0.0, static_cast<double>(native_.size() * kPage - 1)));
    NativePage* page = native_[slot / kPage];
    if (page == nullptr) {
        auto made = std::make_unique<NativePage>();
        if (native_[slot / kPage].compare_exchange_strong(page, made.get())) page = made.release();
    }
    (*page)[slot % kPage].fetch_add(1, std::memory_order_relaxed);
    const auto at = std::lower_bound(bounds_.begin(), bounds_.end(), v) - bounds_.begin();
    counts_[static_cast<std::size_t>(at)].fetch_add(1, std::memory_order_release);
    sum_.fetch_add(v, std::memory_order_relaxed);
}

std::vector<std::pair<int, std::uint64_t>> Histogram::native_buckets() const {
    std::vector<std::pair<int, std::uint64_t>> out;
    for (std::size_t p = 0; p < native_.size(); ++p) {
        const NativePage* const page = native_[p];
        for (std::size_t i = 0; page != nullptr && i < page->size(); ++i)
            if (const std::uint64_t count = (*page)[i]; count > 0)
                out.emplace_back(kFirstNativeBucket + static_cast<int>(p * page->size() + i),
                                 count);
    }
    return out;
}

std::vector<double> exponential_bounds(double first, double factor, int count) {
    std::vector<double> out;
    for (double bound = first; count-- > 0; bound *= factor)
        out.push_back(bound);
    return out;
}

struct LabelLimit::Impl {
    std::size_t max_values = 0;
    std::mutex mutex;
    std::set<std::string, std::less<>> values;
};

LabelLimit::LabelLimit(std::size_t max_values) : impl_(std::make_unique<Impl>()) {
    impl_->max_values = max_values;
}
LabelLimit::~LabelLimit() = default;

bool LabelLimit::admits(std::string_view value) {
    const std::lock_guard lock(impl_->mutex);
    if (impl_->values.size() < impl_->max_values) impl_->values.emplace(value);
    return impl_->values.contains(value);
}

// Families and series are never removed, so pointers to them stay valid without the lock.
struct Registry::Impl {
    struct Series {
        std::unique_ptr<Counter> counter;
        std::unique_ptr<Gauge> gauge;
        std::unique_ptr<Histogram> histogram;
        std::function<double()> read;
    };
    struct Family {
        std::string type;
        std::string help;
        std::map<std::string, Series> series;  // by label text
    };

    Series& series(std::string_view name, std::string_view help, std::string_view type,
                   Labels labels) {
        auto& family = families[std::string(name)];
        if (family.type.empty()) {
            family.type = type;
            family.help = help;
        }
        CHECK(family.type == type, "metric {} is a {} and a {}", name, family.type, type);
        constrain_labels(name, &labels);
        return family.series[label_text(labels)];
    }

    mutable std::mutex mutex;
    std::map<std::string, Family> families;
    std::string appendix;
};

Registry::Registry() : impl_(std::make_unique<Impl>()) {}
Registry::~Registry() = default;

Counter& Registry::counter(std::string_view name, std::string_view help, Labels labels) {
    std::lock_guard lock(impl_->mutex);
    auto& s = impl_->series(name, help, "counter", std::move(labels));
    if (!s.counter) s.counter = std::make_unique<Counter>();
    return *s.counter;
}

Gauge& Registry::gauge(std::string_view name, std::string_view help, Labels labels) {
    std::lock_guard lock(impl_->mutex);
    auto& s = impl_->series(name, help, "gauge", std::move(labels));
    if (!s.gauge) s.gauge = std::make_unique<Gauge>();
    return *s.gauge;
}

Histogram& Registry::histogram(std::string_view name, std::string_view help,
                               std::vector<double> bounds, Labels labels) {
    std::lock_guard lock(impl_->mutex);
    auto& s = impl_->series(name, help, "histogram", std::move(labels));
    if (!s.histogram) s.histogram = std::make_unique<Histogram>(std::move(bounds));
    return *s.histogram;
}

void Registry::gauge_callback(std::string_view name, std::string_view help,
                              std::function<double()> read, Labels labels) {
    std::lock_guard lock(impl_->mutex);
    impl_->series(name, help, "gauge", std::move(labels)).read = std::move(read);
}

void Registry::counter_callback(std::string_view name, std::string_view help,
                                std::function<double()> read, Labels labels) {
    std::lock_guard lock(impl_->mutex);
    impl_->series(name, help, "counter", std::move(labels)).read = std::move(read);
}

void Registry::set_appendix(std::string text) {
    const std::lock_guard lock(impl_->mutex);
    impl_->appendix = std::move(text);
}

std::string Registry::render(std::string_view prefix, bool with_native) const {
    struct Row {
        std::string_view name;
        const Impl::Family* family;
        std::string_view labels;
        const Counter* counter;
        const Gauge* gauge;
        const Histogram* histogram;
        std::function<double()> read;
    };
    std::vector<Row> rows;
    std::string appendix;
    {
        const std::lock_guard lock(impl_->mutex);
        for (const auto& [name, family] : impl_->families)
            if (name.starts_with(prefix) && !metric_filter().disabled.contains(name))
                for (const auto& [labels, s] : family.series)
                    rows.push_back({name, &family, labels, s.counter.get(), s.gauge.get(),
                                    s.histogram.get(), s.read});
        appendix = impl_->appendix;
    }
    std::string out;
    const Impl::Family* family = nullptr;
    std::vector<double> bounds;
    std::vector<std::string> bound_texts{"+Inf"};
    for (const Row& row : rows) {
        if (std::exchange(family, row.family) != row.family)
            out += fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n", row.name, family->help,
                               family->type);
        if (row.read) out += fmt::format("{}{} {}\n", row.name, row.labels, row.read());
        if (row.counter)
            out += fmt::format("{}{} {}\n", row.name, row.labels, row.counter->value());
        if (row.gauge) out += fmt::format("{}{} {}\n", row.name, row.labels, row.gauge->value());
        if (row.histogram == nullptr) continue;
        if (bounds != row.histogram->bounds()) {
            bounds = row.histogram->bounds();
            bound_texts.assign(bounds.size() + 1, "+Inf");
            std::ranges::transform(bounds, bound_texts.begin(), bound_text);
        }
        render_histogram(row.name, row.labels, *row.histogram, bound_texts, &out);
        if (!with_native) continue;
        out += "# NATIVE";
        for (const auto& [index, count] : row.histogram->native_buckets())
            out += fmt::format(" {} {}", index, count);
        out += '\n';
    }
    out += appendix;
    return out;
}

double process_start_time() {
    static const double kStart =
        std::chrono::duration<double>(std::chrono::system_clock::now().time_since_epoch()).count();
    return kStart;
}

void add_process_metrics(Registry* registry) {
    registry->gauge_callback("process_resident_memory_bytes", "Resident memory size in bytes.",
                             [] { return memory().second; });
    registry->gauge_callback("process_virtual_memory_bytes", "Virtual memory size in bytes.",
                             [] { return memory().first; });
    registry->counter_callback("process_cpu_seconds_total",
                               "Total user and system CPU time, in seconds.", cpu_seconds);
    registry->gauge_callback("process_open_fds", "Number of open file descriptors.", open_fds);
    registry->gauge_callback("process_max_fds", "Maximum number of open file descriptors.",
                             max_fds);
    registry->gauge_callback("process_start_time_seconds",
                             "Start time of the process, as Unix time in seconds.",
                             [start = process_start_time()] { return start; });
}

Registry& metrics() {
    static Registry* registry = [] {
        auto* r = new Registry;
        add_process_metrics(r);
        return r;
    }();
    return *registry;
}

void set_metric_filter(MetricFilter filter) {
    metric_filter() = std::move(filter);
    if (metric_filter().allowed_values.empty()) return;
    metrics().counter_callback("cardinality_enforcement_unexpected_categorizations_total",
        "Number of label values that --allow-metric-labels replaced when a series was looked up.",
        [] { return static_cast<double>(g_unexpected_labels.value()); });
}

Registry& component_metrics() {
    return t_component_metrics != nullptr ? *t_component_metrics : metrics();
}

void set_component_metrics(Registry* registry) {
    t_component_metrics = registry;
}

}  // namespace base
