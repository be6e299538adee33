// The tasks of stock-host.test.ts, which are cheap enough for an emulated CPU.
//
//   peer INDEX COUNT  once the file "go" exists: sends a datagram to every other peer, sends a byte on a TCP connection
//                     to the next one, and forks, in each round. It appends what fails to the file "problems", and
//                     creates "heard/INDEX" whenever it has heard from all others again.
//   leak              starts threads until the kernel refuses one, and takes every one that becomes available
//   lock              locks more memory than RLIMIT_MEMLOCK allows
//   clock             sets the clock to the current time
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { PORT = 7000, ROUND_SECONDS = 2, SILENT_ROUNDS_MAX = 5, LOCKED_BYTES = 32 << 20, STACK_BYTES = 32 << 10 };
// 10.50.0.100
enum { FIRST_ADDRESS = 0x0a320064 };

static struct sockaddr *address_of(int index) {
  static struct sockaddr_in address;
  address = (struct sockaddr_in){ AF_INET, htons(PORT), { htonl(FIRST_ADDRESS + index) } };
  return (struct sockaddr *)&address;
}

static void report(const char *what, int error) {
  static int fd;
  if (fd == 0) fd = open("problems", O_WRONLY | O_CREAT | O_APPEND, 0644);
  dprintf(fd, "%s: %s\n", what, strerror(error));
}

static int peer(unsigned char index, int count) {
  const socklen_t length = sizeof(struct sockaddr_in);
  int udp = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0);
  int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), next = socket(AF_INET, SOCK_STREAM, 0), previous = -1;
  if (bind(udp, address_of(index), length) || bind(listener, address_of(index), length) || listen(listener, 1)) return -1;
  char path[32], bytes[64];
  sprintf(path, "heard/%d", index);
  close(creat(path, 0644));
  while (access("go", F_OK)) sleep(ROUND_SECONDS);
  if (connect(next, address_of((index + 1) % count), length)) report("connect", errno);
  // One bit for each peer. This peer's own bit stands for the TCP connection.
  unsigned long long heard = 0;
  for (int silent_rounds = 0;; sleep(ROUND_SECONDS)) {
    int error = 0;
    for (int other = 0; other < count; other++) {
      if (other != index && sendto(udp, &index, 1, 0, address_of(other), length) < 0) error = errno;
    }
    if (error) report("sendto", error);
    if (send(next, "", 1, MSG_NOSIGNAL) < 0) report("send", errno);
    while (recv(udp, bytes, 1, 0) == 1) heard |= 1ULL << bytes[0];
    if (previous < 0) previous = accept(listener, NULL, NULL);
    if (recv(previous, bytes, sizeof bytes, MSG_DONTWAIT) > 0) heard |= 1ULL << index;
    pid_t child = vfork();
    if (child == 0) _exit(0);
    if (child < 0) report("fork", errno);
    else wait(NULL);
    if (heard == (1ULL << count) - 1) {
      close(creat(path, 0644));
      heard = silent_rounds = 0;
    } else if (++silent_rounds > SILENT_ROUNDS_MAX) {
      report("receive", ETIMEDOUT);
    }
  }
}

static void *idle(void *unused) {
  for (;;) pause();
}

static int leak(void) {
  pthread_t thread;
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, STACK_BYTES);
  for (int count = 0;; sleep(1)) {
    while (pthread_create(&thread, &attributes, idle, NULL) == 0) count++;
    int fd = open("leaked", O_WRONLY | O_CREAT, 0644);
    dprintf(fd, "%d\n", count);
    close(fd);
  }
}

int main(int argc, char **argv) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  int result = strcmp(argv[1], "peer") == 0 ? peer(atoi(argv[2]), atoi(argv[3]))
    : strcmp(argv[1], "leak") == 0 ? leak()
    : strcmp(argv[1], "lock") == 0 ? mlock(malloc(LOCKED_BYTES), LOCKED_BYTES)
    : clock_settime(CLOCK_REALTIME, &now);
  puts(result == 0 ? "done" : strerror(errno));
  return result != 0;
}
