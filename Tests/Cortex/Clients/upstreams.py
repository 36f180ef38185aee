"""The base class of the tests with two providers."""

import json
import pathlib
import tempfile

from provider import Provider
from servers import CLIENT_KEY, Case, Gateway
from test_errors import CHAT, PROMPT

KEYS = {"FIRST_KEY": "sk-of-the-first", "SECOND_KEY": "sk-of-the-second"}
BOTH_KEYS = [{"key_env": name} for name in KEYS]


class UpstreamsCase(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.second = Provider()
        cls.addClassCleanup(cls.second.stop)

    def setUp(self):
        super().setUp()
        self.second.reset()

    def tearDown(self):
        super().tearDown()
        self.assertEqual(self.second.errors, [])

    def behind(self, *entries, **variables):
        """Starts a gateway with an `--upstreams` file."""
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.mount = pathlib.Path(directory.name)
        self.publish(*entries)
        path = self.mount / "upstreams.json"
        path.symlink_to("..data/upstreams.json")
        gateway = Gateway(self.provider, "--upstreams", path, **KEYS, **self.variables, **variables)
        self.addCleanup(gateway.stop)
        return gateway

    def publish(self, *entries):
        """Replaces the upstreams file as the kubelet updates a ConfigMap."""
        version = pathlib.Path(tempfile.mkdtemp(dir=self.mount))
        (version / "upstreams.json").write_text(json.dumps({"upstreams": entries}))
        (self.mount / "..new").symlink_to(version)
        (self.mount / "..new").replace(self.mount / "..data")

    def entries(self, **more):
        return ({"name": "first", "base_url": self.provider.url, **more},
                {"name": "second", "base_url": self.second.url, **more})

    def both(self, **more):
        return self.behind(
            {"name": "first", "base_url": self.provider.url, "key_env": "FIRST_KEY"},
            {"name": "second", "base_url": self.second.url, "key_env": "SECOND_KEY", **more})

    def call_api(self, gateway, body=PROMPT):
        wire = self.wire(gateway).post(CHAT, body, Authorization=f"Bearer {CLIENT_KEY}")
        return wire.response()
