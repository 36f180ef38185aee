// The application of the scenarios. Every 50 ms it writes the line "NAME START NOW TOKEN": its name,
// its start time and the current time in Unix seconds, and $HIPPOCAMPUS_FENCING_TOKEN or "-".
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <getopt.h>
#include <math.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static const struct option options[] = {
    {"file", required_argument, NULL, 'f'},         // Appends to this file instead of standard output.
    {"name", required_argument, NULL, 'n'},         // The default is the host name.
    {"stop-signal", required_argument, NULL, 's'},  // The number of the signal that replaces SIGTERM.
    {"ignore-term", no_argument, NULL, 'i'},        // Has no stop signal.
    {"linger", required_argument, NULL, 'g'},       // Seconds from the stop signal to the exit.
    {"lifetime", required_argument, NULL, 'l'},     // Seconds from the start to the exit.
    {"exit-code", required_argument, NULL, 'e'},
    {"listen", required_argument, NULL, 'p'},       // Responds to HTTP requests on this port with NAME.
    {0},
};

static char name[256];

static double now(void) {
  struct timespec time;
  clock_gettime(CLOCK_REALTIME, &time);
  return time.tv_sec + time.tv_nsec / 1e9;
}

static void *serve(void *port) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(atoi(port))};
  struct timeval timeout = {.tv_sec = 1};
  int listener = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
  setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
  if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 64)) err(1, "listen");
  for (;;) {
    char request[4096];
    int client = accept(listener, NULL, NULL);
    if (client < 0) continue;
    setsockopt(client, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    if (read(client, request, sizeof request) > 0) {
      dprintf(client, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %zu\r\n\r\n%s", strlen(name), name);
    }
    close(client);
  }
}

int main(int count, char **arguments) {
  int file = STDOUT_FILENO, stop_signal = SIGTERM, exit_code = 0;
  double start = now(), end = INFINITY, linger = 0;
  char *port = NULL, *token = getenv("HIPPOCAMPUS_FENCING_TOKEN");
  gethostname(name, sizeof name - 1);
  // Containers of different users share a file.
  umask(0);
  for (int option; (option = getopt_long(count, arguments, "", options, NULL)) != -1;) {
    switch (option) {
      case 'f':
        file = open(optarg, O_WRONLY | O_APPEND | O_CREAT, 0666);
        if (file < 0) err(1, "%s", optarg);
        break;
      case 'n': snprintf(name, sizeof name, "%s", optarg); break;
      case 's': stop_signal = atoi(optarg); break;
      case 'i': stop_signal = 0; break;
      case 'g': linger = atof(optarg); break;
      case 'l': end = start + atof(optarg); break;
      case 'e': exit_code = atoi(optarg); break;
      case 'p': port = optarg; break;
      default: return 2;
    }
  }

  sigset_t stop;
  sigemptyset(&stop);
  if (stop_signal) sigaddset(&stop, stop_signal);
  sigprocmask(SIG_BLOCK, &stop, NULL);
  if (stop_signal != SIGTERM) signal(SIGTERM, SIG_IGN);
  signal(SIGPIPE, SIG_IGN);

  pthread_t server;
  if (port && pthread_create(&server, NULL, serve, port)) errx(1, "cannot start a thread");

  const struct timespec interval = {.tv_nsec = 50 * 1000 * 1000};
  for (;;) {
    double time = now();
    if (dprintf(file, "%s %.3f %.3f %s\n", name, start, time, token ? token : "-") < 0) err(1, "write");
    if (time >= end) return exit_code;
    if (sigtimedwait(&stop, NULL, &interval) > 0 && now() + linger < end) end = now() + linger;
  }
}
