// The whole API server: requests of every form, from every kind of user. It fails on a crash, and
// on amplification: a request that takes much more memory or CPU time than its size accounts for.
// See docs/internals/api-fuzzer.md.

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <cstring>

#include "api/budget.h"
#include "base/account.h"
#include "base/check.h"
#include "base/planted_cluster.h"
#include "base/random.h"
#include "test/fuzz/api/requests.h"
#include "test/fuzz/heap_cap.h"
#include "test/fuzz/target.h"

namespace fuzz {
namespace {

// The size is that of the request and of those before it in the input, whose objects it may read.
// The fixed parts are what aliases, defaults and CEL may build from a few bytes.
constexpr std::int64_t kFixedBytes = 6 * api::Budget::kRequest.bytes;
constexpr std::int64_t kBytesPerByte = 40;
// With sanitizers, a CEL budget alone takes seconds.
constexpr int kSlowdown = SERVER_OPTIMIZATION == 0 ? 10 : 1;
constexpr std::chrono::seconds kFixedTime{8 * kSlowdown};
constexpr std::chrono::microseconds kTimePerByte{3 * kSlowdown};

constexpr int kMaxSteps = 2;

struct Fixture {
    Fixture() {
        watch_heap();
        if (const char* bug = std::getenv("COXSWAIN_PLANT")) base::planted_cluster_bug = bug;
    }
    Server server;
    Requests requests{&server};
    const bool verbose = std::getenv("COXSWAIN_VERBOSE") != nullptr;
};

std::int64_t size_of(const net::Request& request) {
    return std::ssize(request.target) + std::ssize(request.headers.get("authorization")) +
           (request.body ? std::ssize(*request.body) : 0);
}

// A CRD may decode to four times as much as other objects, and its validation is linear in that.
std::chrono::microseconds time_allowed(const net::Request& request, std::int64_t size) {
    const bool is_crd = request.path().starts_with("/apis/apiextensions.k8s.io/");
    return (kFixedTime + (kTimePerByte * size)) * (is_crd ? 4 : 1);
}

// A Pod has twice the budget of other objects.
std::int64_t bytes_allowed(const net::Request& request, std::int64_t size) {
    const bool is_pod = request.path().find("/pods") != std::string_view::npos;
    return (kFixedBytes * (is_pod ? 2 : 1)) + (kBytesPerByte * size);
}

void print(const net::Request& request) {
    fmt::print(stderr, "{} {:.200} as {:.40} ({} bytes)\n  {} {:?}\n", request.method,
               request.target, request.headers.get("authorization"), size_of(request),
               request.headers.get("content-type"),
               request.body ? request.body->substr(0, 1500) : "");
}

}  // namespace

void run(std::string_view input) {
    // Starting a server takes as long as a thousand requests, so all inputs share one.
    static Fixture& fixture = *new Fixture;
    Grammar grammar(input);
    discards_input = grammar.is_scaled();
    std::int64_t size = 0;
    for (int step = 0; step < kMaxSteps && !grammar.exhausted(); ++step) {
        for (const net::Request& request : fixture.requests.next(grammar)) {
            if (fixture.verbose) print(request);
            size += size_of(request);
            const auto began = base::thread_cpu_time();
            bytes_left = bytes_allowed(request, size);
            const int status = fixture.server.send(request);
            bytes_left = kUnlimited;
            const std::chrono::duration<double> used = base::thread_cpu_time() - began;
            if (fixture.verbose) fmt::print(stderr, "  {} in {:.3f} s\n", status, used.count());
            CHECK(used <= time_allowed(request, size),
                  "amplification: {:.1f} s of CPU time for {} bytes", used.count(), size);
        }
    }
    fixture.server.restore();
}

// Random decisions. None is written for a particular bug.
std::vector<std::string> seeds() {
    base::Random random(1);
    std::vector<std::string> out(16, std::string(Grammar::kScaleBytes, 0));
    for (std::string& seed : out)
        for (int i = 0; i < 48; ++i)
            seed += static_cast<char>(random.next());
    return out;
}

}  // namespace fuzz

extern "C" std::size_t LLVMFuzzerMutate(std::uint8_t* data, std::size_t size, std::size_t max_size);

// A changed decision gives the later bytes other meanings. So half of the mutations keep only the
// first decisions, and replace the others. Few inputs get a scale, because each takes as long as
// dozens without.
extern "C" std::size_t LLVMFuzzerCustomMutator(std::uint8_t* data, std::size_t size,
                                               std::size_t max_size, unsigned seed) {
    constexpr std::size_t kScale = fuzz::Grammar::kScaleBytes;
    constexpr std::size_t kDecisions = 128;
    if (max_size < kScale + kDecisions) return LLVMFuzzerMutate(data, size, max_size);
    base::Random random(seed);
    const std::uint64_t scale = random.chance(1, 6) ? random.next() : 0;
    std::memcpy(data, &scale, kScale);
    std::uint8_t* const decisions = data + kScale;
    const std::size_t count = std::clamp(size, kScale + 1, kScale + kDecisions) - kScale;
    if (random.chance(1, 2)) return kScale + LLVMFuzzerMutate(decisions, count, kDecisions);
    for (std::size_t i = random.below(random.below(count) + 1); i < kDecisions; ++i)
        decisions[i] = static_cast<std::uint8_t>(random.next());
    return kScale + kDecisions;
}
