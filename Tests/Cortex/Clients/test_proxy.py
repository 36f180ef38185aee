"""Reaching providers through a proxy, with HTTPS_PROXY and NO_PROXY."""

import base64

from fault_proxy import FaultProxy
from servers import Case
from test_errors import CHAT, PROMPT
from testbed import free_port

PASSWORD = "a-zebra@that:nobody/may-read"
ESCAPED = "a-zebra%40that%3Anobody%2Fmay-read"


class RefusingProxy(FaultProxy):
    """A proxy that rejects every CONNECT and records the requests."""

    def __init__(self, status):
        self.status, self.heads = status, []
        super().__init__(self.refuse)

    def refuse(self, client):
        head = b""
        while not head.endswith(b"\r\n\r\n") and (data := client.recv(1 << 16)):
            head += data
        self.heads.append(head.decode())
        client.sendall(b"HTTP/1.1 %d No\r\nContent-Length: 0\r\n\r\n" % self.status)
        raise ConnectionRefusedError


class Proxies(Case):
    def proxy(self, status):
        return self.enterContext(RefusingProxy(status))

    def behind(self, proxy, host="provider.invalid", **variables):
        """Names under .invalid never resolve, so a direct connection would fail."""
        return self.start(OPENAI_BASE_URL=f"https://{host}:8443/v1",
                          HTTPS_PROXY=f"http://us%20er:{ESCAPED}@127.0.0.1:{proxy.port}",
                          LOG_LEVEL="trace", **variables)

    def test_connect_request_has_the_credentials(self):
        proxy = self.proxy(407)
        gateway = self.behind(proxy)
        error = self.assert_error(self.wire(gateway).post(CHAT, PROMPT), 502, code="upstream_error")
        self.assertNotIn("127.0.0.1", error["message"])
        credentials = base64.b64encode(f"us er:{PASSWORD}".encode()).decode()
        self.assertEqual(set(proxy.heads), {
            "CONNECT provider.invalid:8443 HTTP/1.1\r\nHost: provider.invalid:8443\r\n"
            f"Proxy-Authorization: Basic {credentials}\r\n\r\n"})
        self.assertIn("407", gateway.output)
        self.assertIn(f"http://127.0.0.1:{proxy.port}", gateway.output)
        for secret in (PASSWORD, ESCAPED, credentials):
            self.assertNotIn(secret, gateway.output)

    def test_realtime_uses_the_proxy(self):
        proxy = self.proxy(403)
        gateway = self.behind(proxy)
        wire = self.wire(gateway).send(
            b"GET /v1/realtime?model=m HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\n"
            b"Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
            b"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n")
        self.assert_error(wire, 502)
        self.assertEqual(len(proxy.heads), 1)
        self.assertIn("403", gateway.output)

    def test_no_proxy_and_plain_http_bypass_it(self):
        proxy = self.proxy(403)
        for host, exceptions in (("provider.invalid", "a.example, .invalid"), ("b.invalid", "*"),
                                 ("127.0.0.1", "127.0.0.0/8"), ("[::1]", "::1")):
            gateway = self.behind(proxy, host, NO_PROXY=exceptions)
            self.assert_error(self.wire(gateway).post(CHAT, PROMPT), 502)
        gateway = self.start(HTTPS_PROXY=f"http://127.0.0.1:{proxy.port}")
        self.assertEqual(self.wire(gateway).post(CHAT, PROMPT).response()[0], 200)
        self.assertEqual(proxy.heads, [])

    def test_invalid_proxy_error_hides_the_password(self):
        for address in (f"https://u:{ESCAPED}@proxy:1", f"http://u:{ESCAPED}@proxy", "proxy:3128"):
            with self.assertRaises(AssertionError) as caught:
                self.start(HTTPS_PROXY=address)
            self.assertIn("HTTPS_PROXY", str(caught.exception))
            self.assertNotIn(ESCAPED, str(caught.exception))
        # Process arguments are visible to all local users.
        with self.assertRaises(AssertionError) as caught:
            self.start("--https-proxy", f"http://u:{ESCAPED}@127.0.0.1:{free_port()}")
        self.assertIn("--https-proxy", str(caught.exception))
        self.assertNotIn(ESCAPED, str(caught.exception))
