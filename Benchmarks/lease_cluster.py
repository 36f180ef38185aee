"""A local control plane with the chart's objects and one hook, for the benchmarks of Leases."""

import collections
import json
import pathlib
import re
import socket
import subprocess
import sys
import tempfile
import urllib.request

from measured import ROOT, MeasuredProcess, free_port

sys.path += [str(ROOT / "Tests/Support/python"), str(ROOT / "scripts/lib")]
from control_plane import ControlPlane, ca_bundle, self_signed_certificate, write_kubeconfig
from installer import chart
from testbed import eventually

HOOK = "exactly-one-pod-hook"
SERVER_NAME = f"{HOOK}.{HOOK}.svc"
STATE_ANNOTATION = "hippocampus.kaidotio.github.io/state"


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class Cluster:
    """A control plane with the chart's objects, and two webhook processes in place of its Deployment."""

    def __init__(self, stack, binaries, controllers=(), hook=HOOK, revision=None):
        """`revision` is the commit whose chart the binaries need, if that is not the one in the working tree."""
        subprocess.run([ROOT / "scripts/setup/tools", "kube-apiserver", "kube-controller-manager", "etcd-3.5", "kubectl"],
                       check=True, stdout=sys.stderr)
        self.api = stack.enter_context(ControlPlane(controllers, arguments=["--enable-priority-and-fairness=true"]))
        source = chart.CHART
        if revision:
            archive = subprocess.check_output(["git", "archive", f"{revision}:{source.relative_to(ROOT)}"], cwd=ROOT)
            source = tempfile.mkdtemp(dir=self.api.folder)
            subprocess.run(["tar", "--extract", "--directory", source], input=archive, check=True)
        other = "semaphore" if hook == HOOK else "exactlyOne"
        items = chart.objects("localhost/hippocampus", [f"{other}.enabled=false"], source)
        objects = {item["kind"]: item for item in items
                   if item["kind"] in ("Deployment", "MutatingWebhookConfiguration")}
        self.apply(*(item for item in items if item["kind"] not in objects))
        folder = self.api.folder / "webhook"
        folder.mkdir()
        self.certificate = self_signed_certificate(folder, "127.0.0.1", f"{hook}.{hook}.svc")
        (folder / "ca.crt").write_text(self.certificate)
        write_kubeconfig(folder / "kubeconfig", hook, self.token(hook, hook), {
            "server": f"https://127.0.0.1:{self.api.port}",
            "certificate-authority-data": ca_bundle(self.api.certificate)})
        variables = objects["Deployment"]["spec"]["template"]["spec"]["containers"][0]["env"]
        environment = {item["name"]: item["value"] for item in variables if "value" in item}
        # The benchmarks also send admission requests themselves.
        environment["ENABLE_SECRET_PATH"] = "false"
        self.processes = {"kube-apiserver": Attached(self.api.api_server.process),
                          "etcd": Attached(self.api.etcd.process)}
        self.store_ports = [free_port(), free_port()]
        # Nothing routes the Service here, so the last webhook gets all admissions.
        self.admission_port = free_port()
        self._stack, self._hook, self._program = stack, hook, pathlib.Path(binaries) / hook
        self._folder, self._environment = folder, environment
        #: The present name of each webhook.
        self.replicas = {}
        self._start_webhook(1)
        self._start_webhook(2)
        configuration = objects["MutatingWebhookConfiguration"]
        for webhook in configuration["webhooks"]:
            webhook["clientConfig"] = {"url": f"https://127.0.0.1:{self.admission_port}/mutate",
                                       "caBundle": ca_bundle(self.certificate)}
        self.apply(configuration)
        eventually(lambda: "initContainers" in self.create_pod(
            "a", "?dryRun=All", key="a", expiration="60", length="1")["spec"], "the API server calls the webhook")

    def _start_webhook(self, number):
        state, probes = pathlib.Path(tempfile.mkdtemp(dir=self._folder)), free_port()
        witness = {"POD_IP": "127.0.0.1", "NODE_NAME": "webhooks", "STATE_DIRECTORY": str(state), "HOSTNAME": state.name}
        self.replicas[number] = state.name
        self.processes[f"webhook {number}"] = self._stack.enter_context(MeasuredProcess(
            self._program, "webhook", "--kubeconfig", self._folder / "kubeconfig", "--certificate-mode", "files",
            "--certDir", self._folder, "--host", "127.0.0.1", "--port", self.admission_port if number == 2 else free_port(),
            "--store-port", self.store_ports[number - 1], "--monitor-address", f"127.0.0.1:{free_port()}",
            "--probe-address", f"127.0.0.1:{probes}", "--lameduck", "0s", env=self._environment | witness, log=state / "log"))
        try:
            eventually(lambda: urllib.request.urlopen(f"http://127.0.0.1:{probes}/readyz", timeout=5).read(),
                       "the webhook is ready")
        except AssertionError as error:
            sys.exit(f"{error}\n{(state / 'log').read_text()}")

    def roll_out(self):
        """Replaces each webhook in turn. In place of a Service, the new one takes over the port as soon as it is free."""
        for number in (1, 2):
            old = self.processes[f"webhook {number}"].process
            old.terminate()
            eventually(lambda: not is_listening(self.store_ports[number - 1]), "the webhook stops listening")
            self._start_webhook(number)
            old.wait(60)

    def witnesses(self):
        """Returns the ID of the witness of each Lease that has one."""
        _, leases = self.api.request("GET", f"/apis/coordination.k8s.io/v1/namespaces/{HOOK}/leases")
        states = (json.loads(lease["metadata"].get("annotations", {}).get(STATE_ANNOTATION, "{}")) for lease in leases["items"])
        return [witness["id"] for state in states if (witness := state.get("owner", {}).get("witness"))]

    def apply(self, *objects):
        subprocess.run([ROOT / ".build/tools/kubectl", "--kubeconfig", self.api.kubeconfig, "create", "--filename=-"],
                       input="\n".join(map(json.dumps, objects)), text=True, check=True, stdout=subprocess.DEVNULL)

    def token(self, namespace, account, **spec):
        return self.api.create(f"/api/v1/namespaces/{namespace}/serviceaccounts/{account}/token",
                               {"spec": {"expirationSeconds": 86400, **spec}})["status"]["token"]

    def pod_token(self, pod):
        """Requests the token that a kubelet would project into the Pod's sidecar."""
        return self.token("default", "default", audiences=[SERVER_NAME], boundObjectRef={
            "apiVersion": "v1", "kind": "Pod", "name": pod["metadata"]["name"], "uid": pod["metadata"]["uid"]})

    def create_pod(self, name, query="", node=None, **annotations):
        annotations[self._hook.removesuffix("-hook")] = "true"
        return self.api.create(f"/api/v1/namespaces/default/pods{query}", {
            "metadata": {"name": name, "annotations": {
                f"{self._hook}.kaidotio.github.io/{key}": value for key, value in annotations.items()}},
            "spec": {"containers": [{"name": "app", "image": "example.test/app:1", "command": ["/app"]}],
                     **({"nodeName": node} if node else {})}})

    def counters(self):
        """Returns the API server's requests by verb, resource and status, and the size of etcd's database in MB."""
        requests = collections.Counter()
        _, metrics = self.api.request("GET", "/metrics")
        for text, count in re.findall(r"(?m)^apiserver_request_total\{(.*)\} (.*)", metrics):
            labels = dict(re.findall(r'(\w+)="(.*?)"', text))
            resource = f"{labels['resource']}/{labels['subresource']}".strip("/")
            suffix = " (dry run)" if labels["dry_run"] else ""
            requests[f"{labels['verb']} {resource} {labels['code']}{suffix}"] += float(count)
        etcd = next(word for word in self.api.etcd.process.args if word.startswith("http://"))
        with urllib.request.urlopen(f"{etcd}/metrics", timeout=60) as response:
            size = re.search(r"(?m)^etcd_mvcc_db_total_size_in_bytes (.*)", response.read().decode())[1]
        return requests, float(size) / 1e6


class Attached(MeasuredProcess):
    """Measures a process that is running already."""

    def __init__(self, process):
        self.process = process
