// cable PID PID: gives the network namespace of each process a TAP named eth1, and copies single frames between the
// two. Like a cable between two NICs, it carries nothing but bytes: the sender segments and completes checksums, and
// the receiver coalesces with GRO.
#define _GNU_SOURCE
#define PROGRAM "cable"
#include "program.h"
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum { ENDS = 2, FRAME_BYTES = 2048, BATCH = 64 };

static int open_end(const char *pid) {
  char path[64];
  snprintf(path, sizeof path, "/proc/%s/ns/net", pid);
  must(setns(open(path, O_RDONLY), CLONE_NEWNET) == 0, path);
  struct ifreq request = { .ifr_name = "eth1", .ifr_flags = IFF_TAP | IFF_NO_PI | IFF_NAPI };
  int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  must(ioctl(fd, TUNSETIFF, &request) == 0, "eth1");
  return fd;
}

static void copy(int from, int to) {
  static char frame[FRAME_BYTES];
  for (ssize_t n = 0, bytes; n < BATCH && (bytes = read(from, frame, sizeof frame)) > 0; n++) {
    must(write(to, frame, bytes) >= 0 || errno == EIO || errno == EAGAIN, "write"); // EIO: the device is down
  }
}

int main(int argc, char **argv) {
  must(argc == 1 + ENDS, "usage: cable PID PID");
  struct pollfd polled[] = {
    { open_end(argv[1]), POLLIN, 0 }, { open_end(argv[2]), POLLIN, 0 }, { STDIN_FILENO, POLLIN, 0 },
  };
  puts("ready");
  fflush(stdout);
  // It exits when stdin closes.
  while (poll(polled, ENDS + 1, -1) > 0 && polled[ENDS].revents == 0) {
    for (int end = 0; end < ENDS; end++) if (polled[end].revents & POLLIN) copy(polled[end].fd, polled[!end].fd);
  }
  return 0;
}
