"""TLS on both sides, the proxy's own credentials, and Unix sockets."""

import os
import pathlib
import socket
import ssl
import subprocess
import tempfile
import unittest

from redis_topologies import Server
from servers import Proxy, RawClient, Sentinel, run_once
from testbed import eventually, free_port


def make_certificates(directory):
    """Creates a self-signed certificate for 127.0.0.1."""
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
         "-nodes", "-days", "2", "-subj", "/CN=localhost", "-addext",
         "subjectAltName=DNS:localhost,IP:127.0.0.1", "-keyout", f"{directory}/tls.key",
         "-out", f"{directory}/tls.crt"], check=True, stderr=subprocess.DEVNULL)


def replace(path, text):
    """Replaces a file atomically, as the kubelet does with a mounted Secret."""
    pathlib.Path(f"{path}.new").write_text(text)
    os.replace(f"{path}.new", path)


class Security(unittest.TestCase):
    def test_tls_on_both_sides(self):
        directory = tempfile.mkdtemp()
        make_certificates(directory)
        certificate = f"{directory}/tls.crt"
        port = free_port()
        redis = self.enterContext(Server(
            "--tls-port", port, "--tls-cert-file", certificate, "--tls-key-file",
            f"{directory}/tls.key", "--tls-ca-cert-file", certificate, "--tls-auth-clients", "no"))
        proxy = self.enterContext(Proxy(
            f"localhost:{port}", "--remote-tls", "--remote-ca-file", certificate,
            "--cert-dir", directory))
        client = RawClient(proxy.port, tls=ssl.create_default_context(cafile=certificate))
        self.assertEqual(client("SET", "a", "x" * 1_000_000), b"+OK\r\n")
        self.assertEqual(len(client("GET", "a")), 1_000_000 + 12)
        self.assertEqual(redis("STRLEN", "a"), 1_000_000)
        client.send_command("MULTI")
        client.send_command("STRLEN", "a")
        client.send_command("EXEC")
        self.assertEqual([client.reply() for _ in range(3)][2], b"*1\r\n:1000000\r\n")

    def test_an_untrusted_certificate_is_refused(self):
        directory, other = tempfile.mkdtemp(), tempfile.mkdtemp()
        make_certificates(directory)
        make_certificates(other)
        port = free_port()
        self.enterContext(Server(
            "--tls-port", port, "--tls-cert-file", f"{directory}/tls.crt", "--tls-key-file",
            f"{directory}/tls.key", "--tls-ca-cert-file", f"{directory}/tls.crt",
            "--tls-auth-clients", "no"))
        proxy = self.enterContext(Proxy(
            f"127.0.0.1:{port}", "--remote-tls", "--remote-ca-file", f"{other}/tls.crt",
            "--connect-timeout", "1s"))
        with RawClient(proxy.port) as raw:
            self.assertRaises(ConnectionError, raw, "GET", "a")
        proxy.wait_for_log("TLS")

    def test_the_proxy_logs_in(self):
        redis = self.enterContext(Server())
        redis("ACL", "SETUSER", "app", "on", ">top-secret", "~*", "+@all")
        redis("ACL", "SETUSER", "default", "off")
        path = tempfile.mktemp()
        pathlib.Path(path).write_text("top-secret\n")
        proxy = self.enterContext(
            Proxy(redis, "--remote-username", "app", "--remote-password-file", path))
        with RawClient(proxy.port) as raw:
            self.assertEqual(raw("ACL", "WHOAMI"), b"$3\r\napp\r\n")
            raw("MULTI")
            self.assertEqual(raw("RESET"), b"+RESET\r\n")
            self.assertEqual(raw("ACL", "WHOAMI"), b"$3\r\napp\r\n")
        pathlib.Path(path).write_text("wrong-secret\n")
        proxy = self.enterContext(
            Proxy(redis, "--remote-username", "app", "--remote-password-file", path))
        with RawClient(proxy.port) as raw:
            self.assertIn(b"WRONGPASS", raw("GET", "a"))
        proxy.wait_for_log("WRONGPASS")
        self.assertNotIn("secret", proxy.output)

    def start_with_account(self):
        """Returns a server, a proxy that logs in as "app", and the files with its credentials."""
        redis = self.enterContext(Server())
        redis("ACL", "SETUSER", "app", "on", ">first-secret", "~*", "+@all")
        username, password = tempfile.mktemp(), tempfile.mktemp()
        replace(username, "app\n")
        replace(password, "first-secret\n")
        proxy = self.enterContext(
            Proxy(redis, "--remote-username-file", username, "--remote-password-file", password))
        proxy.wait_until_idle()
        return redis, proxy, username, password

    def test_new_connections_use_a_changed_password_file(self):
        redis, proxy, _, password = self.start_with_account()
        redis("ACL", "SETUSER", "app", "resetpass", ">second-secret")
        replace(password, "second-secret\n")
        self.assertEqual(run_once(proxy, "BLPOP", "q", "0.01"), b"*-1\r\n")
        self.assertTrue(proxy.is_ready())
        # A file that is being rewritten does not replace the password.
        replace(password, "")
        proxy.wait_for_log("it is empty")
        self.assertEqual(run_once(proxy, "SELECT", 1), b"+OK\r\n")
        self.assertNotIn("secret", proxy.output)

    def test_the_proxy_is_not_ready_while_its_password_is_refused(self):
        redis, proxy, _, password = self.start_with_account()
        # The file changes first. No client is needed to notice it.
        replace(password, "second-secret\n")
        eventually(lambda: not proxy.is_ready(), "the proxy is not ready")
        self.assertEqual(run_once(proxy, "GET", "a"), b"$-1\r\n")
        redis("ACL", "SETUSER", "app", "resetpass", ">second-secret")
        eventually(proxy.is_ready, "the proxy is ready")
        # The server changes first.
        redis("ACL", "SETUSER", "app", "resetpass", ">third-secret")
        self.assertIn(b"WRONGPASS", run_once(proxy, "BLPOP", "q", "0.01"))
        self.assertFalse(proxy.is_ready())
        replace(password, "third-secret\n")
        eventually(proxy.is_ready, "the proxy is ready again")
        self.assertEqual(run_once(proxy, "BLPOP", "q", "0.01"), b"*-1\r\n")

    def test_open_clients_move_to_a_changed_user(self):
        redis, proxy, username, _ = self.start_with_account()
        redis("ACL", "SETUSER", "next", "on", ">first-secret", "~*", "+@all")
        with RawClient(proxy.port) as raw:
            self.assertEqual(raw("ACL", "WHOAMI"), b"$3\r\napp\r\n")
            replace(username, "next\n")
            eventually(lambda: raw("ACL", "WHOAMI") == b"$4\r\nnext\r\n", "the user changes", ())

    def test_sentinels_with_tls_and_a_password_of_their_own(self):
        directory = tempfile.mkdtemp()
        make_certificates(directory)
        certificate, password, port = f"{directory}/tls.crt", f"{directory}/password", free_port()
        redis = self.enterContext(Server())
        self.enterContext(Sentinel(
            redis, f"tls-port {port}", f"tls-cert-file {certificate}", "tls-auth-clients no",
            f"tls-key-file {directory}/tls.key", f"tls-ca-cert-file {certificate}",
            "user default off", "user watcher on >right-secret &* +@all"))
        replace(password, "wrong-secret")
        proxy = self.enterContext(Proxy(
            None, "--sentinel-address", f"localhost:{port}", "--sentinel-master-name", "main",
            "--sentinel-tls", "--remote-ca-file", certificate,
            "--sentinel-username", "watcher", "--sentinel-password-file", password))
        proxy.wait_for_log("WRONGPASS")
        self.assertFalse(proxy.is_ready())
        replace(password, "right-secret")
        self.assertEqual(run_once(proxy, "SET", "a", 1), b"+OK\r\n")
        self.assertEqual(redis("GET", "a"), "1")
        self.assertNotIn("secret", proxy.output)

    def test_a_unix_socket(self):
        redis = self.enterContext(Server())
        path = tempfile.mktemp()
        self.enterContext(Proxy(redis, local=f"unix:{path}"))
        client = socket.socket(socket.AF_UNIX)
        client.connect(path)
        client.sendall(b"PING\r\n")
        self.assertEqual(client.recv(100), b"+PONG\r\n")
        client.close()
