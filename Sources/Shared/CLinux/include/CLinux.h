#ifndef C_LINUX_H
#define C_LINUX_H

// `mallopt` and its parameters.
#include <malloc.h>
#include <stdint.h>
// `prctl` has a variable number of arguments.
#include <sys/prctl.h>
// `pidfd_open`, `pidfd_send_signal`.
#include <sys/pidfd.h>
#include <sys/types.h>

// Calls of Linux that Swift's Glibc module does not show.

/// `preadv2` into one buffer, with `RWF_NOWAIT`: only what is in memory already. -1 and `EAGAIN` if
/// the first byte is not, `EOPNOTSUPP` if the file system cannot tell.
ssize_t linux_pread_nowait(int descriptor, void *buffer, size_t count, int64_t offset);

/// `sync_file_range`: begins to write what is not on the disk yet, and does not wait for it.
int linux_begin_writing(int descriptor, int64_t offset, int64_t count);

/// What tells one version of a file from another (`stat`). As a type of its own: which of Swift's
/// modules `struct stat` belongs to depends on what is compiled beside.
struct linux_stamp {
  uint64_t device, inode;
  int64_t size, seconds, nanoseconds;
};

/// 0, or -1 if there is no such file.
int linux_stamp_of(const char *path, struct linux_stamp *stamp);

/// Bytes that are left in the file system of a path (`statvfs`); 0 if there is none.
uint64_t linux_available_bytes(const char *path);

/// The number of a child that has ended, which stays to be waited for (`waitid` with `WNOWAIT`); 0:
/// there is none.
pid_t linux_peek_ended_child(void);

/// `prctl(PR_SET_CHILD_SUBREAPER)`: processes that descend from this one become its children when
/// their parents end.
int linux_adopt_orphans(void);

/// `pipe2` with `O_CLOEXEC`.
int linux_pipe(int ends[2]);

#endif
