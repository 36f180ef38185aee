"""Guarded Pods that other webhooks change too, before or after the hooks."""

import copy
import itertools
import json
import re

import yaml

from cluster import poll
from control_plane import ADMISSION
from fixture import Case, ChartCase, OverlayCase
from injectors import (
    CONFIGURATIONS,
    CONSUL_SETTINGS,
    ISTIO_INBOUND,
    ISTIO_OUTBOUND,
    KUMA_SETTINGS,
    ORDERS,
    Injector,
    containers,
    named,
)
from manifests import LOCK, SEMAPHORE, hook_annotations, pod, workload
from testbed import ROOT

# With a startup probe, a waiting Pod stays at the sidecar's own startup probe.
APPLICATION = {"name": "app", "image": "example.test/app:1", "command": ["/app"], **{
    kind: {"httpGet": {"path": "/healthz", "port": 8080}} for kind in ("startupProbe", "livenessProbe")}}


def option(container, name):
    """The entries of an option's comma-separated value."""
    words = [part for word in container["args"] for part in word.split("=", 1)]
    return set(words[words.index(name) + 1].split(","))


class InjectorCase(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        injector = cls.enterClassContext(Injector())
        for order, name in CONFIGURATIONS.items():
            cls.api.create(f"{ADMISSION}/mutatingwebhookconfigurations", injector.configuration(order))
            cls.addClassCleanup(cls.api.request, "DELETE", f"{ADMISSION}/mutatingwebhookconfigurations/{name}")
            content = cls.manifest("first", "agents", order, {})
            poll(lambda: "vault-agent" in str(cls.cluster.dry_run(content, cls.namespace_a)[0]),
                 "the API server calls the injector")

    @staticmethod
    def manifest(name, injector, order, annotations, labels=None):
        content = pod(name, annotations | {"inject": injector}, containers=[copy.deepcopy(APPLICATION)])
        content["metadata"]["labels"] = {"injector": order} | (labels or {})
        return content

    def pair(self, injector, order, labels=None, **more):
        """Returns a Pod that has a lock and a permit, and one that waits for both."""
        key = self.unique("key")
        annotations = (hook_annotations(LOCK, key, policy="wait", **more)
                       | hook_annotations(SEMAPHORE, key, policy="wait", length="1", **more))
        pods = [self.create(self.manifest(self.unique(name), injector, order, annotations, labels))
                for name in ("holder", "waiter")]
        self.assertEqual([f"{LOCK}.kaidotio.github.io/fencing-token" in each["metadata"]["annotations"]
                          for each in pods], [True, False])
        return pods

    def sidecars(self, found):
        return [named(found, hook.sidecar) for hook in self.hooks.values()]

    def assert_bypass(self, found, inbound, **exempt):
        """The mesh leaves the sidecars alone, and the supervisors know the application's own port."""
        for sidecar in self.sidecars(found):
            self.assertIn(option(sidecar, "--probe-address").pop().lstrip(":"), inbound)
            self.assertLessEqual(exempt.items(), sidecar["securityContext"].items())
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

    def check_istio(self, injector, order, labels=None):
        holder, waiter = self.pair(injector, order, labels)
        for found in (holder, waiter):
            if setup := named(found, "istio-init"):
                inbound, outbound = option(setup, "-d"), option(setup, "-o")
            else:
                inbound, outbound = (found["metadata"]["annotations"][name].split(",")
                                     for name in (ISTIO_INBOUND, ISTIO_OUTBOUND))
            self.assert_bypass(found, inbound, runAsGroup=1337)
            self.assertIn("15020", inbound)
            self.assertCountEqual(outbound, ["5432"])
            for sidecar in self.sidecars(found):
                self.assertEqual(sidecar["readinessProbe"]["httpGet"]["port"] == 15020, order == "after")
        self.assert_startup_probes_can_pass(waiter, "istio-proxy")


class IstioWithRedis(InjectorCase, OverlayCase):
    def test_istio_leaves_the_redis_servers_alone(self):
        for injector, order in itertools.product(("istio", "istio-cni"), ORDERS):
            with self.subTest(injector=injector, order=order):
                self.check_istio(injector, order)


class OtherWebhooks(InjectorCase, ChartCase):
    def test_istio(self):
        for injector, order, labels in itertools.product(("istio", "istio-cni", "istio-native", "istio-native-cni"),
                                                         ORDERS, ({}, {"sidecar.istio.io/inject": "true"})):
            with self.subTest(injector=injector, order=order, labels=labels):
                self.check_istio(injector, order, labels)

    def test_linkerd_and_kuma(self):
        meshes = (("linkerd", "linkerd-proxy", "--inbound-ports-to-ignore", 2102),
                  ("kuma", "kuma-sidecar", "--exclude-inbound-ports", 5678))
        for (mesh, proxy, flag, user), order in itertools.product(meshes, ORDERS):
            with self.subTest(mesh=mesh, order=order):
                holder, waiter = self.pair(mesh, order)
                for found in (holder, waiter):
                    self.assert_bypass(found, option(named(found, f"{mesh}-init"), flag), runAsUser=user)
                self.assert_startup_probes_can_pass(waiter, proxy)

    def test_kuma_with_settings_in_yaml(self):
        for place, order in itertools.product(("argument", "annotation", "indented"), ORDERS):
            with self.subTest(place=place, order=order):
                found = self.pair(f"kuma-{place}", order)[1]
                arguments = named(found, "kuma-init")["args"]
                self.assertNotIn("--exclude", str(arguments))
                settings = yaml.safe_load(found["metadata"]["annotations"].get(KUMA_SETTINGS, arguments[-1]))
                self.assertEqual(sorted(settings["redirect"]["inbound"]["excludePorts"]), [9001, 65530, 65531])
                self.assertNotIn("outbound", settings["redirect"])
                self.assertEqual((settings["redirect"]["dns"], settings["verbose"]), ({"enabled": True}, True))

    def test_kuma_settings_in_another_style_stay_valid(self):
        found = self.pair("kuma-json", "after")[1]
        self.assertTrue(json.loads(named(found, "kuma-init")["args"][-1])["verbose"])

    def test_an_https_probe_that_kuma_redirects_is_recognized(self):
        for order in ORDERS:
            content = self.manifest("tls", "kuma", order, hook_annotations(LOCK, "tls", standby="ready"))
            named(content, "app")["livenessProbe"]["httpGet"] |= {"scheme": "HTTPS", "port": 8443}
            self.assertIn("cannot respond to the livenessProbe", self.refusal(content, dry_run=True))

    def test_consul(self):
        for order in ORDERS:
            for found in self.pair("consul", order):
                for text in (found["metadata"]["annotations"][CONSUL_SETTINGS],
                             named(found, "consul-connect-inject-init")["env"][0]["value"]):
                    settings = json.loads(text)
                    self.assert_bypass(found, settings["ExcludeInboundPorts"], runAsUser=5995)
                    self.assertEqual((settings["ProxyUserID"], settings["ExcludeOutboundPorts"]), ("5995", None))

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
        """A restored Pod comes with the original's managedFields, which list no sidecar."""
        content = self.pair("mirror", "after")[1]
        ids = {f"{hook}.kaidotio.github.io/lock-id": "gone" for hook in (LOCK, SEMAPHORE)}
        content["metadata"] = {"name": self.unique("restored"), "labels": ids, **{
            name: content["metadata"][name] for name in ("annotations", "managedFields")}}
        for sidecar in self.sidecars(self.create(content)):
            self.assertNotIn("mirror.test", sidecar["image"])
            self.assertNotIn("HTTPS_PROXY", str(sidecar["env"]))

    def test_tekton_can_stop_a_container_by_replacing_its_image(self):
        for hook in (LOCK, SEMAPHORE):
            annotations = hook_annotations(hook, self.unique("key"), length="1") | {
                f"{hook}.kaidotio.github.io/image-commands": '{"sidecar-db": {"cmd": ["/db"]}}'}
            found = self.create(pod(self.unique("task"), annotations, restartPolicy="Never", containers=[
                {"name": "step-test", "image": "test:1", "command": ["/test"]},
                {"name": "sidecar-db", "image": "db:1"}]))
            containers = found["spec"]["containers"]
            containers[1]["image"] = "nop:1"
            self.cluster.patch("pods", self.namespace_a, found["metadata"]["name"], {"spec": {"containers": containers}})

    def test_a_container_that_the_hooks_have_not_seen_is_refused(self):
        """The injector acts in its own reinvocation, which leaves the Pod as a failed reinvocation of a hook does."""
        def content(hook, injector, **more):
            return self.manifest("late", injector, "last", hook_annotations(hook, "late", length="1", **more))

        for hook in (LOCK, SEMAPHORE):
            for injector in ("worker", "last-init", "new-command"):
                with self.subTest(hook=hook, injector=injector):
                    self.assertRegex(self.refusal(content(hook, injector), dry_run=True), f"is not supervised.*{hook}")
            self.assertIn("is not supervised", self.refusal(
                content(hook, "worker", **{"unguarded-containers": "worker-2,co-worker"}), dry_run=True))
            for accepted in (content(hook, "worker", **{"unguarded-containers": "other,\n worker"}),
                             content(hook, "first-init"), content(hook, "wrapper"), content(hook, "agents")):
                self.assertNotIn("inject", self.create(accepted, dry_run=True)["metadata"]["annotations"])

    def test_a_mesh_that_the_hooks_have_not_seen_is_refused(self):
        for hook, mesh in itertools.product((LOCK, SEMAPHORE), ("istio", "istio-native", "linkerd", "kuma", "consul")):
            with self.subTest(hook=hook, mesh=mesh):
                content = self.manifest("late", mesh, "last", hook_annotations(hook, "late", length="1"))
                self.assertIn("not exempt from its service mesh", self.refusal(content, dry_run=True))

    def test_a_pods_own_exemptions_do_not_count_for_the_sidecar(self):
        for hook in (LOCK, SEMAPHORE):
            annotations = hook_annotations(hook, "late", length="1", **{"bypassed-proxies": "istio-proxy"})
            content = self.manifest("late", "istio", "last", annotations | {ISTIO_OUTBOUND: "5432"})
            self.assertIn("not exempt from its service mesh", self.refusal(content, dry_run=True))

    def test_the_policy_accepts_every_injected_container_that_the_webhook_leaves_unguarded(self):
        sources = ROOT / "Sources/Hooks/PodInjection/Plan"
        names = re.findall(r'(?:proxy|setup): "(.*?)"', (sources / "ServiceMesh.swift").read_text())
        exact, prefixes = (re.findall(r'"(.*?)"', part)
                           for part in (sources / "InjectedContainers.swift").read_text().split("let prefixes"))
        names += exact + [f"{prefix}x" for prefix in prefixes]
        found = self.create(pod("all", hook_annotations(LOCK, "all"), containers=[
            APPLICATION, *({"name": name, "image": "injected.test/any:1"} for name in names)]), dry_run=True)
        self.assertEqual([each["name"] for each in containers(found) if "command" in each], ["app"])

    def test_a_container_that_only_has_an_injectors_name_gets_a_warning(self):
        warning = "not guarded, because the name is that of an injected container: container vault-agent"
        for accepted in ("", "vault-agent"):
            annotations = hook_annotations(LOCK, "own", **{"unguarded-containers": accepted})
            content, owner = pod("own", annotations), workload("Deployment", "own", annotations)
            for spec in (content["spec"], owner["spec"]["template"]["spec"]):
                spec["containers"].append({"name": "vault-agent", "image": "example.test/own:1"})
            for each in (content, owner):
                self.assertEqual(warning in self.cluster.dry_run(each, self.namespace_a)[1], not accepted)
        for order in ORDERS:
            found, warnings = self.cluster.dry_run(
                self.manifest("injected", "agents", order, hook_annotations(LOCK, "injected")), self.namespace_a)
            self.assertTrue(named(found, "vault-agent"))
            self.assertNotIn("injected container", warnings)
