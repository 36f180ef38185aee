"""A release of an Argo Rollout that could never finish is refused. Only its resource is here, not its controller."""

from cluster import poll
from fixture import ChartCase
from manifests import LOCK, SEMAPHORE, guards

REFUSAL = "would never finish"
DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"


class ArgoRollouts(ChartCase):
    def test_only_releases_that_would_hang_are_refused(self):
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        self.create_global(DEFINITIONS, "rollouts.argoproj.io", spec={
            "group": "argoproj.io", "scope": "Namespaced", "names": {"plural": "rollouts", "kind": "Rollout"},
            "versions": [{"name": "v1alpha1", "served": True, "storage": True, "schema": schema}]})
        rollouts = f"/apis/argoproj.io/v1alpha1/namespaces/{self.namespace_a}/rollouts"
        template = {"spec": {"initContainers": [{"name": "migrate"}], "containers": [{"name": "app"}]}}
        poll(lambda: self.api.send("POST", rollouts, {
            "apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout", "metadata": {"name": "web"},
            "spec": {"template": template}}).status == 201, "the resource is served")

        def is_refused(strategy, annotations, before=None, **spec):
            # Without replicas, any change passes.
            old = {"replicas": 0, "strategy": {"blueGreen": None, "canary": None}, "template": {"metadata": None}}
            for step in (old, {"template": {"metadata": {"annotations": before or annotations}}}):
                self.assertEqual(self.api.send("PATCH", f"{rollouts}/web", {"spec": step}).status, 200)
            metadata = {"annotations": annotations, "labels": {"release": "2"}}
            change = {"replicas": 1, "strategy": strategy, "template": {"metadata": metadata}, **spec}
            response = self.api.send("PATCH", f"{rollouts}/web?dryRun=All", {"spec": change})
            self.assertTrue(response.status == 200 or REFUSAL in response.text, response.text)
            return response.status != 200

        lock, blue_green = guards([LOCK], "key"), {"blueGreen": {}}
        permits = guards([SEMAPHORE], "key") | {f"{SEMAPHORE}.kaidotio.github.io/length": "3"}
        poll(lambda: is_refused(blue_green, lock), "the policy applies")
        for canary, refused in [({}, True), ({"maxUnavailable": 0}, True), ({"maxUnavailable": 1}, False),
                                ({"maxSurge": 0}, False),
                                ({"maxUnavailable": "100%"}, False), ({"maxUnavailable": 1, "steps": [{"setWeight": 5}]}, True)]:
            self.assertEqual(is_refused({"canary": canary}, lock), refused, canary)
        for name, value in [("standby", "ready"), ("unguarded-containers", "log, app")]:
            self.assertFalse(is_refused(blue_green, lock | {f"{LOCK}.kaidotio.github.io/{name}": value}), name)
        self.assertFalse(is_refused(blue_green, {"other": "annotation"}))
        self.assertFalse(is_refused(blue_green, lock, before=guards([LOCK], "other")))
        for strategy, expected in [(blue_green, [False, True, True]), ({"canary": {}}, [False, False, True])]:
            self.assertEqual([is_refused(strategy, permits, replicas=count) for count in (1, 2, 3)], expected)
