"""The tutorials and quick starts of the hooks work as written, and print what the pages show."""

import re
import shutil
import sys

from case import require, scenario
from commands import ROOT, run

sys.path += [str(ROOT / "Tests/Documents"), str(ROOT / "Tests/Support/python")]
import pages

# Seconds for the commands of one page.
TIMEOUT = 480
# Output that differs between runs. Pod names and ages also change the widths of columns.
PLACEHOLDERS = {
    r"(-[b-z2-9]{6,10})?-[b-df-hj-np-tv-xz24-9]{5}\b": "-<suffix>",
    r"\b\d\d:\d\d:\d\d\b": "<time>",
    r"\b(\d+m)?\d+ ?[sm]\b": "<duration>",
    r" +": " ",
}
page_scenario = scenario(limit=TIMEOUT + 120, store="leases")


def environment(case):
    """Returns the variables with which kubectl uses the scenario's namespace."""
    kubeconfig = shutil.copy(case.cluster.kubeconfig, case.cluster.state / f"{case.namespace}.kubeconfig")
    run("kubectl", f"--kubeconfig={kubeconfig}", "config", "set-context", "--current", f"--namespace={case.namespace}")
    return {"KUBECONFIG": str(kubeconfig), "KUBECACHEDIR": str(case.cluster.state / "kubectl")}


def run_command(case, page, start, substitutions):
    """Runs the command of a page that begins with `start`, and returns the `subprocess.CompletedProcess`."""
    text = next(command.text for command in pages.commands(page) if command.text.startswith(start))
    for old, new in substitutions.items():
        text = text.replace(old, new)
    case.note(text.partition("\n")[0])
    variables = [f"{name}={value}" for name, value in environment(case).items()]
    return run(*case.cluster.client_command(), "env", f"--chdir={ROOT}", *variables, "sh", "-ec", text,
               check=False, timeout=TIMEOUT)


def follow(case, *parts):
    """Runs the commands of pages or sections in the scenario's namespace, compares their output, and returns its lines."""
    # These Pods lack the label by which the runner waits for the Pods of earlier scenarios.
    case.cleanup.callback(case.kubectl, "delete", "cronjobs,jobs,deployments", "--all", "--cascade=foreground")
    commands = [command for part in parts for command in pages.commands(part)]
    require(commands, f"{parts} have no commands")
    steps = [pages.shell_step(number, command, {"default/": f"{case.namespace}/"})
             for number, command in enumerate(commands)]
    status, _, *outputs = pages.run_shell(
        "\n".join(["set -eu", *steps]), case.cluster.client_command(), environment(case), TIMEOUT)
    outputs = [output.replace(case.namespace, "default") for output in outputs]
    (case.folder / "transcript.txt").write_text(
        "".join(f"$ {command.text}\n{output}" for command, output in zip(commands, outputs, strict=False)))

    for command, output in zip(commands, outputs, strict=False):
        if command.printed is not None:
            require(not pages.compare(command.printed, output, PLACEHOLDERS),
                    f"{command}\nthe page shows:\n{command.printed}but it printed:\n{output}")
    require(status == 0 and len(outputs) == len(commands),
            f"{commands[len(outputs) - 1]}\nexited with {status}:\n{outputs[-1]}")
    case.wait("the page's clean-up to remove all Pods", lambda: not case.list("pods"), timeout=120)
    return "".join(outputs).splitlines()


def require_in_order(lines):
    """Fails unless the applications' log lines, which start with a time of day, are in chronological order."""
    times = [int(match[1]) * 3600 + int(match[2]) * 60 + int(match[3])
             for line in lines if (match := re.match(r"(\d\d):(\d\d):(\d\d) ", line))]
    # The remainder allows for midnight.
    gaps = [(later - earlier) % 86_400 for earlier, later in zip(times, times[1:], strict=False)]
    require(gaps and max(gaps) < TIMEOUT, "the applications overlapped:\n" + "\n".join(lines))


@page_scenario
def exactly_one_quick_start(case):
    follow(case, "cluster/applications/exactly-one-pod-hook/README.md#Quick start")
    return "as documented"


@page_scenario
def semaphore_quick_start(case):
    follow(case, "cluster/applications/at-least-semaphore-pod-hook/README.md#Quick start")
    return "as documented"


@page_scenario
def guide(case):
    require_in_order(follow(case, "docs/guide.md#Annotate", "docs/guide.md#Roll out", "docs/guide.md#What can go wrong",
                            "docs/guide.md#Turn off", "docs/guide.md#Remove the guard"))
    return "as documented, overlap 0"


@page_scenario
def cronjob(case):
    require_in_order(follow(case, "docs/tutorials/cronjob.md"))
    return "as documented, overlap 0"


@page_scenario
def hot_standby(case):
    responses = [line for line in follow(case, "docs/tutorials/hot-standby.md") if line.startswith("ledger-")]
    require(responses[-1] != responses[-2], f"the same Pod responded before and after the failover: {responses}")
    return "as documented"


@page_scenario
def stateful_set(case):
    case.cleanup.callback(case.kubectl, "delete", "statefulsets", "--all", "--cascade=foreground")
    follow(case, "docs/tutorials/stateful-set.md")
    return "as documented"


@page_scenario
def migration(case):
    require_in_order(follow(case, "docs/tutorials/migration.md"))
    return "as documented, overlap 0"


@page_scenario
def licences(case):
    follow(case, "docs/tutorials/licences.md")
    return "as documented"
