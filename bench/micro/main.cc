// Microbenchmarks of the pure cores. Each one CHECKs that its operation had the intended effect.
// Register them outside the unnamed namespace, where tools/join_sources.py would rename the macros.

#include <benchmark/benchmark.h>

BENCHMARK_MAIN();
