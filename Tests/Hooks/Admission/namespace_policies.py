"""A Pod that a namespace accepts is also accepted when it is guarded, in the same QoS class."""

import copy

from cluster import Refused, poll
from control_plane import ADMISSION
from fixture import ChartCase
from manifests import HOOK_SETS, LOCK, guards, pod, workload
from testbed import eventually


def resources(cpu=(), memory=(), storage=()):
    """Each argument is a request, and optionally a limit."""
    values = {"cpu": cpu, "memory": memory, "ephemeral-storage": storage}
    return {field: {name: pair[index] for name, pair in values.items() if len(pair) > index}
            for index, field in enumerate(("requests", "limits"))}


BURSTABLE = resources(("100m", "200m"), ("128Mi", "256Mi"))
GUARANTEED = resources(("200m", "200m"), ("256Mi", "256Mi"))
COMPUTE = {"requests.cpu": "4", "limits.cpu": "4", "requests.memory": "4Gi", "limits.memory": "4Gi"}
# A container that each namespace here must refuse, which shows that its policy is in force.
MISFIT = {"name": "misfit", "image": "misfit", "restartPolicy": "Always", "resources": {
    "requests": {"cpu": "10m", "memory": "32Mi"}, "limits": {"memory": "32Mi"}},
    "securityContext": {"runAsUser": 65532, "seccompProfile": {"type": "RuntimeDefault"}}}
RESTRICTED = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}, "runAsNonRoot": True}
SECCOMP = {"seccompProfile": {"type": "RuntimeDefault"}}


def application(values=None, context=None, **spec):
    content = pod("app", {}, **spec)
    content["spec"]["containers"][0] |= {"resources": values or {}, "securityContext": context}
    return content


class NamespacePolicies(ChartCase):
    def guarded(self, content, hooks):
        content = copy.deepcopy(content)
        content["metadata"]["annotations"] |= guards(hooks, self.unique("key"))
        return content

    def assert_accepted(self, namespace, content, misfit=MISFIT):
        if misfit:
            refused = content | {"spec": content["spec"] | {"initContainers": [misfit]}}
            poll(lambda: self.cluster.dry_run(refused, namespace)[0]["kind"] == "Status", "the policy is enforced")
        quality = self.create(content, namespace, dry_run=True)["status"]["qosClass"]
        for hooks in HOOK_SETS:
            guarded = self.guarded(content, hooks)
            # The webhooks learn of a new policy through a watch.
            found = eventually(lambda: self.create(guarded, namespace, dry_run=True), f"{hooks} admit the Pod",
                               ignoring=Refused)
            self.assertEqual((len(found["spec"]["initContainers"]), found["status"]["qosClass"]), (len(hooks), quality))

    def limited(self, *items):
        namespace = self.new_namespace()
        for number, item in enumerate(items):
            self.cluster.create({"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": f"range-{number}"},
                                 "spec": {"limits": [{"type": "Container", **item}]}}, namespace)
        return namespace

    def test_quotas(self):
        storage = resources(("100m", "200m"), ("128Mi", "256Mi"), ("1Gi", "1Gi"))
        for name, hard, spec, content in (
            ("burstable", COMPUTE, {}, application(BURSTABLE)),
            ("guaranteed", COMPUTE, {}, application(GUARANTEED)),
            ("little room", COMPUTE | {"limits.cpu": "300m", "limits.memory": "320Mi"}, {}, application(BURSTABLE)),
            ("little room, guaranteed", COMPUTE | {"requests.cpu": "350m"}, {}, application(GUARANTEED)),
            ("no room for requests", {"cpu": "100m", "memory": "128Mi"}, {}, application(BURSTABLE)),
            ("storage", COMPUTE | {"requests.ephemeral-storage": "1Gi", "limits.ephemeral-storage": "1050Mi"}, {},
             application(storage)),
            ("best effort", COMPUTE, {"scopes": ["NotBestEffort"]}, application()),
            ("deadline", {"limits.cpu": "300m"}, {"scopes": ["Terminating"]}, application(BURSTABLE, activeDeadlineSeconds=60)),
            ("Pod-level", {"limits.cpu": "200m", "requests.cpu": "200m"}, {}, application(resources=GUARANTEED)),
        ):
            with self.subTest(name):
                namespace = self.new_namespace()
                self.cluster.set_quota(namespace, hard, **spec)
                self.assert_accepted(namespace, content, misfit=None if name == "Pod-level" else MISFIT)

    def test_the_first_sidecars_leave_room_for_later_replicas(self):
        namespace = self.new_namespace()
        self.cluster.set_quota(namespace, {"limits.cpu": "1"})

        def replica():
            content = self.guarded(application(BURSTABLE), [LOCK])
            content["metadata"]["name"] = self.unique("replica")
            return content

        poll(lambda: self.create(replica(), namespace, dry_run=True)["spec"]["initContainers"][0]["resources"]["limits"]["cpu"]
             == "50m", "the webhook knows the quota")
        for _ in range(4):
            self.create(replica(), namespace)
        self.assertEqual(self.cluster.read("resourcequotas", namespace, "compute")["status"]["used"], {"limits.cpu": "1"})

    def test_limit_ranges(self):
        least, whole = {"min": {"cpu": "100m", "memory": "64Mi"}}, {"type": "Pod"}
        for name, items, content in (
            ("minimum", [least], application(BURSTABLE)),
            ("defaults", [least | {"max": {"cpu": "2", "memory": "2Gi", "ephemeral-storage": "1Gi"}}], application()),
            ("maximum", [least, {"max": {"cpu": "200m"}}], application(GUARANTEED)),
            ("ratio", [{"default": {"cpu": "1"}, "maxLimitRequestRatio": {"cpu": "2.2"}}], application(BURSTABLE)),
            ("storage ratio", [{"maxLimitRequestRatio": {"ephemeral-storage": "2"}}],
             application(resources(storage=("1Gi", "1Gi")))),
            ("Pod maximum and ratio",
             [whole | {"max": {"cpu": "300m", "memory": "320Mi"}, "maxLimitRequestRatio": {"cpu": "2"}}, {"min": {"cpu": "20m"}}],
             application(BURSTABLE)),
            ("Pod minimum", [whole | {"min": {"memory": "100Mi"}}], application(resources(memory=("128Mi",)))),
            ("Pod-level", [least], application(GUARANTEED, resources=GUARANTEED)),
            ("Pod-level with defaults", [{"default": {"cpu": "200m", "memory": "256Mi"}}], application(resources=GUARANTEED)),
        ):
            with self.subTest(name):
                self.assert_accepted(self.limited(*items), content)

    def test_a_quota_without_room_for_the_sidecar_is_explained(self):
        namespace = self.new_namespace()
        self.cluster.set_quota(namespace, {"limits.cpu": "1"}, used={"limits.cpu": "800m"})
        warning = "ResourceQuota compute leaves limits.cpu=0 for the injected sidecar, which needs 50m"
        content = self.guarded(application(BURSTABLE), [LOCK])

        def is_explained():
            status, warnings = self.cluster.dry_run(content, namespace)
            return "exceeded quota: compute" in status.get("message", "") and warning in warnings

        poll(is_explained, "the refusal comes with a warning")
        deployment = workload("Deployment", "web", content["metadata"]["annotations"])
        deployment["spec"]["template"]["spec"] = content["spec"]
        self.assertIn(warning, self.cluster.dry_run(deployment, namespace)[1])

    def test_pod_security_levels(self):
        for level, content in (
            ("privileged", application(hostNetwork=True, hostPID=True)),
            ("baseline", application(securityContext={"runAsUser": 0})),
            ("restricted", application(context=RESTRICTED | SECCOMP)),
            ("restricted", application(context=RESTRICTED, securityContext=SECCOMP | {"runAsUser": 1000})),
        ):
            with self.subTest(level):
                namespace = self.new_namespace({"pod-security.kubernetes.io/enforce": level})
                misfit = None if level == "privileged" else MISFIT | {"securityContext": {"capabilities": {"add": ["NET_ADMIN"]}}}
                self.assert_accepted(namespace, content, misfit)

    def test_openshift_constraints(self):
        """Policies stand in for the checks of two security context constraints. The Pods are as those leave them."""
        user = {"runAsUser": 1000920000}
        assigned = SECCOMP | {"fsGroup": 1000920000, "seLinuxOptions": {"level": "s0:c30,c25"}}
        for constraint, rule, contents in (
            ("restricted-v2", "has(c.securityContext.runAsUser) ? c.securityContext.runAsUser == 1000920000"
                              " : has(object.spec.securityContext.runAsUser)",
             [application(context=RESTRICTED | user, securityContext=assigned),
              application(context=RESTRICTED, securityContext=assigned | user)]),
            ("anyuid", "!has(c.securityContext.seccompProfile)", [application(context={"capabilities": {"drop": ["MKNOD"]}})]),
        ):
            namespace = self.new_namespace({"constraint": constraint})
            for plural, spec in (
                ("validatingadmissionpolicies", {"matchConstraints": {
                    "namespaceSelector": {"matchLabels": {"constraint": constraint}}, "resourceRules": [
                        {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}]},
                    "validations": [
                        {"expression": f"!has(object.spec.initContainers) || object.spec.initContainers.all(c, {rule})"}]}),
                ("validatingadmissionpolicybindings", {"policyName": constraint, "validationActions": ["Deny"]}),
            ):
                self.create_global(f"{ADMISSION}/{plural}", constraint, spec=spec)
            for content in contents:
                with self.subTest(constraint):
                    content["metadata"]["annotations"] = {"openshift.io/scc": constraint}
                    self.assert_accepted(namespace, content)
