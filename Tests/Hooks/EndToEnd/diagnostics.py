"""Saves what explains a failure, because the cluster is gone afterwards."""

KINDS = "pods,deployments,replicasets,statefulsets,jobs,poddisruptionbudgets,endpointslices"


def collect(cluster, folder, namespaces):
    """See `Cluster.collect_diagnostics`."""
    folder.mkdir(parents=True, exist_ok=True)
    if namespaces is None:
        namespaces = [item["metadata"]["name"] for item in cluster.list("namespaces")]
        _save(cluster, folder / "nodes.txt", "describe", "nodes")
        for node in cluster.nodes:
            (folder / f"{node}.log").write_text(cluster.node_log(node))
    for namespace in namespaces:
        _collect_namespace(cluster, folder / namespace, namespace)


def _collect_namespace(cluster, folder, namespace):
    folder.mkdir(exist_ok=True)
    scope = f"--namespace={namespace}"
    _save(cluster, folder / "objects.yaml", "get", KINDS, "--output=yaml", scope)
    _save(cluster, folder / "events.txt", "events", scope)
    for pod in cluster.list("pods", namespace):
        name, status = pod["metadata"]["name"], pod["status"]
        for container in status.get("initContainerStatuses", []) + status.get("containerStatuses", []):
            logs = ["logs", name, f"--container={container['name']}", "--timestamps", scope]
            _save(cluster, folder / f"{name}.{container['name']}.log", *logs)
            if container["restartCount"]:
                _save(cluster, folder / f"{name}.{container['name']}.previous.log", *logs, "--previous")


def _save(cluster, path, *arguments):
    done = cluster.kubectl(*arguments, "--request-timeout=10s", check=False)
    path.write_text(done.stdout + done.stderr)
