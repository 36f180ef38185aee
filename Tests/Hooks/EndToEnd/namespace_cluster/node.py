"""A node's first process: runs containerd, kube-proxy and the kubelet, and reaps orphans."""

import json
import os
import pathlib
import shutil
import signal
import socket
import sys
import time
import uuid

import images
from commands import run, wait_until

from . import daemons, isolation
from .network import CONTROL_PLANE, NODES, POD_RANGE, REGISTRY_PORT

CONTAINERD_SOCKET = pathlib.Path("/run/containerd/containerd.sock")
BOOT_ID = pathlib.Path("/run/boot_id")

# A kubelet writes these machine-wide settings unless they already have these values.
KUBELET_SYSCTLS = {"vm/overcommit_memory": 1, "vm/panic_on_oom": 0, "kernel/panic": 10, "kernel/panic_on_oops": 1,
                   "kernel/keys/root_maxkeys": 1000000, "kernel/keys/root_maxbytes": 25000000}

CONTAINERD_CONFIGURATION = """\
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{pause}"
restrict_oom_score_adj = true
disable_apparmor = true
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
base_runtime_spec = "{spec}"
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "/usr/lib/cni"
conf_dir = "{cni}"
[plugins."io.containerd.grpc.v1.cri".registry.mirrors."*"]
endpoint = ["{mirror}"]
"""

KUBELET_CONFIGURATION = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
    "containerRuntimeEndpoint": f"unix://{CONTAINERD_SOCKET}",
    # Nothing outside the cluster can reach its network.
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"},
    "cgroupDriver": "cgroupfs", "failCgroupV1": False, "failSwapOn": False,
    # The defaults need CAP_SYS_RESOURCE.
    "oomScoreAdj": 0, "maxOpenFiles": 10000,
    "volumePluginDir": "/var/lib/volume-plugins",
    "clusterDNS": [CONTROL_PLANE], "clusterDomain": "cluster.local", "resolvConf": "",
    # The disk is the machine's, and may be nearly full.
    "imageGCHighThresholdPercent": 100, "evictionHard": {"memory.available": "100Mi"},
}


def mount_files(folder):
    for name, value in KUBELET_SYSCTLS.items():
        substitute = pathlib.Path("/run") / name.replace("/", ".")
        substitute.write_text(f"{value}\n")
        run("mount", "--bind", substitute, f"/proc/sys/{name}")
    # Each start of a node is a boot of its own.
    BOOT_ID.write_text(f"{uuid.uuid4()}\n")
    run("mount", "--bind", BOOT_ID, "/proc/sys/kernel/random/boot_id")
    for name in ("lib", "log"):
        (folder / name).mkdir(exist_ok=True)
        run("mount", "--bind", folder / name, f"/var/{name}")
    run("mount", "--make-rshared", "/")


def join_network(name):
    socket.sethostname(name)
    wait_until("the link to the bridge", pathlib.Path("/sys/class/net/eth0").exists)
    run("ip", "address", "add", f"{NODES[name].address}/24", "dev", "eth0")
    run("ip", "link", "set", "eth0", "up")
    run("ip", "route", "add", "default", "via", CONTROL_PLANE)
    for other in NODES.keys() - {name}:
        run("ip", "route", "add", NODES[other].pod_range, "via", NODES[other].address)


def container_spec():
    """Returns containerd's default for containers, with a hook that shows each the boot ID of its node."""
    spec = json.loads(run("ctr", "oci", "spec").stdout)
    # containerd does this only for its own default.
    del spec["process"]["rlimits"]
    # The hook runs in the container's mount namespace, with the future root as its working directory.
    arguments = ["mount", "--no-canonicalize", "--bind", str(BOOT_ID), "proc/sys/kernel/random/boot_id"]
    return spec | {"hooks": {"createContainer": [{"path": shutil.which("mount"), "args": arguments}]}}


def start_containerd(folder, name):
    cni, configuration, spec = folder / "cni", folder / "containerd.toml", folder / "container.json"
    spec.write_text(json.dumps(container_spec()))
    cni.mkdir(exist_ok=True)
    (cni / "pods.conflist").write_text(json.dumps({"cniVersion": "1.0.0", "name": "pods", "plugins": [{
        "type": "bridge", "bridge": "cni0", "isDefaultGateway": True, "hairpinMode": True,
        "ipam": {"type": "host-local", "subnet": NODES[name].pod_range}}]}))
    configuration.write_text(CONTAINERD_CONFIGURATION.format(
        pause=images.PAUSE, cni=cni, spec=spec, mirror=f"http://{CONTROL_PLANE}:{REGISTRY_PORT}"))
    daemons.start(folder, "containerd", "--config", configuration)
    wait_until("containerd", CONTAINERD_SOCKET.exists)


def run_kubelet(folder, name, kubeconfig):
    """Keeps the kubelet running while its switch is on, and reaps all children."""
    configuration = folder / "kubelet.json"
    configuration.write_text(json.dumps(KUBELET_CONFIGURATION))
    switch, kubelet = daemons.Switch(folder, "kubelet"), None
    switch.report_stopped()
    while True:
        if switch.is_on() and not kubelet:
            kubelet = daemons.start(folder, "kubelet", f"--config={configuration}", f"--kubeconfig={kubeconfig}",
                                    f"--node-ip={NODES[name].address}", "--v=2")
            switch.report_started(kubelet.pid)
        elif kubelet and not switch.is_on():
            os.kill(kubelet.pid, signal.SIGKILL)
        time.sleep(0.1)
        while pid := os.waitpid(-1, os.WNOHANG)[0]:
            if kubelet and pid == kubelet.pid:
                kubelet = None
                switch.report_stopped()


def main(state, name):
    folder, kubeconfig = state / name, state / "kubeconfig"
    isolation.hide_machine()
    isolation.enter_system_slice()
    mount_files(folder)
    daemons.install_disk_driver(KUBELET_CONFIGURATION["volumePluginDir"])
    join_network(name)
    start_containerd(folder, name)
    # With other values, kube-proxy would change the machine's connection tracking.
    daemons.start(folder, "kube-proxy", f"--kubeconfig={kubeconfig}", f"--cluster-cidr={POD_RANGE}",
                  "--oom-score-adj=0", "--conntrack-max-per-core=0", "--conntrack-tcp-timeout-established=0",
                  "--conntrack-tcp-timeout-close-wait=0")
    run_kubelet(folder, name, kubeconfig)


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]), sys.argv[2])
