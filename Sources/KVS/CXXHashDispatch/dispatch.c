#include "CXXHashDispatch.h"

#include <xxhash.h>

uint64_t xxh3_avx2(const void *bytes, size_t count, uint64_t seed);

uint64_t xxh3_fastest(const void *bytes, size_t count, uint64_t seed) {
#ifdef __x86_64__
  if (__builtin_cpu_supports("avx2")) return xxh3_avx2(bytes, count, seed);
#endif
  return XXH3_64bits_withSeed(bytes, count, seed);
}
