#define _GNU_SOURCE
#include "CLinux.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

ssize_t linux_pread_nowait(int descriptor, void *buffer, size_t count, int64_t offset) {
  struct iovec part = {.iov_base = buffer, .iov_len = count};
  return preadv2(descriptor, &part, 1, offset, RWF_NOWAIT);
}

int linux_begin_writing(int descriptor, int64_t offset, int64_t count) {
  return sync_file_range(descriptor, offset, count, SYNC_FILE_RANGE_WRITE);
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
