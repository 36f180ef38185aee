"""Guarded Pods that other webhooks change too, before or after the hooks."""

import copy
import itertools
import json

from api import poll
from fixture import Case
from injectors import CONSUL_SETTINGS, ISTIO_INBOUND, ISTIO_OUTBOUND, ORDERS, Injector, containers, named
from manifests import LOCK, SEMAPHORE, hook_annotations, pod

# With a startup probe, a waiting Pod stays at the sidecar's own startup probe.
APPLICATION = {"name": "app", "image": "example.test/app:1", "command": ["/app"], **{
    kind: {"httpGet": {"path": "/healthz", "port": 8080}} for kind in ("startupProbe", "livenessProbe")}}


def option(container, name):
    """The entries of an option's comma-separated value."""
    words = [part for word in container["args"] for part in word.split("=", 1)]
    return set(words[words.index(name) + 1].split(","))


class OtherWebhooks(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        injector = cls.enterClassContext(Injector())
        cls.addClassCleanup(injector.shutdown)
        cls.cluster.kubectl("create", "--validate=false", "-f", "-", content=injector.configurations())
        cls.addClassCleanup(cls.cluster.kubectl, "delete", "mutatingwebhookconfigurations", *ORDERS.values())
        for order in ORDERS:
            content = cls.manifest("first", "agents", order, {})
            poll(lambda: named(cls.cluster.create(content, cls.namespace_a, dry_run=True), "vault-agent"),
                 "the API server calls the injector")

    @staticmethod
    def manifest(name, injector, order, annotations):
        content = pod(name, annotations | {"inject": injector}, containers=[copy.deepcopy(APPLICATION)])
        content["metadata"]["labels"] = {"injector": order}
        return content

    def pair(self, injector, order, **more):
        """Returns a Pod that has a lock and a permit, and one that waits for both."""
        key = self.unique("key")
        annotations = (hook_annotations(LOCK, key, policy="wait", **more)
                       | hook_annotations(SEMAPHORE, key, policy="wait", length="1", **more))
        pods = [self.create(self.manifest(self.unique(name), injector, order, annotations))
                for name in ("holder", "waiter")]
        self.assertEqual([f"{LOCK}.kaidotio.github.io/fencing-token" in each["metadata"]["annotations"]
                          for each in pods], [True, False])
        return pods

    def sidecars(self, found):
        return [named(found, hook.sidecar) for hook in self.fixture.hooks.values()]

    def assert_bypass(self, found, inbound, outbound):
        """The mesh leaves the probes and the stores alone, and the supervisors know the application's own port."""
        for sidecar in self.sidecars(found):
            self.assertIn(option(sidecar, "--probe-address").pop().lstrip(":"), inbound)
        ports = {str(redis.port) for hook in self.fixture.hooks.values() for redis in hook.redis.values()}
        self.assertLessEqual(ports, set(outbound))
        self.assertEqual(option({"args": named(found, "app")["command"]}, "--probe"), {"http:8080"})
        self.assertEqual([each["name"] for each in containers(found) if "command" in each], ["app"])

    def assert_startup_probes_can_pass(self, found, proxy):
        """A sidecar's startup probe goes through the proxy only if that starts earlier."""
        names = [container["name"] for container in containers(found)]
        for sidecar in self.sidecars(found):
            if names.index(sidecar["name"]) < names.index(proxy):
                request = sidecar["startupProbe"]["httpGet"]
                self.assertEqual({f":{request['port']}"}, option(sidecar, "--probe-address"))
                self.assertRegex(request["path"], "^/startupz/")

    def test_istio(self):
        for injector, order in itertools.product(("istio", "istio-cni", "istio-native", "istio-native-cni"), ORDERS):
            with self.subTest(injector=injector, order=order):
                holder, waiter = self.pair(injector, order)
                for found in (holder, waiter):
                    if setup := named(found, "istio-init"):
                        inbound, outbound = option(setup, "-d"), option(setup, "-o")
                    else:
                        inbound, outbound = (found["metadata"]["annotations"][name].split(",")
                                             for name in (ISTIO_INBOUND, ISTIO_OUTBOUND))
                    self.assert_bypass(found, inbound, outbound)
                    self.assertIn("15020", inbound)
                    self.assertIn("5432", outbound)
                    for sidecar in self.sidecars(found):
                        self.assertEqual(sidecar["readinessProbe"]["httpGet"]["port"] == 15020, order == "after")
                self.assert_startup_probes_can_pass(waiter, "istio-proxy")

    def test_linkerd_and_kuma(self):
        meshes = (("linkerd", "linkerd-proxy", "--{}-ports-to-ignore"), ("kuma", "kuma-sidecar", "--exclude-{}-ports"))
        for (mesh, proxy, flag), order in itertools.product(meshes, ORDERS):
            with self.subTest(mesh=mesh, order=order):
                holder, waiter = self.pair(mesh, order)
                for found in (holder, waiter):
                    self.assert_bypass(found, *(option(named(found, f"{mesh}-init"), flag.format(direction))
                                                for direction in ("inbound", "outbound")))
                self.assert_startup_probes_can_pass(waiter, proxy)

    def test_consul(self):
        for order in ORDERS:
            for found in self.pair("consul", order):
                for text in (found["metadata"]["annotations"][CONSUL_SETTINGS],
                             named(found, "consul-connect-inject-init")["env"][0]["value"]):
                    settings = json.loads(text)
                    self.assert_bypass(found, settings["ExcludeInboundPorts"], settings["ExcludeOutboundPorts"])
                    self.assertEqual(settings["ProxyUserID"], "5995")

    def test_hot_standbys_can_have_the_containers_of_vault_and_opentelemetry(self):
        for order in ORDERS:
            for found in self.pair("agents", order, standby="ready"):
                supervised = [each["name"] for each in containers(found) if "supervisor" in str(each.get("command"))]
                self.assertEqual(supervised, ["app"])

    def test_what_a_later_webhook_changes_in_a_sidecar_stays(self):
        for found in self.pair("mirror", "after"):
            for sidecar in self.sidecars(found):
                self.assertRegex(sidecar["image"], "^mirror.test/")
                self.assertEqual(sidecar["env"][-1]["name"], "HTTPS_PROXY")

    def test_what_a_client_changes_in_a_sidecar_does_not_stay(self):
        """A copy comes with the original's managedFields, which list no sidecar."""
        content = self.pair("mirror", "after")[1]
        content["metadata"] = {"name": self.unique("copy"), **{
            name: content["metadata"][name] for name in ("annotations", "managedFields")}}
        for sidecar in self.sidecars(self.create(content)):
            self.assertNotIn("mirror.test", sidecar["image"])
            self.assertNotIn("HTTPS_PROXY", str(sidecar["env"]))
