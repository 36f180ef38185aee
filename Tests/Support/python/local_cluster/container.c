// Preloaded into each container's processes in place of namespaces, which would need privileges.
// It gives them the files of their volumes, below CONTAINER_ROOT, and their Pod's address, CONTAINER_IP.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define ORIGINAL(function) ((__typeof__(&function))dlsym(RTLD_NEXT, #function))

int open(const char *path, int flags, ...) {
  va_list arguments;
  va_start(arguments, flags);
  int mode = va_arg(arguments, int);
  va_end(arguments);
  char mounted[PATH_MAX];
  const char *root = getenv("CONTAINER_ROOT");
  if (root && path[0] == '/' && !(flags & O_DIRECTORY)) {
    snprintf(mounted, sizeof mounted, "%s%s", root, path);
    if (access(mounted, F_OK) == 0) path = mounted;
  }
  return ORIGINAL(open)(path, flags, mode);
}

// Binds a socket to the Pod's address. An IPv6 socket gets it as an IPv4-mapped address.
static int bind_to_pod(int socket, int family, in_port_t port) {
  if (family == AF_INET) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = port};
    inet_pton(AF_INET, getenv("CONTAINER_IP"), &address.sin_addr);
    return ORIGINAL(bind)(socket, (struct sockaddr *)&address, sizeof address);
  }
  struct sockaddr_in6 address = {.sin6_family = AF_INET6, .sin6_port = port};
  address.sin6_addr.s6_addr16[5] = 0xffff;
  inet_pton(AF_INET, getenv("CONTAINER_IP"), &address.sin6_addr.s6_addr32[3]);
  return ORIGINAL(bind)(socket, (struct sockaddr *)&address, sizeof address);
}

// A listener on all addresses gets only the Pod's, so that several Pods can use one port.
int bind(int socket, __CONST_SOCKADDR_ARG address, socklen_t length) {
  const struct sockaddr_in *v4 = address.__sockaddr_in__;
  int is_wildcard = (v4->sin_family == AF_INET && v4->sin_addr.s_addr == INADDR_ANY) ||
                    (v4->sin_family == AF_INET6 && IN6_IS_ADDR_UNSPECIFIED(&address.__sockaddr_in6__->sin6_addr));
  if (is_wildcard && getenv("CONTAINER_IP")) return bind_to_pod(socket, v4->sin_family, v4->sin_port);
  return ORIGINAL(bind)(socket, address, length);
}

// A connection comes from the Pod's address, so that a proxy can cut off one Pod.
int connect(int socket, __CONST_SOCKADDR_ARG address, socklen_t length) {
  const struct sockaddr_in *v4 = address.__sockaddr_in__;
  int is_local = v4->sin_family == AF_INET && ntohl(v4->sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
  if (is_local && getenv("CONTAINER_IP")) bind_to_pod(socket, AF_INET, 0);
  return ORIGINAL(connect)(socket, address, length);
}
