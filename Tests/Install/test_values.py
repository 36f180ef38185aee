"""The chart's values, and the errors of scripts/deploy/hooks that need no cluster."""

import json
import os
import pathlib
import re
import subprocess
import tempfile
import unittest

import yaml

from control_plane import write_kubeconfig
from scripted_server import ScriptedServer
from testbed import ROOT, free_port


def run(*command, **variables):
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True,
                          env=os.environ | {"KUBECONFIG": os.devnull} | variables)


class Values(unittest.TestCase):
    def render(self, **variables):
        result = run("scripts/deploy/hooks", "render", **variables)
        self.assertEqual((result.returncode, result.stderr), (0, ""))
        return list(yaml.load_all(result.stdout, yaml.CSafeLoader))

    def webhooks(self, **variables):
        """Returns each webhook's variables, with its image as `image`."""
        containers = [item["spec"]["template"]["spec"]["containers"][0] for item in self.render(**variables)
                      if item["kind"] == "Deployment"]
        return [{"image": container["image"]} | {entry["name"]: entry.get("value") for entry in container["env"]}
                for container in containers]

    def assert_fails(self, message, command="install", **variables):
        result = run("scripts/deploy/hooks", command, **{"REGISTRY": "registry.example/a", **variables})
        self.assertEqual((result.returncode, result.stdout), (1, ""))
        self.assertRegex(result.stderr, rf"(?s)\Aerror: .*{message}")
        self.assertLessEqual(len(result.stderr.splitlines()), 3, result.stderr)

    def test_helm_lint(self):
        result = run("helm", "lint", "--strict", "cluster/charts/hippocampus")
        self.assertEqual(result.returncode, 0, result.stdout)

    def test_one_value_names_all_images(self):
        digest = "sha256:" + "a" * 64
        for variables in ({"REGISTRY": "r.example:5000/a:1.0"}, {"REGISTRY": "r.example:5000/a/", "TAG": "1.0"}):
            lock, semaphore = self.webhooks(SET=f"semaphore.digest={digest}", **variables)
            self.assertEqual({lock["image"], lock["SIDECAR_IMAGE"]}, {"r.example:5000/a/exactly-one-pod-hook:1.0"})
            self.assertEqual({semaphore["image"], semaphore["SIDECAR_IMAGE"]},
                             {f"r.example:5000/a/at-least-semaphore-pod-hook:1.0@{digest}"})

    def test_the_tag_is_never_dropped_or_changed(self):
        lock, _ = self.webhooks(REGISTRY="127.0.0.1:5000:v1", SET="image.registry=r.example/a")
        self.assertEqual(lock["image"], "r.example/a/exactly-one-pod-hook:v1")
        self.assert_fails("set only one", "render", REGISTRY="r.example/a:v1", TAG="v2")
        self.assert_fails("set only one", "render", SET="image.registry=r.example/a:v1 image.tag=2")
        values = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "values.yaml")
        values.write_text("image: {tag: 20261226}")
        self.assert_fails("put it in quotes", "render", VALUES=values)

    def test_only_is_refused(self):
        for goal in ("install", "uninstall"):
            self.assertIn(f"make {goal} does not take ONLY", run("make", goal, "ONLY=exactly-one-pod-hook").stderr)

    def test_the_hooks_share_a_redis_without_sharing_keys(self):
        lock, semaphore = self.webhooks(SET="store.type=redis store.addresses={a:1,b:2} exactlyOne.env.CLAIM_SECONDS=9")
        self.assertEqual((lock["LOCK_MODE"], lock["REDIS_ADDRESSES"], lock["CLAIM_SECONDS"]),
                         ("redlock", "a:1,b:2", "9"))
        self.assertEqual((semaphore["KEY_PREFIX"], semaphore["QUEUE_REDIS_ADDRESS"]), ("_semaphore/", "redis://a:1/1"))

    def test_the_queue_keeps_the_user_and_the_parameters_of_a_url(self):
        _, semaphore = self.webhooks(SET="store.type=redis store.addresses={rediss://app@a:1/0?ca-file=/ca/2}")
        self.assertEqual(semaphore["QUEUE_REDIS_ADDRESS"], "rediss://app@a:1/1?ca-file=/ca/2")

    def test_with_etcd_the_permits_are_in_redis(self):
        etcd = "store.type=etcd store.addresses={https://a:1} store.credentialsSecret=login"
        lock, semaphore = self.webhooks(SET=f"{etcd} store.queueAddress=rediss://q:2/3")
        for webhook in (lock, semaphore):
            self.assertEqual((webhook["LOCK_MODE"], webhook["ETCD_ADDRESSES"]), ("etcd", "https://a:1"))
        self.assertEqual(semaphore["QUEUE_REDIS_ADDRESS"], "rediss://q:2/3")
        self.assertEqual(semaphore["REDIS_CREDENTIALS_DIRECTORY"], semaphore["ETCD_CREDENTIALS_DIRECTORY"])
        self.assertEqual([name for name in lock if "REDIS" in name], [])
        self.assertEqual(self.webhooks(SET=f"{etcd} semaphore.enabled=false"), [lock])

    def test_another_store_can_do_without_the_rights_for_leases(self):
        objects = self.render(SET="store.type=redis store.addresses={a:1} store.dropLeaseRights=true")
        self.assertNotRegex(json.dumps([item for item in objects if item["kind"] in ("Role", "ClusterRole", "Service")]),
                            "leases|tokenreviews|serviceaccounts/token|9444")

    def test_guards_and_limits_come_first(self):
        kinds = [item["kind"] for item in self.render()]
        self.assertEqual(kinds[:2], ["MutatingWebhookConfiguration"] * 2)
        self.assertNotIn("ValidatingAdmissionPolicyBinding", kinds[kinds.index("ClusterRoleBinding"):])

    def template(self, kind=None, **values):
        """Returns the objects that Helm renders, including the Jobs of `helm uninstall`."""
        result = subprocess.run(["helm", "template", "cluster/charts/hippocampus", "--values=-",
                                 "--api-versions=hippocampus/uninstall"], cwd=ROOT,
                                input=json.dumps(values), capture_output=True, text=True)
        self.assertEqual(result.returncode, 0, result.stderr)
        found = [item for item in yaml.load_all(result.stdout, yaml.CSafeLoader) if item and kind in (None, item["kind"])]
        self.assertTrue(found)
        return found

    def test_both_hooks_can_use_the_port_of_private_gke_clusters(self):
        for deployment in self.template("Deployment", ports={"webhook": 10250}):
            container, = deployment["spec"]["template"]["spec"]["containers"]
            self.assertIn({"name": "PORT", "value": "10250"}, container["env"])
            self.assertIn({"name": "webhook", "containerPort": 10250, "protocol": "TCP"}, container["ports"])

    def test_host_network_needs_no_spare_node_and_no_common_port(self):
        ports = []
        for deployment in self.template("Deployment", hostNetwork=True):
            self.assertEqual(deployment["spec"]["strategy"]["rollingUpdate"], {"maxSurge": 0, "maxUnavailable": 1})
            container, = deployment["spec"]["template"]["spec"]["containers"]
            ports += [port["containerPort"] for port in container["ports"]]
        self.assertEqual(sorted(ports), [*range(9443, 9447), *range(9453, 9457)])

    def test_common_metadata_changes_nothing_else(self):
        values = {"networkPolicy": {"enabled": True}, "podMonitor": {"enabled": True},
                  "prometheusRule": {"enabled": True, "runbookURL": "https://docs.example/"}}
        objects = self.template(commonLabels={"cost": 20261226}, commonAnnotations={"note": "a: b\n---\nc"}, **values)
        for item in objects:
            for part in filter(None, (item, item.get("spec", {}).get("template"))):
                metadata = part["metadata"]
                self.assertEqual(metadata["labels"].pop("cost"), "20261226")
                self.assertEqual(metadata["annotations"].pop("note"), "a: b\n---\nc")
                if not metadata["annotations"]:
                    del metadata["annotations"]
        self.assertEqual(objects, self.template(**values))

    def test_security_contexts_apply_to_webhooks_and_jobs(self):
        objects = self.template(podSecurityContext={"runAsUser": 1000920000, "seccompProfile": None},
                                containerSecurityContext={"runAsGroup": 7})
        pods = [item["spec"]["template"]["spec"] for item in objects if item["kind"] in ("Deployment", "Job")]
        self.assertEqual(len(pods), 6)
        for pod in pods:
            self.assertEqual(pod["securityContext"], {"runAsNonRoot": True, "runAsUser": 1000920000})
            self.assertEqual(pod["containers"][0]["securityContext"]["runAsGroup"], 7)

    def test_a_variable_can_come_from_a_secret(self):
        source = {"secretKeyRef": {"name": "proxy", "key": "url"}}
        deployment, = self.template("Deployment", exactlyOne={"env": {"HTTPS_PROXY": source}},
                                    semaphore={"enabled": False})
        self.assertIn({"name": "HTTPS_PROXY", "valueFrom": source},
                      deployment["spec"]["template"]["spec"]["containers"][0]["env"])

    def test_network_policies_follow_the_ports_and_addresses(self):
        def ports(rules):
            return [port["port"] for rule in rules for port in rule["ports"]]

        policies = self.template(
            "NetworkPolicy", networkPolicy={"enabled": True, "egress": []}, ports={"webhook": 10250},
            store={"type": "redis", "addresses": ["a:7000", "rediss://[::1]:7001/2", "redis://c"],
                   "queueAddress": "redis://app@d:7002/1?password-file=/p"},
            registries={"private": ["r.example:5000", "http://s.example"]})
        for policy in policies:
            self.assertEqual(ports(policy["spec"]["egress"]), [7000, 7001, 6379, 7002, 5000, 80])
        self.assertCountEqual([ports(policy["spec"].get("ingress", [])) for policy in policies],
                              [[10250, 9444, 8080], []] * 2)
        for policy in self.template("NetworkPolicy", networkPolicy={"enabled": True, "egress": []},
                                    store={"type": "etcd", "addresses": ["a"], "queueAddress": "q"}):
            self.assertEqual(ports(policy["spec"]["egress"]), [2379, 6379])
        # With Leases, sidecars connect to the webhook.
        policy = self.template("NetworkPolicy", networkPolicy={"enabled": True, "metricsFrom": []})[0]
        self.assertEqual(policy["spec"]["ingress"],
                         [{"ports": [{"port": port, "protocol": "TCP"}]} for port in (9443, 9444)])

    def test_without_revoking_drivers_no_right_or_policy_lets_a_disk_move(self):
        for values, is_present in (({}, True), ({"revokingDrivers": []}, False)):
            text = json.dumps(list(self.template(**values)))
            for word in ("nodes/status", "REVOKING_DRIVERS", "has(volume.persistentVolumeClaim) ||"):
                self.assertEqual(word in text, is_present, word)

    def test_one_page_lists_every_account_right_and_policy(self):
        def general(name):
            return re.sub(r"-\d+$", "-N", re.sub(r"^.*-pod-hook", "HOOK", name))

        objects = self.template(readPullSecrets=True)
        sections = {part.partition("\n")[0]: [[cell.strip().replace("`", "") for cell in line.split("|")[1:-1]]
                                              for line in part.splitlines() if line.startswith("| `")]
                    for part in (ROOT / "docs/reference/rights.md").read_text().split("\n## ")}
        for heading, kind in (("Service accounts", "ServiceAccount"), ("Admission policies", "ValidatingAdmissionPolicy")):
            self.assertEqual({row[0] for row in sections[heading]},
                             {general(item["metadata"]["name"]) for item in objects if item["kind"] == kind})
        for heading, kind in (("Rights in the cluster", "ClusterRole"), ("Rights in the hook's namespace", "Role")):
            roles = {item["metadata"]["name"]: item["rules"] for item in objects if item["kind"] == kind}
            granted = {(general(subject["name"]), resource, verb)
                       for binding in objects if binding["kind"] == f"{kind}Binding" for subject in binding["subjects"]
                       for rule in roles[binding["roleRef"]["name"]] for resource in rule["resources"] for verb in rule["verbs"]}
            self.assertEqual(granted, {(account, resource, verb) for account, resources, verbs, _ in sections[heading]
                                       for resource in resources.split(", ") for verb in verbs.split(", ")})

    def test_the_rules_are_the_tested_alerts(self):
        values = {"enabled": True, "labels": {"release": "a"}, "runbookURL": "https://docs.example/help/"}
        for rule in self.template("PrometheusRule", prometheusRule=values):
            source = ROOT / "cluster/applications" / rule["metadata"]["name"] / "observability/alerts.yaml"
            linked = re.sub(r"runbook_url: \S+#", "runbook_url: https://docs.example/help/#", source.read_text())
            self.assertEqual(rule["spec"], yaml.safe_load(linked))
            self.assertEqual(rule["metadata"]["labels"]["release"], "a")

    def test_prometheus_finds_each_sidecar_that_has_a_port(self):
        lock, semaphore = "exactly-one-pod-sidecar", "at-least-semaphore-pod-sidecar"
        # What Prometheus discovers for containers without ports. The last Pod has hostNetwork.
        targets = [{"targets": ["unused"], "labels": {
            "__meta_kubernetes_pod_container_name": container, "__meta_kubernetes_pod_ip": address,
            "__meta_kubernetes_pod_host_ip": "192.0.2.1"}}
            for container, address in ((lock, "10.0.0.1"), ("app", "10.0.0.2"), (semaphore, "10.0.0.1"),
                                       (lock, "fd00::1"), (lock, "192.0.2.1"))]
        names, found = {"sourceLabels": "source_labels", "targetLabel": "target_label"}, []
        path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "prometheus.yaml")
        for monitor in self.template("PodMonitor", podMonitor={"enabled": True}):
            if rules := monitor["spec"]["podMetricsEndpoints"][0].get("relabelings"):
                path.write_text(json.dumps({"scrape_configs": [{
                    "job_name": "sidecars", "static_configs": targets, "relabel_configs": [
                        {names.get(name, name): value for name, value in rule.items()} for rule in rules]}]}))
                result = run("promtool", "check", "service-discovery", "--timeout=1s", path, "sidecars")
                found += [target["labels"]["instance"] for target in json.loads(result.stdout) if target["labels"]]
        self.assertCountEqual(found, ["10.0.0.1:65531", "10.0.0.1:65530", "[fd00::1]:65531"])

    def test_bad_values(self):
        for setting, message in {
            "replica=3": "replica",
            "store.type=mysql": "kubernetes.*redis.*etcd",
            "store.type=redis": "needs store.addresses",
            "store.addresses={a:1}": "need store.type redis or etcd",
            "store.queueAddress=a:1": "store.queueAddress needs store.type redis or etcd",
            "store.type=etcd store.addresses={a:1}": "set store.queueAddress.*or set semaphore.enabled=false",
            "store.dropLeaseRights=true": "store.dropLeaseRights needs store.type redis or etcd",
            "semaphore.env.LOCK_MODE=memory": "semaphore.env.LOCK_MODE is not allowed",
            "ports.webhook=443": "ports/webhook.*1,?024",
            "ports.store=9443": "ports.webhook is 9443, which ports.store uses too",
            "hostNetwork=true ports.webhook=10250": "ports.webhook is 10250, which the kubelet uses too.*hostNetwork",
            "hostNetwork=true ports.webhook=10240": "semaphore hook. is 10250, which the kubelet uses too",
            "hostNetwork=true ports.metrics=9453": "semaphore hook. is 9453, which ports.metrics uses too",
            "hostNetwork=true ports.probes=65530": "is 65540, but the highest port is 65535",
            "exactlyOne.env.PROBE_ADDRESS=:1234": "must end in :8081: to change the port, set ports.probes",
            r"'podLabels.app\.kubernetes\.io/name=a'": "podLabels cannot set app.kubernetes.io/name",
            "extraVolumes[0].name=api-access extraVolumes[0].secret.secretName=a": "the name api-access is taken",
            "extraVolumeMounts[0].name=a extraVolumeMounts[0].mountPath=/a": "there is no volume a",
            "exactlyOne.enabled=false semaphore.enabled=false": "both hooks are disabled",
        }.items():
            with self.subTest(setting):
                self.assert_fails(f"invalid values.*{message}", "render", SET=setting)

    def test_bad_registry(self):
        self.assert_fails("REGISTRY is not set", REGISTRY="")
        # This would name an account on Docker Hub.
        self.assert_fails("REGISTRY", REGISTRY="team/hooks")
        self.assert_fails("'team/hooks' must be host", REGISTRY="team/hooks", BUILD="0")

    def test_unusable_cluster(self):
        self.assert_fails("kubectl has no cluster")
        kubeconfig, port = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "config"), free_port()
        write_kubeconfig(kubeconfig, "old", "token", {"server": f"http://127.0.0.1:{port}"})
        for command in ("install", "uninstall"):
            self.assert_fails("cannot reach the API server of the kubectl context old", command, KUBECONFIG=kubeconfig)
        server = self.enterContext(ScriptedServer(lambda _: (200, {}, {"gitVersion": "v1.29.3-eks-1"}), port=port))
        self.assert_fails("v1.29.3-eks-1, but the hooks need 1.30 or later", KUBECONFIG=kubeconfig)
        server.respond = lambda _: (200, {}, "<html>Sign in</html>")
        self.assert_fails("is not a Kubernetes API server", KUBECONFIG=kubeconfig)
