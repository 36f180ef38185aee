#ifndef C_LINUX_H
#define C_LINUX_H

// `mallopt` and its parameters.
#include <malloc.h>
#include <stdbool.h>
#include <stdint.h>
// `prctl` has a variable number of arguments.
#include <sys/prctl.h>
// `pidfd_open`, `pidfd_send_signal`.
#include <sys/pidfd.h>
#include <sys/types.h>

// Linux system calls that Swift's Glibc module does not expose.

/// Reads only from the page cache (`preadv2` with `RWF_NOWAIT`). Fails with `EAGAIN` if the first
/// byte is not cached, and with `EOPNOTSUPP` if the file system lacks support.
ssize_t linux_pread_nowait(int descriptor, void *buffer, size_t count, int64_t offset);

/// Starts writeback of a range (`sync_file_range`), after waiting for the one that is 16 times its
/// length earlier in the file.
int linux_begin_writing(int descriptor, int64_t offset, int64_t count);

/// Opens a file for reading if its path is cached (`openat2` with `RESOLVE_CACHED`). Fails with
/// `ENOENT` or `ENOTDIR` if it is known to be missing, and otherwise with `EAGAIN`.
int linux_open_nowait(int directory, const char *path);

/// What a file system keeps its files on. On `other` ones, such as NFS and FUSE, any call can block.
enum linux_storage { linux_storage_memory, linux_storage_local, linux_storage_other };
enum linux_storage linux_storage_of(int descriptor);
enum linux_storage linux_storage_at(const char *path);

/// Whether the path and the first page of a regular file are cached, or it is known to be unreadable.
bool linux_is_cached(const char *path);

/// The `stat` fields that identify a version of a file. It is a separate type because the Swift
/// module that declares `struct stat` depends on what else is imported.
struct linux_stamp {
  uint64_t device, inode;
  int64_t size, seconds, nanoseconds;
};

/// Returns 0, or -1 if `stat` fails.
int linux_stamp_of(const char *path, struct linux_stamp *stamp);

/// Returns the free bytes in the file system of `path` (`statvfs`), or 0 on failure.
uint64_t linux_available_bytes(const char *path);

/// Returns the PID of an exited child without reaping it (`waitid` with `WNOWAIT`), or 0 if none.
pid_t linux_peek_ended_child(void);

/// Makes this process the parent of its orphaned descendants (`PR_SET_CHILD_SUBREAPER`).
int linux_adopt_orphans(void);

/// Denies other processes of the same user access to this one's memory, environment and root
/// directory (`PR_SET_DUMPABLE`). Returns 0, or -1 on failure.
int linux_disable_dumping(void);

/// `pipe2` with `O_CLOEXEC`.
int linux_pipe(int ends[2]);

/// Returns the text that the repository's file `VERSION` had at compile time.
const char *hippocampus_version_file(void);

#endif
