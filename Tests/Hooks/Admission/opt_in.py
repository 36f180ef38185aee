"""Whatever asks for the guard gets it, or is refused."""

import copy
import itertools

from cluster import Refused, path, poll
from fixture import ChartCase
from manifests import LOCK, SEMAPHORE, cron_job, guards, job, pod, workload

RBAC = "/apis/rbac.authorization.k8s.io/v1"
UNGUARDED, EXCLUDED = "but would not be guarded", "cannot be guarded"
WORKLOADS = ("CronJob", "DaemonSet", "Deployment", "Job", "ReplicaSet", "ReplicationController", "StatefulSet")


def opt_in(hook):
    return f"{hook}.kaidotio.github.io/{hook.removesuffix('-hook')}"


def manifest(kind, annotations=None, name="web"):
    annotations = dict(annotations or {})
    if simple := {"Pod": pod, "Job": job, "CronJob": cron_job}.get(kind):
        return simple(name, annotations)
    content = copy.deepcopy(workload(kind, name, annotations))
    content["spec"]["selector"] = copy.deepcopy(content["spec"]["selector"])
    if kind == "DaemonSet":
        del content["spec"]["replicas"]
    elif kind == "ReplicationController":
        content |= {"apiVersion": "v1", "spec": content["spec"] | {"selector": {"app": name}}}
    elif kind == "StatefulSet":
        content["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": {
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}}]
    return content


def levels(content):
    """Returns each `metadata` of an object. That of the Pod comes last."""
    spec = content["spec"]
    inner = spec.get("jobTemplate") or spec.get("template")
    claims = [each["metadata"] for each in spec.get("volumeClaimTemplates", [])]
    return [content.setdefault("metadata", {}), *claims, *(levels(inner) if inner else [])]


class OptIn(ChartCase):
    def setUp(self):
        self.namespace_a = self.new_namespace()

    def verdict(self, content, namespace=None):
        """Returns the message of a refusal, or nothing."""
        return self.cluster.dry_run(content, namespace or self.namespace_a)[0].get("message", "")

    def test_the_key_or_the_opt_in_counts_in_any_metadata_of_any_kind(self):
        for hook, kind, field in itertools.product((LOCK, SEMAPHORE), ("Pod", *WORKLOADS), ("annotations", "labels")):
            for name, level in itertools.product((opt_in(hook), f"{hook}.kaidotio.github.io/key"),
                                                 range(len(levels(manifest(kind))))):
                content = manifest(kind)
                levels(content)[level].setdefault(field, {})[name] = "true"
                if levels(content)[-1]["annotations"].get(opt_in(hook)):
                    continue
                with self.subTest(kind, name=name, field=field, level=level):
                    self.assertIn(f"{hook}, {UNGUARDED}", self.verdict(content))
                    levels(content)[-1]["annotations"][opt_in(hook)] = "false"
                    self.assertEqual(self.verdict(content), "")

    def test_only_true_and_false_are_values(self):
        for hook, kind in itertools.product((LOCK, SEMAPHORE), ("Pod", *WORKLOADS)):
            with self.subTest(kind, hook=hook):
                self.assertEqual(self.verdict(manifest(kind, guards([hook], "key"))), "")
                for value in ("True", "", "yes", "true "):
                    self.assertIn(UNGUARDED, self.verdict(manifest(kind, guards([hook], "key") | {opt_in(hook): value})))

    def test_a_misspelled_name_is_refused_and_that_of_a_variant_is_not(self):
        for hook in (LOCK, SEMAPHORE):
            guard, annotations = hook.removesuffix("-hook"), guards([hook], "key")
            for right, wrong in (("kaidotio", "kaidoto"), ("pod-hook.", "pod."), (hook, hook[1:]),
                                 (f"/{guard}", f"/{guard[:-4]}"), (f"/{guard}", f"/{guard.title()}"),
                                 (f"{hook}.kaidotio.github.io/", "")):
                with self.subTest(hook, wrong=wrong):
                    misspelled = {name.replace(right, wrong): value for name, value in annotations.items()}
                    self.assertIn(UNGUARDED, self.verdict(manifest("Deployment", misspelled)))
            self.assertIn(UNGUARDED, self.verdict(manifest("Pod", {f"{hook}.kaidotio.io/key": "key"})))
            for others in ({f"blue.{name}": value for name, value in annotations.items()}, {"example.com/key": "key"},
                           {f"{hook}.kaidotio.github.io/expiration": "60"}):
                self.assertEqual(self.verdict(manifest("Pod", others)), "")

    def test_an_unknown_annotation_of_a_guarded_workload_gets_a_warning(self):
        content = manifest("Deployment", guards([LOCK], "key", polcy="wait"))
        self.assertRegex(self.cluster.dry_run(content, self.namespace_a)[1], "unknown annotation .*polcy")

    def test_annotating_a_workload_instead_of_its_template_gets_a_warning(self):
        for hook, kind in itertools.product((LOCK, SEMAPHORE), ("Deployment", "StatefulSet", "DaemonSet", "CronJob")):
            with self.subTest(kind, hook=hook):
                name = self.create(manifest(kind, name=f"{kind.lower()}-{hook[:2]}"))["metadata"]["name"]
                done = self.cluster.run("kubectl", "annotate", kind, name, f"--namespace={self.namespace_a}",
                                        f"{opt_in(hook)}=true")
                self.assertIn(f"move the annotations of {hook} to the Pod template", done.stdout)

    def test_true_is_refused_where_no_pod_can_be_guarded(self):
        for hook, kind in itertools.product((LOCK, SEMAPHORE), ("Pod", *WORKLOADS)):
            for namespace in ("kube-system", hook):
                with self.subTest(kind, hook=hook, namespace=namespace):
                    content = manifest(kind, guards([hook], "key"))
                    # The hooks' namespaces have Pod Security's level `restricted`.
                    inner = content["spec"].get("jobTemplate", content)["spec"].get("template", content)["spec"]
                    inner["containers"][0]["securityContext"] = {
                        "allowPrivilegeEscalation": False, "runAsNonRoot": True, "capabilities": {"drop": ["ALL"]},
                        "seccompProfile": {"type": "RuntimeDefault"}}
                    self.assertIn(EXCLUDED, self.verdict(content, namespace))
                    levels(content)[-1]["annotations"][opt_in(hook)] = "false"
                    self.assertEqual(self.verdict(content, namespace), "")

    def test_a_mirror_pod_passes(self):
        for value in ("true", "True"):
            content = manifest("Pod", {opt_in(LOCK): value, "kubernetes.io/config.mirror": "1"})
            self.assertEqual(self.verdict(content, "kube-system"), "")

    def create_before_the_policy(self, *kinds):
        with self.without_opt_in_policy(LOCK):
            return [self.create(manifest(kind, {opt_in(LOCK): "True"}, kind.lower())) for kind in kinds]

    def test_an_existing_workload_keeps_its_pods_until_its_template_changes(self):
        for found in self.create_before_the_policy(*WORKLOADS):
            kind, name = found["kind"], found["metadata"]["name"]
            target = f"{path(name + 's', self.namespace_a, name)}?dryRun=All"
            with self.subTest(kind):
                self.assertEqual(self.api.send("PATCH", target, {"metadata": {"labels": {"team": "a"}}}).status, 200)
                for annotations, status in (({"release": "2"}, 403), ({opt_in(LOCK): "false"}, 200)):
                    spec = {"template": {"metadata": {"annotations": annotations}}}
                    if kind != "Job":
                        patch = {"spec": {"jobTemplate": {"spec": spec}} if kind == "CronJob" else spec}
                        self.assertEqual(self.api.send("PATCH", target, patch).status, status)
        for name in ("deployment", "replicaset"):
            self.cluster.patch(f"{name}s", self.namespace_a, name, {"spec": {"replicas": 2}})
            self.pods(f"app={name}", 2)
        old = self.pods("app=statefulset")[0]["metadata"]
        self.cluster.delete("pods", self.namespace_a, old["name"], force=True)
        poll(lambda: self.pods("app=statefulset")[0]["metadata"]["uid"] != old["uid"], "the Pod is replaced")
        missed = {"status": {"lastScheduleTime": "2020-01-01T00:00:00Z"}}
        self.cluster.patch("cronjobs", self.namespace_a, "cronjob", missed, "status")
        self.cluster.patch("cronjobs", self.namespace_a, "cronjob", {"spec": {"suspend": False}})
        self.pods("job-name", 2)
        with self.assertRaisesRegex(Refused, UNGUARDED):
            self.cluster.kubectl("create", "job", "manual", "--from=cronjob/cronjob", f"--namespace={self.namespace_a}")

    def test_a_controller_passes_with_its_own_account_and_a_tenant_does_not(self):
        """This cluster's controllers share the administrator's user. With --use-service-account-credentials, each has its own."""
        self.api.create(f"{RBAC}/namespaces/{self.namespace_a}/rolebindings", {
            "metadata": {"name": "tenant"}, "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"},
            "subjects": [{"kind": "Group", "name": f"system:serviceaccounts:{self.namespace_a}"}]})
        tenant = self.cluster.token(self.namespace_a, "default")
        for account, owner, kind in (
                ("replicaset", "apps/v1 ReplicaSet", "Pod"), ("replication", "v1 ReplicationController", "Pod"),
                ("daemon-set", "apps/v1 DaemonSet", "Pod"), ("statefulset", "apps/v1 StatefulSet", "Pod"),
                ("job", "batch/v1 Job", "Pod"), ("cronjob", "batch/v1 CronJob", "Job"),
                ("deployment", "apps/v1 Deployment", "ReplicaSet")):
            self.create({"kind": "ServiceAccount", "metadata": {"name": f"{account}-controller"}}, "kube-system")
            content = manifest(kind, {opt_in(LOCK): "True"})
            content["metadata"]["ownerReferences"] = [
                {**dict(zip(("apiVersion", "kind"), owner.split(), strict=True)), "name": "web", "uid": "1", "controller": True}]
            target = f"{path(kind.lower() + 's', self.namespace_a)}?dryRun=All"
            with self.subTest(account):
                token = self.cluster.token("kube-system", f"{account}-controller")
                poll(lambda: self.api.send("POST", target, content, token).status == 201, "the controller passes")
                poll(lambda: UNGUARDED in self.api.send("POST", target, content, tenant).text, "the tenant is refused")

    def test_kubectl_debug_copies_a_guarded_pod(self):
        self.create(pod("holder", guards([LOCK], "key", policy="wait")))
        for options in ((), ("--keep-labels",)):
            name = self.unique("copy")
            self.addCleanup(self.cluster.delete, "pods", self.namespace_a, name, force=True)
            self.cluster.kubectl("debug", "holder", f"--copy-to={name}", "--container=app", "--same-node",
                                 "--profile=general", *options, f"--namespace={self.namespace_a}", "--", "sh")
