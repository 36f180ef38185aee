"""Admission of bare Pods: patches, refusals and their messages."""

from cluster import path
from fixture import ChartCase
from manifests import LOCK, SEMAPHORE, hook_annotations, pod

DENIED = 'admission webhook "{}.kaidotio.github.io" denied the request: '


def names(found, kind="initContainers"):
    return [container["name"] for container in found["spec"].get(kind, [])]


class Pods(ChartCase):
    def test_a_pod_without_annotation_is_left_alone(self):
        found = self.create(pod(self.unique("plain"), {}))
        self.assertEqual(names(found), [])
        self.assertEqual(names(found, "containers"), ["app"])

    def test_one_pod_of_a_key_is_admitted(self):
        key = self.unique("key")
        first = self.create(pod(self.unique("first"), hook_annotations(LOCK, key)))
        self.assertEqual(names(first), ["exactly-one-pod-sidecar"])
        self.assertEqual(first["metadata"]["labels"][f"{LOCK}.kaidotio.github.io/managed"], "true")
        self.assertGreaterEqual(int(first["metadata"]["annotations"][f"{LOCK}.kaidotio.github.io/fencing-token"]), 1)
        sidecar = first["spec"]["initContainers"][0]
        self.assertEqual(sidecar["args"][:2], ["sidecar", f"{self.namespace_a}/{key}"])
        self.assertEqual(sidecar["restartPolicy"], "Always")
        command = first["spec"]["containers"][0]["command"]
        self.assertRegex(" ".join(command), r"^\S+/pod-supervisor run .* -- /app$")

        text = self.refusal(pod(self.unique("second"), hook_annotations(LOCK, key)))
        self.assertIn("Forbidden: ", text)
        self.assertIn(DENIED.format(LOCK) + "lock already taken", text)
        # The same key in another namespace is another lock.
        self.create(pod(self.unique("other"), hook_annotations(LOCK, key)), namespace=self.namespace_b)

    def test_a_pod_whose_command_is_unknown_is_refused_and_takes_no_lock(self):
        annotations = hook_annotations(LOCK, self.unique("key"))
        text = self.refusal(pod(self.unique("unknown"), annotations, containers=[
            {"name": "app", "image": "127.0.0.1:1/app:1"}]))
        self.assertIn(DENIED.format(LOCK) + "the command of container app is unknown", text)
        self.create(pod(self.unique("known"), annotations))

    def test_an_image_whose_command_was_filled_in_cannot_change_in_place(self):
        for hook in (LOCK, SEMAPHORE):
            annotations = hook_annotations(hook, self.unique("key"), length="1") | {
                f"{hook}.kaidotio.github.io/image-commands": '{"app": {"cmd": ["/app"]}}'}
            found = self.create(pod(self.unique("image"), annotations, containers=[
                {"name": "app", "image": "app:1"}, {"name": "log", "image": "log:1", "command": ["/log"]}]))
            target = path("pods", self.namespace_a, found["metadata"]["name"])
            containers = found["spec"]["containers"]
            containers[1]["image"] = "log:2"
            status, reply = self.api.request("PATCH", target, {"spec": {"containers": containers}})
            self.assertEqual(status, 200, reply)
            containers[0]["image"] = "app:2"
            status, reply = self.api.request("PATCH", target, {"spec": {"containers": containers}})
            self.assertEqual(status, 403, reply)
            self.assertIn("replace the Pod, or set command", reply["message"])

    def test_a_bad_annotation_is_named(self):
        text = self.refusal(pod(self.unique("bad"), hook_annotations(LOCK, "")))
        self.assertIn(DENIED.format(LOCK) + "valid key is not set", text)
        text = self.refusal(pod(self.unique("bad"), hook_annotations(SEMAPHORE, "a", length="none")))
        self.assertIn(DENIED.format(SEMAPHORE) + "valid length is not set", text)

    def test_windows_is_refused_and_a_mirror_pod_left_alone(self):
        for hook in (LOCK, SEMAPHORE):
            annotations = hook_annotations(hook, self.unique("key"), length="1")
            self.assertIn(DENIED.format(hook) + "windows pods are not supported",
                          self.refusal(pod(self.unique("windows"), annotations, os={"name": "windows"})))
            mirror = pod(self.unique("mirror"), annotations | {"kubernetes.io/config.mirror": "1"})
            self.assertEqual(names(self.create(mirror)), [])

    def test_a_short_expiration_is_warned_about(self):
        content = pod(self.unique("short"), hook_annotations(LOCK, self.unique("key"), expiration="5"))
        self.assertIn("expiration", self.cluster.dry_run(content, self.namespace_a)[1])

    def test_a_dry_run_takes_nothing(self):
        annotations = hook_annotations(LOCK, self.unique("key"))
        for _ in range(2):
            found = self.create(pod(self.unique("dry"), annotations), dry_run=True)
            self.assertEqual(names(found), ["exactly-one-pod-sidecar"])
        self.create(pod(self.unique("real"), annotations))
        text = self.refusal(pod(self.unique("dry"), annotations), dry_run=True)
        self.assertIn("lock already taken", text)
