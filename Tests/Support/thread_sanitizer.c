// Tells ThreadSanitizer about synchronisation in Swift's runtime libraries, which are not instrumented.
// scripts/build/product links this file for `make test-races`.

#include <sanitizer/tsan_interface.h>
#include <stdint.h>

const char *__tsan_default_suppressions(void) {
  return
      // NIO reuses a receive buffer once its reference count shows that all readers have released it.
      "race:NIOPooledRecvBufferAllocator\n"
      // The runtime orders the two sides of a continuation that is resumed before it is awaited.
      // Rarely, that also causes a false report on the value that the continuation hands over.
      "race_top:withUnsafeContinuation\n"
      "race_top:withUnsafeThrowingContinuation\n";
}

// The sanitizer sees the uncontended paths of `Mutex`, which are inlined. The contended ones hand the
// lock over in the kernel, and would make every access under it a race. See `--wrap` in ld(1).

#define SWIFT_METHOD __attribute__((swiftcall))
#define SELF __attribute__((swift_context))

SWIFT_METHOD void __real_$s15Synchronization12_MutexHandleV9_lockSlowyys6UInt32VF(uint32_t, SELF void *);
SWIFT_METHOD void __real_$s15Synchronization12_MutexHandleV11_unlockSlowyyF(SELF void *);

SWIFT_METHOD void __wrap_$s15Synchronization12_MutexHandleV9_lockSlowyys6UInt32VF(
    uint32_t thread, SELF void *mutex) {
  __real_$s15Synchronization12_MutexHandleV9_lockSlowyys6UInt32VF(thread, mutex);
  __tsan_acquire(mutex);
}

SWIFT_METHOD void __wrap_$s15Synchronization12_MutexHandleV11_unlockSlowyyF(SELF void *mutex) {
  __tsan_release(mutex);
  __real_$s15Synchronization12_MutexHandleV11_unlockSlowyyF(mutex);
}
