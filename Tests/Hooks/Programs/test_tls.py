"""Certificates from files, client certificates, and Redis with TLS and a password. Both hooks use the same code."""

import json
import pathlib
import ssl
import subprocess
import tempfile
import time
import unittest

import http_client
from background_load import Load
from commands import run, status
from control_plane import self_signed_certificate
from redis_topologies import Server
from store_checks import DURABLE
from testbed import SOAK, TIMEOUT, free_port, size
from webhook_process import LOCKS, Hook, admission_review, client_tls, request_head

PLAIN = json.dumps(admission_review("plain"))
PASSWORD = "correct-horse-battery-staple"


class Case(unittest.TestCase):
    def new_folder(self):
        return pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def new_certificate(self):
        """Returns a folder with a new tls.crt and tls.key."""
        folder = self.new_folder()
        self_signed_certificate(folder, "127.0.0.1")
        return folder

    def start(self, *options):
        return self.enterContext(Hook(LOCKS, "--lock-mode", "memory", *options))


class ServingCertificate(Case):
    def served(self, hook):
        return ssl.get_server_certificate(("127.0.0.1", hook.port), timeout=TIMEOUT)

    def wait_until_served(self, hook, folder):
        hook.wait_until(lambda: self.served(hook) == (folder / "tls.crt").read_text(), "it serves the new certificate")

    def replace_files(self, folder):
        new = self.new_certificate()
        for name in ("tls.key", "tls.crt"):
            (new / name).replace(folder / name)

    def swap_secret(self, mount):
        """Publishes a new certificate as the kubelet does: in a new directory, to which `..data` then points."""
        (mount / "..data_tmp").symlink_to(self.new_certificate())
        (mount / "..data_tmp").replace(mount / "..data")

    def expect_rotations_without_failures(self, folder, rotate):
        def client(send):
            def step():
                time.sleep(0 if SOAK else 0.1)
                self.assertTrue(send().json()["response"]["allowed"])
                return True
            return step

        def send_on_open_connection():
            kept.send(request_head(len(PLAIN)) + PLAIN)
            return kept.read_response()

        hook = self.start("--certDir", folder)
        kept = self.enterContext(http_client.RawConnection(hook.port, tls=client_tls()))
        with Load([client(send_on_open_connection), *[client(lambda: hook.post(PLAIN))] * size(1, 32)]) as load:
            load.wait_for_progress()
            for _ in range(2):
                rotate(folder)
                self.wait_until_served(hook, folder)
            load.wait_for_progress()

    def test_replacing_the_files_fails_no_request(self):
        self.expect_rotations_without_failures(self.new_certificate(), self.replace_files)

    def test_swapping_a_mounted_secret_fails_no_request(self):
        mount = self.new_folder()
        self.swap_secret(mount)
        for name in ("tls.key", "tls.crt"):
            (mount / name).symlink_to(f"..data/{name}")
        self.expect_rotations_without_failures(mount, self.swap_secret)

    def test_a_bad_file_leaves_the_last_good_certificate_in_use(self):
        for name, text in (("tls.crt", "-----BEGIN CERTIFICATE-----\nnonsense\n"),
                           ("tls.key", (self.new_certificate() / "tls.key").read_text())):
            with self.subTest(name):
                folder = self.new_certificate()
                hook, good = self.start("--certDir", folder), (folder / "tls.crt").read_text()
                (folder / name).write_text(text)
                hook.wait_for_log("Certificate not reloaded")
                self.assertEqual(self.served(hook), good)
                self.replace_files(folder)
                self.wait_until_served(hook, folder)


class Clients(Case):
    def client_of(self, authority):
        """Returns an SSLContext with a certificate that the one in the folder `authority` has signed."""
        pair, tls = self.new_folder() / "pair.pem", client_tls()
        pair.write_bytes(subprocess.run(
            ["openssl", "req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "-",
             "-subj", "/CN=kube-apiserver", "-CA", authority / "tls.crt", "-CAkey", authority / "tls.key"],
            check=True, capture_output=True).stdout)
        tls.load_cert_chain(pair)
        return tls

    def test_a_client_ca_admits_only_its_clients(self):
        authority = self.new_certificate()
        hook = self.start("--client-ca-file", authority / "tls.crt")
        for stranger in (client_tls(), self.client_of(self.new_certificate())):
            self.assertRaises(OSError, hook.post, PLAIN, tls=stranger)
        self.assertEqual(hook.post(PLAIN, tls=self.client_of(authority)).status, 200)

    def test_metrics_can_be_served_over_tls(self):
        folder = self.new_certificate()
        address = f"127.0.0.1:{self.start('--metrics-secure', '--certDir', folder).metrics_port}/metrics"
        response = http_client.get(f"https://{address}", tls=ssl.create_default_context(cafile=folder / "tls.crt"))
        self.assertIn("# TYPE admissions_total counter", response.text)
        self.assertRaises(OSError, http_client.get, f"http://{address}")


class RedisCredentials(Case):
    def setUp(self):
        folder, port = self.new_certificate(), free_port()
        self.authority = folder / "tls.crt"
        self.store = ("--redis-addresses", f"rediss://127.0.0.1:{port}", "--redis-timeout", "30s")
        self.enterContext(Server("--tls-port", port, "--tls-cert-file", self.authority, "--tls-key-file", folder / "tls.key",
                                 "--tls-auth-clients", "no", *DURABLE, program="redis-server", password=PASSWORD))

    def test_they_come_from_the_environment_or_from_a_mounted_secret(self):
        hook = self.enterContext(Hook(LOCKS, *self.store, "--redis-ca-file", self.authority, REDIS_PASSWORD=PASSWORD))
        self.assertTrue(hook.admit("safe", "safe"))
        secret = self.new_folder()
        (secret / "password").write_text(PASSWORD + "\n")
        (secret / "ca.crt").write_text(self.authority.read_text())
        report = status(LOCKS, "safe", *self.store, "--redis-credentials-directory", secret)
        self.assertTrue(report["held"])
        self.assertNotIn(PASSWORD, hook.output + str(report))

    def test_a_wrong_password_or_ca_is_reported_without_the_password(self):
        wrong = f"not-{PASSWORD}"
        for authority, password, reason in ((self.authority, wrong, "WRONGPASS"),
                                            (self.new_certificate() / "tls.crt", PASSWORD, "CERTIFICATE")):
            code, output = run(LOCKS, "status", *self.store, "--redis-ca-file", authority, REDIS_PASSWORD=password)
            self.assertEqual(code, 1)
            self.assertIn(reason, output.upper())
            self.assertNotIn(PASSWORD, output)
        with Hook(LOCKS, *self.store, "--redis-ca-file", self.authority, ready=False, REDIS_PASSWORD=wrong) as hook:
            hook.wait_until_unready("WRONGPASS")
            self.assertNotIn(PASSWORD, hook.output + hook.get("/readyz").text)
