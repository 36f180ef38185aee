"""A short check that the policies against a lost guard are enforced, for any installation."""

import time

from local_cluster import HOOKS
from testbed import eventually

DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"


def check_policies(api):
    def expect(text, method, path, body):
        eventually(lambda: text in api.send(method, f"{path}?dryRun=All", body).text or time.sleep(0.1),
                   f"a response has: {text}")

    for hook in HOOKS:
        guard, labels = hook.removesuffix("-hook"), {"app": hook}

        def deployment(value):
            settings = {guard: value, "key": f"policies-{time.monotonic_ns()}", "expiration": "60", "length": "1"}
            container = {"name": "app", "image": "app", "command": ["sleep", "infinity"]}
            return {"metadata": {"name": "web"}, "spec": {"selector": {"matchLabels": labels}, "template": {
                "metadata": {"labels": labels, "annotations": {
                    f"{hook}.kaidotio.github.io/{name}": value for name, value in settings.items()}},
                "spec": {"containers": [container]}}}}

        expect("would not be guarded", "POST", DEPLOYMENTS, deployment("True"))
        expect("cannot be guarded", "POST", DEPLOYMENTS.replace("default", "kube-system"), deployment("true"))

        # The API server must see a new Pod come and go.
        api.create(DEPLOYMENTS, deployment("true"))
        removal = {"spec": {"template": {"metadata": {"annotations": None}}}}
        expect("may still run", "PATCH", f"{DEPLOYMENTS}/web", removal)
        api.request("PATCH", f"{DEPLOYMENTS}/web", {"spec": {"replicas": 0}})
        expect('"kind":"Deployment"', "PATCH", f"{DEPLOYMENTS}/web", removal)
        api.request("DELETE", f"{DEPLOYMENTS}/web")
        eventually(lambda: not any(api.request("GET", f"{group}/namespaces/default/{kind}?labelSelector=app={hook}")[1]["items"]
                                   for group, kind in (("/api/v1", "pods"), ("/apis/apps/v1", "replicasets"))), "it is gone")

        own = f"/apis/apps/v1/namespaces/{hook}/deployments/{hook}"
        for name, text in (("KEY_PREFIX", "this changes the store"), ("LOG_LEVEL", '"kind":"Deployment"')):
            expect(text, "PATCH", own, [
                {"op": "add", "path": "/spec/template/spec/containers/0/env/-", "value": {"name": name, "value": "debug"}}])
