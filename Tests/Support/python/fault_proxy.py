"""The TCP proxy that tests put between two programs, to route, delay, corrupt or cut their traffic."""

import contextlib
import socket
import ssl
import threading

from testbed import free_port

EVERY_HOST = "*"


class FaultProxy:
    """Forwards connections until it is stopped, or until the end of a `with` block.

    `target` is a port on 127.0.0.1, or a function that gets each new client's socket and returns a port or
    a (host, port) pair. That function may first talk to the client, as `read_connect` does. If it raises
    OSError, the client is disconnected. With `tls`, a server's SSLContext, the proxy then ends TLS.
    With `upstream_tls`, a client's SSLContext, it speaks TLS to a target on 127.0.0.1.
    `listen` is a (host, port) pair or the path of a Unix socket; the default is a free port.

    A test may set `edit` to a function of the direction ("upload" or "download") and a piece of data,
    which returns the bytes to forward. It may block to delay them, or raise OSError to end the connection.
    """

    def __init__(self, target, listen=None, tls=None, upstream_tls=None):
        self.target, self.edit, self._tls, self._upstream_tls = target, None, tls, upstream_tls
        self._sockets, self._cut_off, self._healed = set(), set(), threading.Condition()
        listen = listen or ("127.0.0.1", free_port())
        if isinstance(listen, tuple):
            self._listener = socket.create_server(listen, backlog=socket.SOMAXCONN)
            self.port, self.address = listen[1], f"{listen[0]}:{listen[1]}"
        else:
            self._listener = socket.create_server(str(listen), family=socket.AF_UNIX, backlog=socket.SOMAXCONN)
        threading.Thread(target=self._accept, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()

    def partition(self, host=EVERY_HOST):
        """Lets nothing pass for the clients at an address, and tells neither side, as when packets are dropped."""
        self._cut_off.add(host)

    def heal(self, host=EVERY_HOST):
        """Ends a partition. What was sent meanwhile arrives now, as TCP would retransmit it."""
        with self._healed:
            self._cut_off -= self._cut_off if host == EVERY_HOST else {host}
            self._healed.notify_all()

    def disconnect(self):
        """Closes all open connections."""
        for end in list(self._sockets):
            _shut_down(end)

    def stop(self):
        _shut_down(self._listener)
        self._listener.close()
        self.disconnect()
        self.heal()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=[self._listener.accept()[0]], daemon=True).start()

    def _serve(self, client):
        with contextlib.suppress(OSError), contextlib.ExitStack() as stack:
            self._track(client, stack)
            host = None if client.family == socket.AF_UNIX else client.getpeername()[0]
            self._wait_for_route(host)
            target = self.target(client) if callable(self.target) else self.target
            if self._tls:
                client = self._track(self._tls.wrap_socket(client, server_side=True), stack)
            server = self._track(socket.create_connection(
                target if isinstance(target, tuple) else ("127.0.0.1", target)), stack)
            if self._upstream_tls:
                server = self._track(self._upstream_tls.wrap_socket(server, server_hostname="127.0.0.1"), stack)
            download = threading.Thread(target=self._copy, args=["download", server, client, host], daemon=True)
            download.start()
            self._copy("upload", client, server, host)
            download.join()

    def _track(self, end, stack):
        self._sockets.add(stack.enter_context(end))
        stack.callback(self._sockets.discard, end)
        if end.family != socket.AF_UNIX:
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return end

    def _wait_for_route(self, host):
        with self._healed:
            self._healed.wait_for(lambda: not self._cut_off & {host, EVERY_HOST})

    def _copy(self, direction, source, destination, host):
        try:
            while data := source.recv(1 << 16):
                self._wait_for_route(host)
                edit = self.edit
                destination.sendall(edit(direction, data) if edit else data)
            self._wait_for_route(host)
            # TLS cannot close one direction alone.
            _shut_down(destination, socket.SHUT_RDWR if isinstance(destination, ssl.SSLSocket) else socket.SHUT_WR)
        except OSError:
            self._wait_for_route(host)
            _shut_down(source)
            _shut_down(destination)


def read_connect(client):
    """Accepts an HTTP CONNECT request, and returns its host and port."""
    head = b""
    while not head.endswith(b"\r\n\r\n"):
        if not (data := client.recv(4096)):
            raise ConnectionError("the client left before its request was complete")
        head += data
    client.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
    host, _, port = head.split()[1].decode().rpartition(":")
    return host, int(port)


def _shut_down(end, how=socket.SHUT_RDWR):
    with contextlib.suppress(OSError):
        socket.socket.shutdown(end, how)
