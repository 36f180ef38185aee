"""Scrapes of etcd, with a private CA and client certificates."""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

import testbed
from local_process import Process
from merger_processes import Merger


class TLSTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.issue("ca")
        cls.issue("stranger")
        for name in ("server", "client"):
            cls.issue(name, "-CA", "ca.crt", "-CAkey", "ca.key", "-addext", "subjectAltName=IP:127.0.0.1",
                      "-addext", "basicConstraints=CA:FALSE")
        base = f"https://127.0.0.1:{testbed.free_port()}"
        cls.url = f"{base}/metrics"
        etcd = cls.enterClassContext(Process(
            "etcd", "--listen-client-urls", base, "--advertise-client-urls", base,
            "--listen-peer-urls", f"http://127.0.0.1:{testbed.free_port()}",
            "--cert-file", cls.folder / "server.crt", "--key-file", cls.folder / "server.key",
            "--client-cert-auth", "--trusted-ca-file", cls.folder / "ca.crt"))
        etcd.wait_for_log("serving client")

    @classmethod
    def issue(cls, name, *options):
        subprocess.run(
            ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
             "-subj", f"/CN={name}", "-keyout", f"{name}.key", "-out", f"{name}.crt", *options],
            cwd=cls.folder, check=True, capture_output=True)

    def files(self, url, **names):
        """Returns the options for a source: `ca="ca.crt"` becomes `--ca-file=URL=FOLDER/ca.crt`."""
        return [f"--{kind}-file={url}={self.folder / name}" for kind, name in names.items()]

    def up(self, merger):
        """Returns, for each source in order, whether a scrape reaches it."""
        return [line.endswith(" 1") for line in merger.scrape().splitlines()
                if line.startswith("exporter_merger_source_up{")]

    def test_each_source_uses_its_own_files(self):
        urls = [f"{self.url}?{number}" for number in range(3)]
        merger = Merger(
            self, urls, *self.files(urls[0], ca="ca.crt", certificate="client.crt", key="client.key"),
            *self.files(urls[1], ca="ca.crt"), *self.files(urls[2], certificate="client.crt", key="client.key"))
        self.assertEqual(self.up(merger), [True, False, False])
        self.assertIn("etcd_server_has_leader", merger.scrape())

    def test_rotated_files_are_used_without_a_restart(self):
        def install(**sources):
            for name, source in sources.items():
                shutil.copy(self.folder / source, self.folder / f"current-{name}")

        install(ca="stranger.crt", certificate="stranger.crt", key="stranger.key")
        merger = Merger(self, [self.url], *self.files(
            self.url, ca="current-ca", certificate="current-certificate", key="current-key"))
        self.assertEqual(self.up(merger), [False])
        install(ca="ca.crt", certificate="client.crt")
        self.assertRegex(merger.scrape(), r'errors_total\{.*reason="file".*\} 1\n')
        install(key="client.key")
        self.assertEqual(self.up(merger), [True])

    def test_ssl_cert_file_applies_to_sources_without_a_ca_file(self):
        urls = [f"{self.url}?{number}" for number in range(2)]
        identity = {"certificate": "client.crt", "key": "client.key"}
        merger = Merger(
            self, urls, *self.files(urls[0], **identity), *self.files(urls[1], ca="stranger.crt", **identity),
            environment={**os.environ, "SSL_CERT_FILE": str(self.folder / "ca.crt")})
        self.assertEqual(self.up(merger), [True, False])

    def test_ssl_cert_file_adds_to_the_cas_of_the_system(self):
        variables = {**os.environ, "SSL_CERT_FILE": str(self.folder / "stranger.crt")}
        options = self.files(self.url, certificate="client.crt", key="client.key")
        self.assertEqual(self.up(Merger(self, [self.url], *options, environment=variables)), [False])
        with_system_ca = ("unshare", "--map-root-user", "--mount", "sh", "-c",
                          'mount --bind "$0" /etc/ssl/certs/ca-certificates.crt && exec "$@"', self.folder / "ca.crt")
        self.assertEqual(
            self.up(Merger(self, [self.url], *options, environment=variables, wrapper=with_system_ca)), [True])

    def test_an_unusable_file_is_named_at_startup(self):
        for names, variables, culprit in (
            ({"ca": "missing"}, {}, "missing"),
            ({"ca": "ca.key"}, {}, "ca.key"),
            ({"certificate": "client.crt", "key": "missing"}, {}, "missing"),
            ({"certificate": "client.crt", "key": "stranger.key"}, {}, "stranger.key"),
            ({}, {"SSL_CERT_FILE": str(self.folder / "missing")}, "missing"),
        ):
            with self.subTest(names=names, variables=variables):
                result = subprocess.run(
                    [testbed.PROGRAMS / "exporter-merger", "--address", "127.0.0.1:0", "--url", self.url,
                     *self.files(self.url, **names)],
                    env={**os.environ, **variables}, capture_output=True, text=True, timeout=testbed.TIMEOUT)
                self.assertEqual(result.returncode, 1)
                self.assertIn(str(self.folder / culprit), result.stdout + result.stderr)
