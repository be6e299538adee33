// For LD_PRELOAD: while the file SWITCH exists, each fsync and fdatasync takes DELAY_MS longer. Only the calling thread
// waits, so syncs in a thread pool overlap.
#define _GNU_SOURCE
#include <errno.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int sync_slowly(long call, int fd) {
  struct timespec left = {DELAY_MS / 1000, DELAY_MS % 1000 * 1000000L};
  if (access(SWITCH, F_OK) == 0) {
    while (nanosleep(&left, &left) != 0 && errno == EINTR) continue;
  }
  return syscall(call, fd);
}

int fsync(int fd) { return sync_slowly(SYS_fsync, fd); }
int fdatasync(int fd) { return sync_slowly(SYS_fdatasync, fd); }
