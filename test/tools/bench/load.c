// The load client of the benchmarks: sends one command over and over on several connections and
// prints what it measured as JSON. It needs little processor time, so that the server is the limit.
//
//   load [options] PORT WORD...
//
// A `#` in a word becomes a number of nine digits. The numbers below -k come in a scattered order,
// each once before any comes again, so `-k N -n N` writes N different keys.
//
//   -c N  connections (50)              -n N  requests at most (no limit)
//   -p N  requests in a batch (1)       -r N  requests per second (as many as possible)
//   -k N  numbers (1000000)             -w    each batch ends with WAIT 1 0
//   -s N  seconds (no limit)           -v    each further `#` of a command varies between passes
//   -R    each `#` is a random number of twelve digits, as in redis-benchmark
//
// A connection sends its next batch when all replies to the last one are there. With -r, a latency
// counts from the moment at which the batch was due, so that a server that stops for a while does
// not hide the requests that would have come meanwhile. The time begins when the server has
// answered a PING on each connection.

#define _GNU_SOURCE
#include <arpa/inet.h>
#include <limits.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

enum { STEP = 7368787, LONGEST_US = 60000000, NO_REPLY_MS = 60000 };

struct connection {
  int fd;
  double due;      // of the batch that it waits for, in us
  long replies;    // and elements of arrays that are still missing
  long skip;       // bytes of a value that are still to come
  size_t length;   // of the line
  char line[128];  // the beginning of the line that is being received
};

static long connections = 50, pipeline = 1, keys = 1000000, requests = 0;
static double seconds = 1e9, rate = 0;
static int with_wait = 0, varies = 0, is_random = 0, digits = 9;

static char *batch;          // bytes of `pipeline` commands
static size_t batch_length;
static size_t *places;       // where the numbers are in it
static size_t place_count;   // of one command

static long sent, errors, missing, batches;
static char first_error[128];
static uint32_t latencies[LONGEST_US];  // batches by their latency in us

static void fail(const char *why) {
  fprintf(stderr, "load: %s\n", why);
  exit(1);
}

static double now(void) {
  struct timespec t;
  clock_gettime(CLOCK_MONOTONIC, &t);
  return t.tv_sec * 1e6 + t.tv_nsec / 1e3;
}

static void append(const char *text) {
  size_t length = strlen(text);
  batch = realloc(batch, batch_length + length + 1);
  memcpy(batch + batch_length, text, length + 1);
  batch_length += length;
}

static void append_word(const char *word) {
  char piece[32];
  size_t marks = 0;
  for (const char *at = word; *at; at++) marks += *at == '#';
  snprintf(piece, sizeof piece, "$%zu\r\n", strlen(word) + marks * (digits - 1));
  append(piece);
  for (; *word; word++) {
    if (*word == '#') {
      places = realloc(places, (place_count + 1) * sizeof *places);
      places[place_count++] = batch_length;
      for (int digit = 0; digit < digits; digit++) append("0");
    } else {
      append((char[]){*word, 0});
    }
  }
  append("\r\n");
}

static void build_batch(int count, char **words) {
  char head[32];
  snprintf(head, sizeof head, "*%d\r\n", count);
  for (long i = 0; i < pipeline; i++) {
    append(head);
    for (int j = 0; j < count; j++) append_word(words[j]);
  }
  place_count /= pipeline;
  if (with_wait) append("*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n");
}

static void send_batch(struct connection *c, double due) {
  size_t *place = places;
  for (long i = 0; i < pipeline; i++, sent++) {
    long number = sent * STEP % keys;
    for (size_t j = 0; j < place_count; j++, place++) {
      long rest = varies ? (number + (long)j * (sent / keys)) % keys : number;
      if (is_random) rest = random() % keys;
      for (int digit = digits; digit-- > 0; rest /= 10) batch[*place + digit] = '0' + rest % 10;
    }
  }
  c->due = due;
  c->replies = pipeline + with_wait;
  if (write(c->fd, batch, batch_length) != (ssize_t)batch_length) fail("cannot send");
}

static void take_line(struct connection *c) {
  c->line[c->length] = 0;
  c->length = 0;
  long size = c->line[0] == '$' ? atol(c->line + 1) : -1;
  if (size >= 0) {
    c->skip = size + 2;
    return;
  }
  if (c->line[0] == '*') c->replies += atol(c->line + 1);
  c->replies--;
  if (c->line[0] == '$') missing++;
  if (c->line[0] == '-' && errors++ == 0) strcpy(first_error, c->line);
}

static void receive(struct connection *c) {
  static char bytes[1 << 16];
  ssize_t length = read(c->fd, bytes, sizeof bytes);
  if (length <= 0) fail("the server closed the connection");
  for (char *at = bytes, *end = bytes + length; at < end;) {
    if (c->skip > 0) {
      long step = c->skip < end - at ? c->skip : end - at;
      at += step;
      if ((c->skip -= step) == 0) c->replies--;
    } else if (*at == '\n') {
      take_line(c);
      at++;
    } else {
      if (*at >= ' ' && c->length < sizeof c->line - 1) c->line[c->length++] = *at;
      at++;
    }
  }
}

static void finish_batch(struct connection *c) {
  double us = now() - c->due;
  latencies[us < LONGEST_US ? (int)us : LONGEST_US - 1]++;
  batches++;
}

static double quantile(double part) {
  long left = batches * part;
  for (int us = 0; us < LONGEST_US; us++) {
    if ((left -= latencies[us]) < 0) return us / 1e3;
  }
  return 0;
}

static void connect_to(struct connection *c, int port, int poll, uint32_t number) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  c->fd = socket(AF_INET, SOCK_STREAM, 0);
  setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
  if (connect(c->fd, (struct sockaddr *)&address, sizeof address)) fail("cannot connect");
  struct epoll_event event = {.events = EPOLLIN, .data.u32 = number};
  if (epoll_ctl(poll, EPOLL_CTL_ADD, c->fd, &event)) fail("cannot wait for a connection");
}

/** Waits for replies, or `us` microseconds if a request is due before; epoll_wait only knows ms. */
static int wait_for(int poll, struct epoll_event *events, double us) {
  if (us < 0) {
    int count = epoll_wait(poll, events, connections, NO_REPLY_MS);
    if (count <= 0) fail("no reply for a minute");
    return count;
  }
  struct timespec time = {us / 1e6, (long)(us * 1e3) % 1000000000};
  ppoll(&(struct pollfd){.fd = poll, .events = POLLIN}, 1, &time, NULL);
  return epoll_wait(poll, events, connections, 0);
}

/** Returns when the server has accepted the connection. */
static void greet(struct connection *c) {
  static const char ping[] = "*1\r\n$4\r\nPING\r\n";
  if (write(c->fd, ping, strlen(ping)) != (ssize_t)strlen(ping)) fail("cannot send");
  for (c->replies = 1; c->replies > 0;) receive(c);
}

static double run(int port) {
  int poll = epoll_create1(0);
  struct connection *all = calloc(connections, sizeof *all);
  struct connection **idle = calloc(connections, sizeof *idle);
  struct epoll_event *events = calloc(connections, sizeof *events);
  long idle_count = 0;
  for (long i = 0; i < connections; i++) connect_to(idle[idle_count++] = &all[i], port, poll, i);
  for (long i = 0; i < connections; i++) greet(&all[i]);
  double start = now(), end = start + seconds * 1e6;
  for (;;) {
    double time = now(), due = time;
    for (; idle_count > 0 && sent < requests; send_batch(idle[--idle_count], due)) {
      if (rate > 0) due = start + sent / rate * 1e6;
      if (due > time || due >= end) break;
    }
    int done = sent >= requests || due >= end;
    if (done && idle_count == connections) return (now() - start) / 1e6;
    int count = wait_for(poll, events, !done && idle_count > 0 ? due - time : -1);
    for (int i = 0; i < count; i++) {
      struct connection *c = &all[events[i].data.u32];
      receive(c);
      if (c->replies > 0) continue;
      finish_batch(c);
      idle[idle_count++] = c;
    }
  }
}

int main(int count, char **words) {
  for (int option; (option = getopt(count, words, "+c:p:k:s:n:r:wvR")) != -1;) {
    if (option == 'c') connections = atol(optarg);
    else if (option == 'p') pipeline = atol(optarg);
    else if (option == 'k') keys = atol(optarg);
    else if (option == 's') seconds = atof(optarg);
    else if (option == 'n') requests = atol(optarg);
    else if (option == 'r') rate = atof(optarg);
    else if (option == 'w') with_wait = 1;
    else if (option == 'v') varies = 1;
    else if (option == 'R') is_random = 1;
    else return 2;
  }
  if (is_random) digits = 12;
  srandom(getpid());  // A second run must not repeat the writes of the first.
  if (count - optind < 2) fail("needs a port and a command");
  if (requests % pipeline != 0) fail("-n must be a multiple of -p");
  if (requests == 0) requests = LONG_MAX;
  build_batch(count - optind - 1, words + optind + 1);
  double took = run(atoi(words[optind]));
  if (errors > 0) fprintf(stderr, "%s\n", first_error);
  printf("{\"requests\":%ld,\"seconds\":%f,", sent, took);
  printf("\"errors\":%ld,\"missing\":%ld,", errors, missing);
  printf("\"p50\":%.3f,\"p99\":%.3f}\n", quantile(0.5), quantile(0.99));
  return 0;
}
