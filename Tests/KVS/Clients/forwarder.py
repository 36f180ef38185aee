"""A TCP forwarder between http-kvs and an S3 server, which can corrupt bytes or act as an HTTP proxy."""

import contextlib
import select
import socket
import socketserver
import ssl
import threading

from testbed import free_port


class Forwarder(socketserver.ThreadingTCPServer):
    """Replaces `MARK` in the direction that `corrupts` names: "upload", "download" or None.

    With a certificate and its key, it is a proxy that accepts CONNECT and then ends TLS for the server.
    """

    MARK = b"\xfe"
    daemon_threads = True

    def __init__(self, target_port, certificate=None):
        self.port, self.target_port, self.certificate = free_port(), target_port, certificate
        self.corrupts = None
        # The request lines of CONNECT.
        self.tunnels = []
        super().__init__(("127.0.0.1", self.port), None)
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def finish_request(self, client, _):
        if self.certificate:
            self.tunnels.append(client.recv(4096).decode().splitlines()[0])
            client.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(self.certificate)
            client = context.wrap_socket(client, server_side=True)
        with socket.create_connection(("127.0.0.1", self.target_port)) as server:
            for end in client, server:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.relay({client: (server, "upload"), server: (client, "download")})

    def relay(self, routes):
        with contextlib.suppress(OSError):
            while True:
                for source in select.select(routes, [], [])[0]:
                    target, direction = routes[source]
                    if not (data := source.recv(1 << 16)):
                        return
                    target.sendall(data.replace(self.MARK, b"?") if self.corrupts == direction else data)
