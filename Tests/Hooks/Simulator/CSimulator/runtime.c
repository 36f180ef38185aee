#define _GNU_SOURCE
#include "CSimulator.h"

#include <dlfcn.h>
#include <stdarg.h>
#include <string.h>
#include <sys/syscall.h>

static uint64_t state;

void simulator_seed(uint64_t seed) { state = seed; }

// SplitMix64 (https://prng.di.unimi.it/splitmix64.c).
static uint64_t next_random(void) {
  uint64_t word = state += 0x9E3779B97F4A7C15;
  word = (word ^ (word >> 30)) * 0xBF58476D1CE4E5B9;
  word = (word ^ (word >> 27)) * 0x94D049BB133111EB;
  return word ^ (word >> 31);
}

// Replaces the C library's function, through which the Swift runtime calls getrandom(2). So tokens
// and jitter follow the seed, and the released programs have no way to replace their generator.
// The linker does the replacing, in the simulator only: the unit tests also link this file.
long simulator_syscall(long number, ...) {
  long arguments[6];
  va_list list;
  va_start(list, number);
  for (int index = 0; index < 6; index++) arguments[index] = va_arg(list, long);
  va_end(list);
  if (number != SYS_getrandom) {
    long (*original)(long, ...) = dlsym(RTLD_NEXT, "syscall");
    return original(number, arguments[0], arguments[1], arguments[2], arguments[3], arguments[4],
                    arguments[5]);
  }
  for (long offset = 0; offset < arguments[1]; offset += 8) {
    uint64_t word = next_random();
    long left = arguments[1] - offset;
    memcpy((char *)arguments[0] + offset, &word, left < 8 ? left : 8);
  }
  return arguments[1];
}

// Declared in the runtime's ConcurrencyHooks.h and Concurrency.h.
extern __attribute__((swiftcall)) void (*swift_task_enqueueGlobal_hook)(void *job, void *original);
extern uint64_t swift_task_getJobTaskId(void *job);

static void (*enqueue_job)(void *job, uint64_t task);

__attribute__((swiftcall)) static void hook(void *job, void *original) {
  enqueue_job(job, swift_task_getJobTaskId(job));
}

void simulator_take_jobs(void (*enqueue)(void *job, uint64_t task)) {
  enqueue_job = enqueue;
  swift_task_enqueueGlobal_hook = hook;
}
