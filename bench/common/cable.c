// cable PID PID ROUND_TRIP_MS NAME: gives the network namespace of each process a TAP with that name, and copies
// single frames between the two. Like a cable between two NICs, it carries nothing but bytes: the sender segments and
// completes checksums, and the receiver coalesces with GRO.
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

enum { ENDS = 2, FRAME_BYTES = 2048, BATCH = 64, IN_FLIGHT_MAX = 8192, TICK_NS = 200000 };

// The frames in flight from each end. Not every kernel has netem.
static struct line {
  unsigned head, tail;
  struct frame { int64_t due_ns; ssize_t bytes; char data[FRAME_BYTES]; } frames[IN_FLIGHT_MAX];
} lines[ENDS];

static int open_end(const char *pid, const char *name) {
  char path[64];
  snprintf(path, sizeof path, "/proc/%s/ns/net", pid);
  must(setns(open(path, O_RDONLY), CLONE_NEWNET) == 0, path);
  struct ifreq request = { .ifr_flags = IFF_TAP | IFF_NO_PI | IFF_NAPI };
  snprintf(request.ifr_name, IFNAMSIZ, "%s", name);
  int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  must(ioctl(fd, TUNSETIFF, &request) == 0, name);
  return fd;
}

static void deliver(int to, const char *frame, ssize_t bytes) {
  must(write(to, frame, bytes) >= 0 || errno == EIO || errno == EAGAIN, "write"); // EIO: the device is down
}

static void copy(int from, int to) {
  static char frame[FRAME_BYTES];
  for (ssize_t n = 0, bytes; n < BATCH && (bytes = read(from, frame, sizeof frame)) > 0; n++) {
    deliver(to, frame, bytes);
  }
}

// Returns whether frames are still in flight.
static int copy_delayed(int from, int to, struct line *line, int64_t delay_ns) {
  int64_t now = now_ns();
  for (; line->tail - line->head < IN_FLIGHT_MAX; line->tail++) {
    struct frame *frame = &line->frames[line->tail % IN_FLIGHT_MAX];
    if ((frame->bytes = read(from, frame->data, FRAME_BYTES)) <= 0) break;
    frame->due_ns = now + delay_ns;
  }
  for (; line->head != line->tail; line->head++) {
    struct frame *frame = &line->frames[line->head % IN_FLIGHT_MAX];
    if (frame->due_ns > now) return 1;
    deliver(to, frame->data, frame->bytes);
  }
  return 0;
}

int main(int argc, char **argv) {
  must(argc == 3 + ENDS, "usage: cable PID PID ROUND_TRIP_MS NAME");
  int64_t delay_ns = atol(argv[3]) * 1000000 / 2;
  struct pollfd polled[] = {
    { open_end(argv[1], argv[4]), POLLIN, 0 }, { open_end(argv[2], argv[4]), POLLIN, 0 },
    { STDIN_FILENO, POLLIN, 0 },
  };
  puts("ready");
  fflush(stdout);
  // It exits when stdin closes.
  for (int in_flight = 0; poll(polled, ENDS + 1, in_flight ? 0 : -1) >= 0 && polled[ENDS].revents == 0;) {
    in_flight = 0;
    for (int end = 0; end < ENDS; end++) {
      if (delay_ns > 0) in_flight |= copy_delayed(polled[end].fd, polled[!end].fd, &lines[end], delay_ns);
      else if (polled[end].revents & POLLIN) copy(polled[end].fd, polled[!end].fd);
    }
    if (in_flight) nanosleep(&(struct timespec){ 0, TICK_NS }, NULL);
  }
  return 0;
}
