// For LD_PRELOAD: while the file SWITCH exists, each fsync and fdatasync takes up to DELAY_MS longer. Only the calling
// thread waits, so syncs in a thread pool overlap. Each sync on the main thread of a process adds a line to SWITCH.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define STEP_MS 200

static int sync_slowly(long call, int fd) {
  int report = open(SWITCH, O_WRONLY | O_APPEND | O_CLOEXEC);
  if (report >= 0) {
    char link[32], path[256] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (gettid() == getpid() && readlink(link, path, sizeof path - 1) > 0) dprintf(report, "%s\n", path);
    close(report);
    for (long ms = DELAY_MS; ms > 0 && access(SWITCH, F_OK) == 0; ms -= STEP_MS) {
      struct timespec left = {0, (ms < STEP_MS ? ms : STEP_MS) * 1000000L};
      while (nanosleep(&left, &left) != 0 && errno == EINTR) continue;
    }
  }
  return syscall(call, fd);
}

int fsync(int fd) { return sync_slowly(SYS_fsync, fd); }
int fdatasync(int fd) { return sync_slowly(SYS_fdatasync, fd); }
