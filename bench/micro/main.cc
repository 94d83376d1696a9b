// Microbenchmarks of the pure cores. Each one CHECKs that its operation had the intended effect.
// Register them outside the unnamed namespace, where tools/join_sources.py would rename the macros.

#include <benchmark/benchmark.h>

// Not BENCHMARK_MAIN(), in which tools/join_sources.py would not see this function.
int main(int argc, char** argv) {
    benchmark::Initialize(&argc, argv);
    if (benchmark::ReportUnrecognizedArguments(argc, argv)) return 1;
    benchmark::RunSpecifiedBenchmarks();
    benchmark::Shutdown();
    return 0;
}
