// The first process of a Pod's sandbox: it reaps orphans, and exits on SIGTERM.
#include <signal.h>
#include <unistd.h>

static void stop(int number) {
  (void)number;
  _exit(0);
}

int main(void) {
  signal(SIGCHLD, SIG_IGN);
  signal(SIGTERM, stop);
  for (;;) pause();
}
