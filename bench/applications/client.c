// The load generator of bench/apps. It keeps its connections, and generates load only during a turn: for each line
// "LEAD_MS MEASURED_MS" on its standard input it prints one line of JSON. Any failed request ends it with an error.
//
//   client http|http-close ADDRESS PORT CONNECTIONS PATH BODY_BYTES
//   client redis|postgres ADDRESS PORT CONNECTIONS
//   client ping ADDRESS
#define _GNU_SOURCE
#define PROGRAM "client"
#include "../common/program.h"
#include <arpa/inet.h>
#include <netinet/ip_icmp.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/epoll.h>
#include <unistd.h>

enum { CONNECTIONS_MAX = 256, LATENCIES_MAX = 1 << 20, TIMEOUT_MS = 30000, PING_PAUSE_US = 10000, ACCOUNTS = 100000 };
enum protocol { HTTP, HTTP_CLOSE, REDIS, POSTGRES, PING };
static const char *const PROTOCOLS[] = { "http", "http-close", "redis", "postgres", "ping" };

static struct connection { int fd; int64_t sent_ns; long missing_bytes; } connections[CONNECTIONS_MAX];
static enum protocol protocol;
static struct sockaddr_in server = { .sin_family = AF_INET };
static int connection_count, epoll, request_bytes;
static long body_bytes;
static char request[256], buffer[1 << 18];

// `all` also counts the requests before and after the measured time.
static struct { int64_t from_ns, to_ns; long all, requests, bytes; } turn;
static int latencies_us[LATENCIES_MAX];

static void expect(int holds, const char *what) {
  errno = holds ? errno : EPROTO;
  must(holds, what);
}

static void count_response(int64_t sent_ns, int64_t now) {
  turn.all++;
  if (now < turn.from_ns || now >= turn.to_ns || turn.requests == LATENCIES_MAX) return;
  latencies_us[turn.requests++] = (now - sent_ns) / 1000;
}

// A message of PostgreSQL's frontend protocol. The startup message has no type. Returns its end.
static char *put_message(char *at, char type, const char *body, int bytes) {
  uint32_t length = htonl(bytes + 4);
  if (type != 0) *at++ = type;
  return mempcpy(mempcpy(at, &length, 4), body, bytes);
}
#define PUT(at, type, literal) put_message(at, type, literal, sizeof literal - 1)

static int is_ready_for_query(int bytes) {
  return bytes >= 6 && memcmp(buffer + bytes - 6, "Z\0\0\0\5I", 6) == 0;
}

static void exchange(int fd, const char *end) {
  must(write(fd, request, end - request) == end - request, "write");
  for (int bytes = 0, more; !is_ready_for_query(bytes); bytes += more) {
    more = read(fd, buffer + bytes, sizeof buffer - bytes);
    expect(more > 0 && buffer[0] != 'E', "log in to PostgreSQL");
  }
}

// Prepares the statement of `pgbench --select-only --protocol=prepared`.
static void log_in(int fd) {
  exchange(fd, PUT(request, 0, "\0\3\0\0user\0postgres\0\0"));
  exchange(fd, PUT(PUT(request, 'P', "q\0SELECT abalance FROM pgbench_accounts WHERE aid = $1\0\0\0"), 'S', ""));
}

static void write_query(void) {
  char bind[] = "\0q\0" "\0\1\0\1" "\0\1\0\0\0\4" "AAAA" "\0\0";
  uint32_t account = htonl(1 + rand() % ACCOUNTS);
  memcpy(memchr(bind, 'A', sizeof bind), &account, 4);
  request_bytes = PUT(PUT(PUT(request, 'B', bind), 'E', "\0\0\0\0\0"), 'S', "") - request;
}

static void watch(struct connection *connection, int operation, int events) {
  must(epoll_ctl(epoll, operation, connection->fd, &(struct epoll_event){ events, { .ptr = connection } }) == 0, "epoll_ctl");
}

static void open_connection(struct connection *connection) {
  int is_async = protocol == HTTP_CLOSE;
  int fd = connection->fd = socket(AF_INET, SOCK_STREAM | (is_async ? SOCK_NONBLOCK : 0), 0);
  must(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int)) == 0, "socket");
  must(connect(fd, (struct sockaddr *)&server, sizeof server) == 0 || errno == EINPROGRESS, "connect");
  if (protocol == POSTGRES) log_in(fd);
  watch(connection, EPOLL_CTL_ADD, is_async ? EPOLLOUT : EPOLLIN);
}

static void send_request(struct connection *connection) {
  if (protocol == POSTGRES) write_query();
  must(send(connection->fd, request, request_bytes, MSG_NOSIGNAL) == request_bytes, "send");
}

static void start_request(struct connection *connection, int64_t now) {
  connection->sent_ns = now;
  connection->missing_bytes = -1;
  if (protocol == HTTP_CLOSE) open_connection(connection);
  else send_request(connection);
}

// Returns whether the response is complete. The servers write headers and short responses in one segment.
static int take_response(struct connection *connection, int bytes) {
  if (protocol == REDIS) expect(bytes == 9 && memcmp(buffer, "$3\r\n", 4) == 0, "Redis GET");
  if (protocol == POSTGRES) expect(is_ready_for_query(bytes) && memmem(buffer, bytes, "SELECT 1", 8) != NULL, "SELECT");
  if (protocol == REDIS || protocol == POSTGRES) return 1;
  if (connection->missing_bytes < 0) {
    char *blank_line = memmem(buffer, bytes, "\r\n\r\n", 4);
    expect(blank_line != NULL && memcmp(buffer, "HTTP/1.1 200", 12) == 0, "HTTP status");
    connection->missing_bytes = blank_line + 4 - buffer + body_bytes;
  }
  connection->missing_bytes -= bytes;
  expect(connection->missing_bytes >= 0, "HTTP response length");
  if (protocol == HTTP) return connection->missing_bytes == 0;
  // The server closes first, so TIME-WAIT does not exhaust the client's ports.
  return bytes == 0 && connection->missing_bytes == 0 && close(connection->fd) == 0;
}

static void run_requests(void) {
  struct epoll_event events[CONNECTIONS_MAX];
  for (int n = 0; n < connection_count; n++) start_request(&connections[n], now_ns());
  for (int pending = connection_count; pending > 0;) {
    int ready = epoll_wait(epoll, events, CONNECTIONS_MAX, TIMEOUT_MS);
    if (ready == 0) errno = ETIMEDOUT;
    must(ready > 0, "wait for a response");
    for (int n = 0; n < ready; n++) {
      struct connection *connection = events[n].data.ptr;
      if (events[n].events & EPOLLOUT) {
        send_request(connection);
        watch(connection, EPOLL_CTL_MOD, EPOLLIN);
        continue;
      }
      int bytes = read(connection->fd, buffer, sizeof buffer);
      int64_t now = now_ns();
      must(bytes >= 0, "read");
      expect(bytes > 0 || (protocol == HTTP_CLOSE && connection->missing_bytes == 0), "connection closed early");
      if (now >= turn.from_ns && now < turn.to_ns) turn.bytes += bytes;
      if (!take_response(connection, bytes)) continue;
      count_response(connection->sent_ns, now);
      if (now < turn.to_ns) start_request(connection, now);
      else pending--;
    }
  }
}

// As in ping(8), the time ends when the kernel receives the reply, not when this process runs again.
static void run_pings(int fd) {
  for (int64_t now = now_ns(); now < turn.to_ns; now = now_ns()) {
    static struct { struct icmphdr header; char data[56]; } echo = { .header.type = ICMP_ECHO };
    char control[CMSG_SPACE(sizeof(struct timespec))];
    struct msghdr reply = { .msg_iov = &(struct iovec){ buffer, sizeof buffer }, .msg_iovlen = 1, .msg_control = control,
      .msg_controllen = sizeof control };
    struct timespec sent, received;
    echo.header.un.echo.sequence++;
    clock_gettime(CLOCK_REALTIME, &sent);
    must(send(fd, &echo, sizeof echo, 0) == sizeof echo, "send");
    errno = ETIMEDOUT;
    must(poll(&(struct pollfd){ fd, POLLIN, 0 }, 1, TIMEOUT_MS) == 1 && recvmsg(fd, &reply, 0) > 0, "wait for a reply");
    memcpy(&received, CMSG_DATA(CMSG_FIRSTHDR(&reply)), sizeof received);
    count_response(now - ((received.tv_sec - sent.tv_sec) * 1000000000LL + received.tv_nsec - sent.tv_nsec), now);
    // The random part keeps pings from locking onto the scheduler's tick.
    usleep(PING_PAUSE_US / 2 + rand() % PING_PAUSE_US);
  }
}

static int open_ping_socket(void) {
  FILE *groups = fopen("/proc/sys/net/ipv4/ping_group_range", "w");
  must(groups != NULL && fputs("0 0", groups) >= 0 && fclose(groups) == 0, "allow ICMP sockets");
  int fd = socket(AF_INET, SOCK_DGRAM, IPPROTO_ICMP);
  must(setsockopt(fd, SOL_SOCKET, SO_TIMESTAMPNS, &(int){ 1 }, sizeof(int)) == 0, "socket");
  must(connect(fd, (struct sockaddr *)&server, sizeof server) == 0, "connect");
  return fd;
}

static void open_connections(int argc, char **argv) {
  expect(argc == (protocol <= HTTP_CLOSE ? 7 : 5), "arguments");
  server.sin_port = htons(atoi(argv[3]));
  connection_count = atoi(argv[4]);
  expect(connection_count > 0 && connection_count <= CONNECTIONS_MAX, "number of connections");
  epoll = epoll_create1(0);
  if (protocol == REDIS) request_bytes = sprintf(request, "*2\r\n$3\r\nGET\r\n$3\r\nkey\r\n");
  if (protocol <= HTTP_CLOSE) {
    body_bytes = atol(argv[6]);
    request_bytes = sprintf(request, "GET %.100s HTTP/1.1\r\nHost: bench\r\n%s\r\n", argv[5],
      protocol == HTTP_CLOSE ? "Connection: close\r\n" : "");
  }
  for (int n = 0; n < connection_count && protocol != HTTP_CLOSE; n++) open_connection(&connections[n]);
}

int main(int argc, char **argv) {
  expect(argc >= 3 && inet_pton(AF_INET, argv[2], &server.sin_addr) == 1, "arguments");
  while (strcmp(argv[1], PROTOCOLS[protocol]) != 0) expect(protocol++ != PING, "unknown protocol");
  int ping_fd = protocol == PING ? open_ping_socket() : -1;
  if (protocol != PING) open_connections(argc, argv);
  for (long lead_ms, measured_ms; scanf("%ld %ld", &lead_ms, &measured_ms) == 2; fflush(stdout)) {
    turn.all = turn.requests = turn.bytes = 0;
    turn.from_ns = now_ns() + lead_ms * 1000000;
    turn.to_ns = turn.from_ns + measured_ms * 1000000;
    if (protocol == PING) run_pings(ping_fd);
    else run_requests();
    printf("{\"allRequests\":%ld,\"bytes\":%ld,\"latenciesUs\":[", turn.all, turn.bytes);
    for (long n = 0; n < turn.requests; n++) printf(n == 0 ? "%d" : ",%d", latencies_us[n]);
    puts("]}");
  }
}
