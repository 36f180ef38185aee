"""A node that is only cut off keeps writing to its disks, so the hooks never hasten a second mount."""

import json
import time

from case import require, scenario
from commands import run
from workloads import FOLDER, LABELS, container, deployment, lock, mounting, permit, shell, stateful_set

from .evictions import EXPIRATION, fault

CUT_SECONDS = 130
# Writes two files a second, and lists each in the scenario's folder once it is on the disk.
WRITER = """
    /beat --file {folder}/{name} --name $POD/app &
    trap 'kill $!; exit 0' TERM
    while sleep 0.5; do
      file=$POD-$(date +%s)-$RANDOM
      echo $file | dd of=/data/$file conv=fsync 2>/dev/null && echo $file >>{folder}/{name}.flushed
    done"""


def workload(case, name, build, annotations, volume, **fields):
    app = mounting(container(command=shell(WRITER.format(folder=FOLDER, name=name))))
    template = case.template(app, annotations=annotations, volumes=[volume])
    template["metadata"]["labels"] = labels = LABELS | {"workload": name}
    built = build(template, 1, **fields)
    built["metadata"]["name"], built["spec"]["selector"] = name, {"matchLabels": labels}
    return built


def ext4_disk(case, name):
    image = case.folder / f"{name}.img"
    run("mkfs.ext4", "-q", image, "32M")
    return case.create_disk(claim=name, source={"flexVolume": {"driver": "test/ext4", "options": {"image": str(image)}}})


def csi_disk(case, name, attaches):
    """No such driver runs, so a Pod with this volume never starts."""
    driver = f"{name}.{case.namespace[-4:]}.example"
    case.cleanup.callback(case.cluster.kubectl, "delete", "csidriver", driver)
    case.apply({"apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver", "metadata": {"name": driver},
                "spec": {"attachRequired": attaches}})
    return case.create_disk(claim=name, source={"csi": {"driver": driver, "volumeHandle": name}})


def check_disk(case, name):
    """Returns the number of flushed files, which must all be whole, in a file system without errors."""
    image, copy = case.folder / f"{name}.img", case.folder / f"{name}.files"
    case.wait(f"the unmount of {name}", lambda: not run("losetup", "--associated", image).stdout, timeout=90)
    checked = run("e2fsck", "-fn", image, check=False)
    copy.mkdir()
    run("debugfs", "-R", f"rdump / {copy}", image)
    flushed = (case.folder / f"{name}.flushed").read_text().split()
    lost = [file for file in flushed if not (copy / file).exists() or (copy / file).read_bytes() != f"{file}\n".encode()]
    require(flushed and not lost, f"{name} has lost {len(lost)} of {len(flushed)} flushed files")
    require(checked.returncode == 0, f"the file system of {name} has errors: {checked.stdout}")
    return len(flushed)


def pods_by_workload(case):
    found = {}
    for pod in case.list("pods"):
        found.setdefault(pod["metadata"]["labels"]["workload"], []).append(pod)
    return found


@scenario(alone=True, limit=600)
def cut_off_node(case):
    recreate = {"strategy": {"type": "Recreate"}}
    kinds = {"guarded": (deployment, lock("guarded", None, EXPIRATION), {}), "unguarded": (deployment, {}, {}),
             "stateful": (stateful_set, lock("stateful", None, EXPIRATION), {}),
             "released": (deployment, lock("released", None, EXPIRATION), recreate),
             "permit": (deployment, permit(1, "permit"), recreate)}
    others = {"attached": case.create_disk(claim="attached"), "shared": case.create_disk("ReadWriteMany", "shared"),
              "csi-attached": csi_disk(case, "csi-attached", True), "csi-unattached": csi_disk(case, "csi-unattached", False)}
    case.cluster.kubectl("cordon", case.standby_node)
    try:
        case.apply(*(workload(case, name, build, annotations, ext4_disk(case, name), **fields)
                     for name, (build, annotations, fields) in kinds.items()),
                   *(workload(case, name, deployment, lock(name, "wait", EXPIRATION), volume) for name, volume in others.items()))
        for name in (*kinds, "attached", "shared"):
            case.wait_for_heartbeat(key=name, timeout=120)
    finally:
        case.cluster.kubectl("uncordon", case.standby_node)
    case.sleep(20)
    with fault(case, "cut the node off", case.cluster.cut_off, case.cluster.reconnect) as cut:
        # Kubernetes deletes their Pods, and waits for them to end.
        case.kubectl("rollout", "restart", "deployment/released", "deployment/permit")
        case.sleep(cut + CUT_SECONDS - time.time())
        during, reports = pods_by_workload(case), case.list("locks,semaphores")
    for name in kinds:
        case.wait_for_heartbeat(key=name, timeout=180)
    case.sleep(10)
    case.kubectl("delete", "deployments,statefulsets", "--all")
    flushed = sum(check_disk(case, name) for name in kinds)

    moved = {name for name, pods in during.items() if any(pod["spec"].get("nodeName") != case.holder_node for pod in pods)}
    require(moved == {"attached", "shared", "csi-attached"}, f"the Pods of {sorted(moved)} were replaced during the cut")
    problems = json.dumps([report["status"].get("problems") for report in reports])
    for name in ("guarded", "stateful", "released", "permit"):
        require(f"claim {name} has the driver test/ext4" in problems, f"no report names the claim {name}: {problems}")
    require("claim csi-unattached has the driver csi-unattached." in problems, f"no report names the CSI driver: {problems}")
    return f"none of {flushed} flushed files was lost, and all file systems are clean; only safe volumes moved"
