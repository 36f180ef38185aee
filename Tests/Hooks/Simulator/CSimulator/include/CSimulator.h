// The two entrances into the Swift runtime that make a simulation deterministic.
#include <stdint.h>

/// Restarts the sequence that `SystemRandomNumberGenerator` returns in this process.
void simulator_seed(uint64_t seed);

/// Passes every job of the global executor to `enqueue`, with the ID of its task.
void simulator_take_jobs(void (*_Nonnull enqueue)(void *_Nonnull job, uint64_t task));
