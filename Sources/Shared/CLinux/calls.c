#define _GNU_SOURCE
#include "CLinux.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

ssize_t linux_pread_nowait(int descriptor, void *buffer, size_t count, int64_t offset) {
  struct iovec part = {.iov_base = buffer, .iov_len = count};
  return preadv2(descriptor, &part, 1, offset, RWF_NOWAIT);
}

int linux_begin_writing(int descriptor, int64_t offset, int64_t count) {
  int64_t earlier = offset - 16 * count;
  if (earlier >= 0) sync_file_range(descriptor, earlier, count, SYNC_FILE_RANGE_WAIT_BEFORE);
  return sync_file_range(descriptor, offset, count, SYNC_FILE_RANGE_WRITE);
}

int linux_open_nowait(int directory, const char *path) {
  struct open_how how = {.flags = O_RDONLY | O_CLOEXEC | O_NOATIME | O_NONBLOCK, .resolve = RESOLVE_CACHED};
  int descriptor = syscall(SYS_openat2, directory, path, &how, sizeof how);
  // Older kernels, seccomp profiles and files of other users all refuse the call itself.
  if (descriptor < 0 && errno != ENOENT && errno != ENOTDIR) errno = EAGAIN;
  return descriptor;
}

bool linux_is_cached(const char *path) {
  struct open_how how = {.flags = O_RDONLY | O_CLOEXEC | O_NONBLOCK, .resolve = RESOLVE_CACHED};
  int descriptor = syscall(SYS_openat2, AT_FDCWD, path, &how, sizeof how);
  if (descriptor < 0) return errno == ENOENT || errno == EACCES;
  char byte;
  bool isCached = linux_pread_nowait(descriptor, &byte, 1, 0) >= 0 || errno == EOPNOTSUPP;
  struct stat status;
  isCached = isCached && fstat(descriptor, &status) == 0 && S_ISREG(status.st_mode);
  close(descriptor);
  return isCached;
}

enum linux_storage linux_storage_at(const char *path) {
  int descriptor = open(path, O_PATH | O_CLOEXEC);
  enum linux_storage storage = linux_storage_of(descriptor);
  if (descriptor >= 0) close(descriptor);
  return storage;
}

enum linux_storage linux_storage_of(int descriptor) {
  struct statfs status;
  if (fstatfs(descriptor, &status) != 0) return linux_storage_other;
  switch ((uint32_t)status.f_type) {
  case TMPFS_MAGIC: return linux_storage_memory;
  case EXT4_SUPER_MAGIC: case XFS_SUPER_MAGIC: case BTRFS_SUPER_MAGIC: case F2FS_SUPER_MAGIC:
  case OVERLAYFS_SUPER_MAGIC: return linux_storage_local;
  default: return linux_storage_other;
  }
}

int linux_adopt_orphans(void) { return prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); }

int linux_disable_dumping(void) { return prctl(PR_SET_DUMPABLE, 0UL, 0UL, 0UL, 0UL); }

int linux_pipe(int ends[2]) { return pipe2(ends, O_CLOEXEC); }

int linux_stamp_of(const char *path, struct linux_stamp *stamp) {
  struct stat status;
  if (stat(path, &status) != 0) return -1;
  stamp->device = status.st_dev;
  stamp->inode = status.st_ino;
  stamp->size = status.st_size;
  stamp->seconds = status.st_mtim.tv_sec;
  stamp->nanoseconds = status.st_mtim.tv_nsec;
  return 0;
}

uint64_t linux_available_bytes(const char *path) {
  struct statvfs status;
  return statvfs(path, &status) == 0 ? (uint64_t)status.f_bavail * status.f_frsize : 0;
}

pid_t linux_peek_ended_child(void) {
  siginfo_t information = {0};
  int result = waitid(P_ALL, 0, &information, WEXITED | WNOHANG | WNOWAIT);
  return result == 0 ? information.si_pid : 0;
}
