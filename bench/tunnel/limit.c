// limit LOCAL REMOTE: the least that a process must do for one stream of TCP between the TAP tap0 and UDP. It copies:
// a super-frame goes whole as one train, and whole into the TAP on the other side. No headers are made and nothing
// is checked, so it is no tunnel that anybody could use.
#define _GNU_SOURCE
#define PROGRAM "limit"
#include "../common/program.h"
#include <arpa/inet.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <netinet/udp.h>
#include <poll.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/uio.h>
#include <unistd.h>

enum { PORT = 4790, DATAGRAM_OCTETS = 1472, SLOT_OCTETS = 65536 + 576, BUFFER_OCTETS = 8 << 20 };
enum { SLOTS = 128, PIECES_MAX = 64, BATCH = 32, READS = 4, NICE = -7, SPIN_NS = 50000, MAGIC = 0x6c696d69 };

// In front of each frame, so that its beginning is found again after a loss.
struct head { int32_t magic, octets; };

static void set(int fd, int level, int name, int value) {
  must(setsockopt(fd, level, name, &value, sizeof value) == 0, "setsockopt");
}

static int open_tap(void) {
  struct ifreq request = { .ifr_name = "tap0", .ifr_flags = IFF_TAP | IFF_NO_PI | IFF_VNET_HDR };
  int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  must(ioctl(fd, TUNSETIFF, &request) == 0 && ioctl(fd, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4) == 0, "tap0");
  return fd;
}

static int open_socket(const char *local, const char *remote) {
  struct sockaddr_in here = { AF_INET, htons(PORT), { inet_addr(local) } };
  struct sockaddr_in there = { AF_INET, htons(PORT), { inet_addr(remote) } };
  int fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0);
  set(fd, SOL_SOCKET, SO_RCVBUFFORCE, BUFFER_OCTETS);
  set(fd, SOL_SOCKET, SO_SNDBUFFORCE, BUFFER_OCTETS);
  set(fd, IPPROTO_UDP, UDP_SEGMENT, DATAGRAM_OCTETS);
  set(fd, IPPROTO_UDP, UDP_GRO, 1);
  must(bind(fd, &here, sizeof here) == 0 && connect(fd, &there, sizeof there) == 0, "bind and connect");
  return fd;
}

static void from_tap(int tap, int udp) {
  static struct { struct head head; char frame[SLOT_OCTETS]; } out = { .head.magic = MAGIC };
  for (int i = 0; i < READS && (out.head.octets = read(tap, out.frame, SLOT_OCTETS)) > 0; i++) {
    send(udp, &out, sizeof out.head + out.head.octets, 0);
  }
}

static void to_tap(int tap, int udp) {
  static _Alignas(64) char slots[SLOTS][SLOT_OCTETS];
  static struct iovec pieces[PIECES_MAX];
  static int next, count, missing;
  struct iovec rooms[BATCH];
  struct mmsghdr messages[BATCH];
  if (missing <= 0) next = 0;
  for (int i = 0; i < BATCH; i++) {
    rooms[i] = (struct iovec) { slots[(next + i) % SLOTS], SLOT_OCTETS };
    messages[i].msg_hdr = (struct msghdr) { .msg_iov = &rooms[i], .msg_iovlen = 1 };
  }
  int received = recvmmsg(udp, messages, BATCH, 0, NULL);
  for (int i = 0; i < received; i++, next = (next + 1) % SLOTS) {
    struct head *head = rooms[i].iov_base;
    struct iovec piece = { head, messages[i].msg_len };
    if (piece.iov_len > sizeof *head && head->magic == MAGIC) {
      piece = (struct iovec) { head + 1, piece.iov_len - sizeof *head };
      missing = head->octets;
      count = 0;
    }
    if (missing <= 0 || count == PIECES_MAX) continue;
    pieces[count++] = piece;
    missing -= piece.iov_len;
    if (missing == 0) writev(tap, pieces, count);
  }
}

int main(int argc, char **argv) {
  must(argc == 3, "usage: limit LOCAL REMOTE");
  int tap = open_tap(), udp = open_socket(argv[1], argv[2]);
  struct pollfd ready[] = { { tap, POLLIN }, { udp, POLLIN } };
  // Priority and spin are those of a packet worker.
  setpriority(PRIO_PROCESS, 0, NICE);
  fputs("ready\n", stderr);
  for (;;) {
    for (int64_t end = now_ns() + SPIN_NS; poll(ready, 2, now_ns() < end ? 0 : -1) == 0;) sched_yield();
    if (ready[1].revents) to_tap(tap, udp);
    if (ready[0].revents) from_tap(tap, udp);
  }
}
