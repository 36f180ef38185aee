"""Containers without a `command` run what their image says, or are refused with advice."""

import json

import images
from case import require, scenario
from workloads import FOLDER, beat_arguments, beat_script, container, lock

PRINT_ARGUMENTS = {"/bin/show": b"#!/bin/sh\nprintf '[%s]' \"$@\"\n"}
# For each container: the image's configuration, the container's fields, and what it must print.
COMBINATIONS = {
    "entrypoint": ({"entrypoint": ["show", "a b", ""]}, {}, "[a b][]"),
    "cmd": ({"cmd": ["/bin/show", "--", "c"]}, {}, "[--][c]"),
    "both": ({"entrypoint": ["show", "e"], "cmd": ["c"]}, {}, "[e][c]"),
    "both-args": ({"entrypoint": ["show", "e"], "cmd": ["c"]}, {"args": ["a"]}, "[e][a]"),
    "cmd-args": ({"cmd": ["false"]}, {"args": ["show", "a"]}, "[a]"),
    "both-command": ({"entrypoint": ["false"], "cmd": ["c"]}, {"command": ["show", "x"]}, "[x]"),
    # The kubelet expands variables in the Pod's fields, but not in the image's.
    "image-variables": ({"entrypoint": ["show", "$(WORD)"], "cmd": ["$$(WORD)", "$$"]}, {}, "[$(WORD)][$$(WORD)][$$]"),
    "pod-variables": ({"entrypoint": ["false"]}, {"command": ["show", "$(WORD)"], "args": ["$(WORD)", "$$(WORD)"]},
                      "[word][word][$(WORD)]"),
}


@scenario()
def scratch_image(case):
    case.start_pair(container(image=images.BEAT, args=beat_arguments("app", "--ignore-term")))
    return case.expect_fencing()


@scenario()
def combinations(case):
    containers = []
    for name, (configuration, fields, _) in COMBINATIONS.items():
        image = case.cluster.images.publish(f"show-{name}", files=PRINT_ARGUMENTS, **configuration)
        containers.append(container(name, image=image, env=[{"name": "WORD", "value": "word"}], **fields))
    # The unguarded Pod shows that the expectations are what Kubernetes does.
    for pod, annotations in [("unguarded", {}), ("guarded", lock())]:
        case.create(pod, *containers, annotations=annotations, restartPolicy="Never")
        case.wait_for_end(pod)
        for name, (_, _, expected) in COMBINATIONS.items():
            found = case.logs(pod, name)
            require(found == expected, f"{pod}/{name} printed {found!r} instead of {expected!r}")
    return f"{len(COMBINATIONS)} combinations as in an unguarded Pod"


@scenario()
def stop_signal(case):
    """Both the fence and the kubelet stop the application with its image's STOPSIGNAL."""
    traps = "".join(f"trap 'echo {name} >> {FOLDER}/$POD.signals; exit' {name}; " for name in ("QUIT", "TERM"))
    image = case.cluster.images.publish("stop-signal", stop_signal="SIGQUIT",
                                        entrypoint=["sh", "-c", f"{traps}{beat_script('app')} & wait"])
    case.start_pair(container(image=image))
    figures = case.expect_fencing()
    case.delete("standby")
    for pod in ("holder", "standby"):
        file = case.folder / f"{pod}.signals"
        found = case.wait(f"a signal to {pod}", lambda: file.exists() and file.read_text().split(), timeout=20)
        require(found == ["QUIT"], f"{pod} received {found} instead of QUIT")
    return figures


@scenario()
def command_from_annotation(case):
    commands = {"app": {"entrypoint": ["sh", "-c"], "cmd": [f"exec {beat_script('app')}"]}}
    case.start_pair(container(), annotations=lock(image_commands=json.dumps(commands)))
    case.delete("holder")
    return case.expect_handover()


def expect_refusal(case, image, advice):
    case.expect_refusal(container("mystery", image=image), words=["mystery", advice])
    return "refused with advice"


@scenario()
def unknown_image(case):
    return expect_refusal(case, "images.test/unknown:1", advice="command")


@scenario()
def image_that_must_be_pid_1(case):
    image = case.cluster.images.publish("systemd", entrypoint=["/sbin/init"],
                                        files={"/sbin/init": b"#!/bin/sh\nexec sleep 600\n"})
    return expect_refusal(case, image, advice="PID 1")


@scenario()
def init_system_in_its_own_pid_namespace(case):
    """A command of the owner's that runs /init as PID 1 is still fenced."""
    script = f"#!/bin/sh\n[ $$ = 1 ] && exec {beat_script('app')}\n"
    image = case.cluster.images.publish("only-pid-1", entrypoint=["/init"], files={"/init": script.encode()})
    command = ["unshare", "--pid", "sh", "-c", "/init & trap 'kill $!' TERM; wait $! || wait $!"]
    case.start_pair(container(image=image, command=command, securityContext={"capabilities": {"add": ["SYS_ADMIN"]}}))
    return case.expect_fencing()


@scenario()
def stopped_by_a_new_image(case):
    """Tekton stops a Task's sidecar in this way. The Pod then ends, and the next one gets the lock."""
    image = case.cluster.images.publish("task-sidecar", entrypoint=["sh", "-c", f"exec {beat_script('app')}"])
    case.create("holder", container(image=image), restartPolicy="Never")
    case.wait_for_heartbeat("holder")
    case.create("standby", container(image=image), restartPolicy="Never")
    case.wait_for_event("standby", "WaitingForLock")
    case.kubectl("set", "image", "pod/holder", f"app={images.PAUSE}")
    case.wait_for_end("holder")
    return case.expect_handover()
