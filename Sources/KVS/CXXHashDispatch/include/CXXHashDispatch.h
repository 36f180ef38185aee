#include <stddef.h>
#include <stdint.h>

/// `XXH3_64bits_withSeed`, with AVX2 if the processor has it. Debian's static library has only SSE2.
uint64_t xxh3_fastest(const void *bytes, size_t count, uint64_t seed);
