"""A Prometheus that scrapes the webhooks and sidecars during the scenarios, and evaluates the hooks' alerts."""

import contextlib
import json
import subprocess
import tempfile
import threading
import time
from pathlib import Path

from commands import CommandError, run, wait_until
from installation import HOOKS

ADDRESS = "127.0.0.1:9090"
# Seconds between two scrapes, evaluations and searches for targets.
INTERVAL = 15
PODS = "/api/v1/pods?resourceVersion=0&fieldSelector=status.phase!=Succeeded,status.phase!=Failed"
PORTS = {"webhook": 8080, "exactly-one-pod-sidecar": 65531, "at-least-semaphore-pod-sidecar": 65530}


def metrics_port(container):
    """With hostNetwork, a webhook's port is not the default."""
    named = {port.get("name"): port["containerPort"] for port in container.get("ports", [])}
    return named.get("metrics", PORTS[container["name"]])


class Prometheus:
    """Debian's build cannot discover Pods, so a thread lists them. As in a cluster, they stay during an outage."""

    def __init__(self, cluster):
        self._cluster = cluster

    @contextlib.contextmanager
    def running(self):
        with tempfile.TemporaryDirectory() as name:
            folder, stop = Path(name), threading.Event()
            (folder / "prometheus.yml").write_text(json.dumps({
                "global": {"scrape_interval": f"{INTERVAL}s", "evaluation_interval": f"{INTERVAL}s"},
                "rule_files": [str(self._cluster.hooks.checkout / "cluster/applications" / hook / "observability/alerts.yaml")
                               for hook in HOOKS],
                "scrape_configs": [{"job_name": "pods", "file_sd_configs": [{"files": [str(folder / "targets.json")]}]},
                                   self._api_server_job()]}))
            with (self._cluster.state / "prometheus.log").open("w") as log, subprocess.Popen([
                    *self._cluster.pod_network_command(), "setpriv", "--pdeathsig=KILL", "prometheus",
                    f"--config.file={folder / 'prometheus.yml'}", f"--storage.tsdb.path={folder / 'data'}",
                    f"--web.listen-address={ADDRESS}"], stdout=log, stderr=log) as process:
                threading.Thread(target=self._discover, args=[folder / "targets.json", stop], daemon=True).start()
                try:
                    hooks = "count by (component) (hippocampus_build_info and on (instance) process_ready)"
                    wait_until("Prometheus to scrape both hooks", lambda: len(self._query(hooks)) == len(HOOKS), interval=1)
                    yield self
                finally:
                    stop.set()
                    process.terminate()

    def _api_server_job(self):
        """Returns the scrape configuration for the one metric of the API server that an alert needs."""
        kubectl = self._cluster.kubectl
        kubectl("create", "serviceaccount", "prometheus", check=False)
        kubectl("create", "clusterrolebinding", "prometheus", "--clusterrole=system:monitoring",
                "--serviceaccount=default:prometheus", check=False)
        endpoints = self._cluster.get("endpointslice", "kubernetes", "default")
        return {"job_name": "apiserver", "scrape_interval": "45s", "scheme": "https",
                "tls_config": {"insecure_skip_verify": True},
                "bearer_token": kubectl("create", "token", "prometheus", "--duration=24h").stdout.strip(),
                "static_configs": [{"targets": [f"{endpoints['endpoints'][0]['addresses'][0]}:{endpoints['ports'][0]['port']}"]}],
                "metric_relabel_configs": [
                    {"source_labels": ["__name__"], "regex": "apiserver_admission_webhook_(rejection|fail_open)_count",
                     "action": "keep"}]}

    def _discover(self, path, stop):
        while not stop.is_set():
            with contextlib.suppress(CommandError, OSError, subprocess.TimeoutExpired):
                pods = json.loads(self._cluster.kubectl("get", f"--raw={PODS}").stdout)
                path.with_suffix(".new").write_text(json.dumps([
                    {"targets": [f"{pod['status']['podIP']}:{metrics_port(container)}"],
                     "labels": {"namespace": pod["metadata"]["namespace"], "pod": pod["metadata"]["name"]}}
                    for pod in pods["items"] if "podIP" in pod["status"]
                    for container in pod["spec"]["containers"] + pod["spec"].get("initContainers", [])
                    if container["name"] in PORTS]))
                path.with_suffix(".new").replace(path)
            stop.wait(INTERVAL)

    def _get(self, path, *options):
        return json.loads(run(*self._cluster.pod_network_command(), "curl", "--silent", "--show-error", "--fail",
                              "--max-time", 30, *options, f"http://{ADDRESS}/api/v1/{path}").stdout)["data"]

    def _query(self, expression):
        return [sample["metric"] for sample in self._get("query", "--data-urlencode", f"query={expression}")["result"]]

    def fired(self, since, namespace):
        """Returns the labels of the alerts for a namespace or for the hooks that have begun to fire since an instant."""
        firing = f'ALERTS{{alertstate="firing",namespace=~"{"|".join([namespace, *HOOKS])}"}}'
        seconds = int(time.time() - since) + 1
        return self._query(f"max_over_time(({firing} unless {firing} offset {INTERVAL}s)[{seconds}s:{INTERVAL}s]) "
                           f"or ({firing} unless {firing} offset {seconds}s)")

    def has_series(self, expression):
        return bool(self._query(expression))

    def is_firing(self, name):
        return bool(self._query(f'ALERTS{{alertstate="firing",alertname="{name}"}}'))

    def annotations(self, name, namespace):
        """Returns what a pager shows for an alert that is firing."""
        return next(alert["annotations"] for alert in self._get("alerts")["alerts"]
                    if (alert["labels"]["alertname"], alert["labels"]["namespace"]) == (name, namespace))
