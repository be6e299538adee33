// For LD_PRELOAD: while the file SWITCH exists, each fsync and fdatasync takes DELAY_MS longer. Only the calling thread
// waits, so syncs in a thread pool overlap. Each sync on the main thread of a process adds a line to SWITCH.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int sync_slowly(long call, int fd) {
  struct timespec left = {DELAY_MS / 1000, DELAY_MS % 1000 * 1000000L};
  int report = open(SWITCH, O_WRONLY | O_APPEND | O_CLOEXEC);
  if (report >= 0) {
    char link[32], path[256] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (gettid() == getpid() && readlink(link, path, sizeof path - 1) > 0) dprintf(report, "%s\n", path);
    close(report);
    while (nanosleep(&left, &left) != 0 && errno == EINTR) continue;
  }
  return syscall(call, fd);
}

int fsync(int fd) { return sync_slowly(SYS_fsync, fd); }
int fdatasync(int fd) { return sync_slowly(SYS_fdatasync, fd); }
