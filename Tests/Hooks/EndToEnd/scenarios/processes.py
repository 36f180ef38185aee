"""An application behaves under the supervisor as it does in an unguarded Pod."""

import os
import re
import signal
import subprocess

import images
import workloads
from case import container_status, is_running, require, scenario
from heartbeats import Recording
from workloads import application, beat_script, container, lock, shell

SUPERVISOR_LIMIT_KIB = 3 * 1024


def observe_twins(case, observe, *containers, **spec):
    """Runs containers in a guarded and an unguarded Pod. `observe(name)` must return the same for both."""
    for name, annotations in [("unguarded", {}), ("guarded", lock())]:
        case.create(name, *containers, annotations=annotations, restartPolicy="Never", **spec)
    expected, found = observe("unguarded"), observe("guarded")
    require(found == expected, f"guarded: {found!r}; unguarded: {expected!r}")
    return found


def wait_for_output(case, name, text):
    case.wait(f"{name} to print {text!r}", lambda: text in case.logs(name), interval=0.5)


def wait_for_start(case, name, container_name="app"):
    return case.wait_for_pod(name, "to start", lambda pod: is_running(pod, container_name))


@scenario()
def signals(case):
    names = ["HUP", "INT", "QUIT", "USR1", "USR2", "WINCH", "TERM"]
    traps = "".join(f"trap 'echo {name}' {name}; " for name in names)

    def observe(name):
        pod = wait_for_start(case, name)
        wait_for_output(case, name, "ready")
        first_process = case.cluster.processes(pod, "app")[0]
        for signal_name in names:
            first_process.signal(signal.Signals[f"SIG{signal_name}"])
            wait_for_output(case, name, signal_name)
        return case.logs(name).split()

    script = f"{traps} sleep 600 & echo ready; while true; do wait; done"
    found = observe_twins(case, observe, container(command=shell(script)))
    require(found == ["ready", *names], f"expected each signal once, found {found}")
    return f"{', '.join(names)} arrive once each"


@scenario()
def inherited_state(case):
    """The supervisor leaks no signal mask, ignored signal, file descriptor or limit."""
    commands = {"status": ["grep", "-E", "^(Sig(Blk|Ign)|Umask|Uid|Gid|Cap|NoNewPrivs)", "/proc/self/status"],
                "files": ["ls", "/proc/self/fd"], "limits": ["cat", "/proc/self/limits"], "directory": ["pwd"]}

    def observe(name):
        require(case.wait_for_end(name)["status"]["phase"] == "Succeeded", f"{name} failed")
        return {container_name: case.logs(name, container_name) for container_name in commands}

    observe_twins(case, observe, *[container(name, command=command, workingDir="/bin")
                                   for name, command in commands.items()])
    return "as in an unguarded Pod"


@scenario()
def exit_codes(case):
    containers = [container(f"exit-{code}", command=shell(f"printf own > /dev/termination-log; exit {code}"))
                  for code in (0, 7, 42, 255)] + [application(name="killed")]

    def observe(name):
        case.wait_for_heartbeat(name)
        for process in case.cluster.processes(case.pod(name), "killed"):
            if process.status()["Name"] == "beat":
                process.signal(signal.SIGKILL)
                break
        pod = case.wait_for_end(name)
        states = [container_status(pod, each["name"])["state"]["terminated"] for each in containers]
        return [(state["exitCode"], state.get("message")) for state in states]

    found = observe_twins(case, observe, *containers)
    return f"{[code for code, _ in found]} and termination messages as in an unguarded Pod"


@scenario()
def zombies(case):
    orphans = "for i in 1 2 3 4 5; do (sleep 0.1 &); done; sleep 1"
    case.create("pod", container(command=shell(f"{orphans}; exec {beat_script('app')}")))
    case.wait_for_heartbeat("pod")
    wait_for_start(case, "pod")
    # The orphans of `kubectl exec` sessions also belong to PID 1.
    states = case.execute("pod", f"{orphans}; grep -h State: /proc/[0-9]*/status")
    require("State:" in states and "zombie" not in states, f"expected no zombies, found {states!r}")
    return "10 orphans, 0 zombies"


@scenario()
def sidecar_files_in_a_shared_pid_namespace(case):
    """An application with the sidecar's user cannot read the sidecar's volumes."""
    script = ("for pid in $(grep -ls 'probe-addres[s]' /proc/[0-9]*/cmdline | cut -d/ -f3); do "
              "ls /proc/$pid/root/ >/dev/null 2>&1 && echo readable || echo protected; done; echo checked; exec sleep 600")
    case.create("pod", container(command=shell(script), securityContext={"runAsUser": 1000, "runAsGroup": 1000}),
                shareProcessNamespace=True)
    wait_for_start(case, "pod")
    case.wait("the application's check", lambda: "checked" in case.logs("pod"), 60)
    found = case.logs("pod")
    require("protected" in found and "readable" not in found, f"expected a protected sidecar, found {found!r}")
    return "/proc/PID/root is denied"


@scenario()
def pid_files(case):
    """The supervisor's PIDs are below all of the application's, even if probes ran during a wait."""
    probe = workloads.probe(workloads.exec_action("true"))
    case.start_pair(container(command=shell(f"echo $$; exec {beat_script('app')}"), livenessProbe=probe))
    script = "grep -lx pod-supervisor /proc/[0-9]*/comm | cut -d/ -f3"

    def check(name):
        wait_for_start(case, name)
        own, others = int(case.logs(name).split()[-1]), [int(pid) for pid in case.execute(name, script).split()]
        require(sum(pid < 300 for pid in others) == 2 and own >= 300, f"{name}: PID {own}, supervisors {others}")

    check("holder")
    case.sleep(6)
    case.delete("holder")
    case.expect_handover()
    check("standby")
    return "supervisor and watchdog below 300, application above"


@scenario()
def terminal(case):
    """The application reads from its terminal, is in the foreground, and receives Ctrl-C once."""
    script = """
        trap 'echo interrupted' INT
        read line; echo "read $line from $(tty)"
        set -- $(cat /proc/$$/stat); [ $5 = $8 ] && echo foreground
        sh -c 'echo sleeping; exec sleep 600'; echo "status $?"
        sleep 1"""

    def observe(name):
        wait_for_start(case, name)
        keyboard, device = os.openpty()
        attach = subprocess.Popen([*case.cluster.kubectl_command(), f"--namespace={case.namespace}", "attach", name,
                                   "--container=app", "--stdin", "--tty"], stdin=device, stdout=device, stderr=device)
        try:
            os.write(keyboard, b"hello\n")
            wait_for_output(case, name, "sleeping")
            os.write(keyboard, b"\x03")
            case.wait_for_end(name)
        finally:
            attach.kill()
            attach.wait()
            os.close(keyboard)
            os.close(device)
        return case.logs(name).replace("^C", "").splitlines()

    found = observe_twins(case, observe, container(command=shell(script), stdin=True, tty=True))
    expected = ["read hello from /dev/pts/0", "foreground", "sleeping", "interrupted", "status 130"]
    require(found[-len(expected):] == expected, f"expected {expected}, found {found}")
    return "input, foreground and Ctrl-C as in an unguarded Pod"


@scenario()
def supervisor_memory(case):
    case.create("pod")
    case.wait_for_heartbeat("pod")
    case.sleep(10)
    processes = [process for process in case.cluster.processes(case.pod("pod"), "app")
                 if process.status()["Name"] != "beat"]
    require(processes, "the container has no supervisor")
    supervisor, *helpers = resident = [int(process.status()["VmRSS"].split()[0]) for process in processes]
    # Pages that the supervisor shares with its watchdog count once.
    together = sum(int(re.search(r"Pss: +(\d+)", process.read("smaps_rollup"))[1]) for process in processes)
    figures = f"resident: supervisor {supervisor} KiB, watchdog {sum(helpers)} KiB, together {together} KiB (PSS)"
    require(max(*resident, together) < SUPERVISOR_LIMIT_KIB, f"{figures}; the limit is {SUPERVISOR_LIMIT_KIB} KiB")
    return figures


@scenario()
def restricted_namespace(case):
    """The `restricted` Pod Security Standard forbids hostPath volumes, so heartbeats come from the logs."""
    case.cluster.kubectl("label", "namespace", case.namespace, "pod-security.kubernetes.io/enforce=restricted")
    security = {"runAsNonRoot": True, "runAsUser": 12345, "allowPrivilegeEscalation": False,
                "readOnlyRootFilesystem": True, "capabilities": {"drop": ["ALL"]},
                "seccompProfile": {"type": "RuntimeDefault"}}
    template = case.template(
        {"name": "app", "image": images.BEAT, "args": ["--lifetime", "4"], "securityContext": security},
        restartPolicy="Never")
    del template["spec"]["volumes"]
    names = ["first", "second"]
    case.apply(*[workloads.pod(name, template) for name in names])
    recording = Recording()
    for name in names:
        require(case.wait_for_end(name)["status"]["phase"] == "Succeeded", f"{name} failed")
        recording.add("\n".join(line for line in case.logs(name).splitlines() if line.startswith(f"{name} ")))
    recording.history().require_no_overlap(pods=2)
    return "admitted, overlap 0"
