#ifndef C_SUPERVISOR_H
#define C_SUPERVISOR_H

#include <linux/sched.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

// What Swift cannot express or call. For example, `fork` is unavailable and `prctl` is variadic.

/// `fork`. The child may run any code, because the supervisor has only one thread.
static inline pid_t supervisor_fork(void) { return fork(); }

/// Like `fork`, but the child is PID 1 of a new PID namespace, and optionally in a new user namespace.
static inline pid_t supervisor_fork_as_init(int with_user_namespace) {
  unsigned long flags = SIGCHLD | CLONE_NEWPID | (with_user_namespace ? CLONE_NEWUSER : 0);
  return (pid_t)syscall(SYS_clone, flags, 0UL, 0UL, 0UL, 0UL);
}

/// Creates a process that exits at once. Returns its PID, or -1.
static inline pid_t supervisor_use_pid(void) {
  pid_t pid = vfork();
  if (pid == 0) _exit(0);
  if (pid > 0) waitpid(pid, NULL, 0);
  return pid;
}

/// `prctl` with one argument.
static inline int supervisor_prctl(int option, unsigned long value) {
  return prctl(option, value, 0UL, 0UL, 0UL);
}

/// Unmaps the program's code and constants until they are used again. The Swift runtime touches
/// megabytes of them once, at startup. The linker defines both symbols.
static inline void supervisor_release_code_pages(void) {
  extern char __executable_start[], etext[];
  madvise(__executable_start, (size_t)(etext - __executable_start), MADV_DONTNEED);
}

/// `string.h` declares this only with `_GNU_SOURCE`.
void *memmem(const void *haystack, size_t haystack_length, const void *needle, size_t length);

#endif
