"""The four-container Pod of cortex-api, from its own images. The model provider is a stand-in: provider.sh."""

import functools
import json
import os
import pathlib
import re

import images
import workloads
from case import is_ready, require, scenario
from scenarios.documents import pages

NAME = "cortex-api"
CONTAINERS = (NAME, "redis-proxy", "chrome-devtools-protocol-server", "exporter-merger")
# The autoscaler's minimum.
REPLICAS = 2
# What provider.sh reports for each request.
TOKENS = 777
# The SSRF filters stay on, so the website needs a public address. kube-proxy keeps its traffic in the cluster.
WEBSITE = "11.0.0.1"
FILES = {
    "/www/cgi-bin/provider": pathlib.Path(__file__).parents[1].joinpath("provider.sh").read_bytes(),
    "/www/page.html": b"<p id=p>Loading</p><script>p.textContent = `A script computed ${6 * 7}`</script>",
    "/www/paper.pdf": b"""%PDF-1.4
1 0 obj <</Type/Catalog/Pages 2 0 R>> endobj
2 0 obj <</Type/Pages/Kids[3 0 R]/Count 1>> endobj
3 0 obj <</Type/Page/Parent 2 0 R/MediaBox[0 0 612 792]/Contents 4 0 R
  /Resources<</Font<</F<</Type/Font/Subtype/Type1/BaseFont/Helvetica>>>>>>>> endobj
4 0 obj <</Length 47>> stream
BT /F 10 Tf 72 700 Td [(A short p)(aper)] TJ ET
endstream endobj
trailer <</Root 1 0 R>>
"""}


@functools.cache
def publish_images(cluster):
    """Returns the image of the provider and the website."""
    cluster.images.build(cluster.hooks.programs, *CONTAINERS)
    return cluster.images.publish("stand-ins", files=FILES)


class Gateway:
    """cortex-api in its namespace, and in the scenario's a Pod that is its client, its provider and a website."""

    def __init__(self, case):
        self.case = case
        self.cluster = case.cluster
        self.key = None

    def install_profile(self):
        """Puts the sandbox's seccomp profile on the nodes, with the documented commands."""
        [commands] = pages.commands("docs/how-to/chrome-devtools-protocol-server.md#Keep the sandbox on")
        script = commands.text.replace("docker.io/library/busybox", images.BUSYBOX)
        self.cluster.client("bash", "-ec", f"cd {self.cluster.hooks.checkout}\n{script}")

    def deploy(self, folder, components=(), **variables):
        """Applies a folder of manifests, with the provider's URL and this machine's Redis, and waits for all Pods.

        `variables` are added to the environment of cortex-api.
        """
        case = self.case
        self._start_stand_ins()
        overlay = self.cluster.state / case.namespace
        overlay.mkdir()
        url = f"http://workload.{case.namespace}.svc.cluster.local/cgi-bin/provider"
        redis_name, redis_tag = images.REDIS.split(":")
        manifests = self.cluster.hooks.checkout / "cluster/manifests" / NAME
        (overlay / "kustomization.yaml").write_text(json.dumps({
            "namespace": NAME,
            "resources": [os.path.relpath(manifests / folder, overlay)],
            "components": [os.path.relpath(manifests / "components" / name, overlay) for name in components],
            "images": [{"name": "docker.io/library/redis", "newName": redis_name, "newTag": redis_tag}],
            "patches": [{"target": {"kind": "Deployment"}, "patch": json.dumps([
                {"op": "add", "path": "/spec/template/spec/containers/0/env/-", "value": {"name": name, "value": value}}
                for name, value in {"OPENAI_BASE_URL": url, **variables}.items()])}]}))

        self.kubectl("create", "namespace", NAME)
        case.cleanup.callback(self.cluster.kubectl, "delete", "namespace", NAME, timeout=300)
        case.diagnosed.append(NAME)
        self.kubectl("label", "namespace", NAME, "pod-security.kubernetes.io/enforce=restricted")
        self._allow_stand_ins()
        applied = case.note(f"apply {folder}")
        [commands] = pages.commands(f"cluster/manifests/README.md#{NAME}")
        script = re.sub(r"(?<=apply -k )\S+", str(overlay), commands.text)
        script = script.replace(f"make {NAME}", f"cd {overlay}").replace(".build/unoptimised", str(self.cluster.hooks.programs))
        self.key = self.cluster.client("env", "OPENAI_API_KEY=sk-provider", "bash", "-ec",
                                       f'{script}\necho "$key"').stdout.split()[-1]
        case.wait("all Pods to be ready", lambda: len(self.pods()) == REPLICAS and all(
            map(is_ready, self.cluster.list("pods", NAME))), 400)
        return case.note("all Pods are ready") - applied

    def _start_stand_ins(self):
        case = self.case
        server = workloads.container(image=publish_images(self.cluster), command=["httpd", "-f", "-h", "/www"])
        case.create("stand-ins", server, annotations={})
        service = workloads.service(workloads.LABELS)
        service["spec"] |= {"ports": [{"port": 80}], "externalIPs": [WEBSITE]}
        case.apply(service)
        self.kubectl("label", "namespace", case.namespace, f"{NAME}.kaidotio.github.io/client=true")
        case.wait_for_pod("stand-ins", "to be ready", is_ready)

    def _allow_stand_ins(self):
        """A provider at a private address needs its own rule. Only kind's network plugin would enforce it."""
        peer = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": self.case.namespace}}}
        self.cluster.apply({
            "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "stand-ins"},
            "spec": {"podSelector": {}, "policyTypes": ["Egress"], "egress": [{"to": [peer]}]}}, namespace=NAME)

    def kubectl(self, *arguments):
        return self.cluster.kubectl(f"--namespace={NAME}", *arguments).stdout

    def pods(self):
        return self.cluster.list("pods", NAME, f"app.kubernetes.io/name={NAME}")

    def complete(self, prompt, *headers, host=f"{NAME}.{NAME}.svc.cluster.local"):
        """Returns the answer, and the user's remaining tokens."""
        body = json.dumps({"model": "stand-in", "messages": [{"role": "user", "content": prompt}]},
                          separators=(",", ":"))
        done = self.case.kubectl(
            "exec", "stand-ins", "--", "wget", "-qSO-", f"--post-data={body}", f"http://{host}/v1/chat/completions",
            *(f"--header={header}" for header in (
                f"Authorization: Bearer {self.key}", "Content-Type: application/json", *headers)))
        remaining = re.search(r"(?i)x-ratelimit-remaining-tokens: (\d+)", done.stderr)
        return json.loads(done.stdout)["choices"][0]["message"]["content"], remaining and int(remaining[1])

    def read(self, url):
        """Returns what the agent's open_url gave the model."""
        self.case.note(f"read {url}")
        return self.complete(url, "Cortex-Mode: true")[0]

    def metric(self, pattern):
        """Returns the sum of the series that match, from the port that the Pods advertise to Prometheus."""
        total = 0
        for pod in self.pods():
            port, path = (pod["metadata"]["annotations"][f"prometheus.io/{name}"] for name in ("port", "path"))
            text = self.cluster.on_node(pod["spec"]["nodeName"], "curl", "--fail", "--no-progress-meter",
                                        f"http://{pod['status']['podIP']}:{port}{path}").stdout
            total += sum(map(float, re.findall(rf"(?m)^{pattern}.* (\S+)$", text)))
        return total

    def browser_errors(self):
        """Returns the lines that each Pod's browser server has logged as errors or warnings."""
        logs = (self.kubectl("logs", pod["metadata"]["name"], "--container=chrome-devtools-protocol-server")
                for pod in self.pods())
        return [re.findall(r'(?m)^.*"level":"(?:error|warning)".*$', log) for log in logs]

    def check(self, page):
        """Uses every container but redis-proxy through the Service. `page` is text that the agent must read of the page."""
        answer, _ = self.complete("Say hello.")
        require(answer == "Say hello.", f"the completion is {answer!r}")
        for url, expected in ((f"http://{WEBSITE}/page.html", page),
                              (f"http://{WEBSITE}/paper.pdf", "A short paper"),
                              (f"http://workload.{self.case.namespace}.svc.cluster.local/page.html", "private")):
            text = self.read(url)
            require(expected in text, f"expected {expected!r} from {url}, found {text!r}")
        for pattern, expected in (("exporter_merger_source_up", 3 * REPLICAS),
                                  ("exporter_merger_source_(?:duplicate|conflicting)_samples_total", 0),
                                  ('cortex_requests_total{.*status="2xx"', 4)):
            require((found := self.metric(pattern)) == expected, f"{pattern} is {found} instead of {expected}")
        restarts = {status["name"]: status["restartCount"] for pod in self.pods() for status in
                    pod["status"]["initContainerStatuses"] + pod["status"]["containerStatuses"] if status["restartCount"]}
        require(not restarts, f"containers were restarted: {restarts}")


@scenario(limit=1200, alone=True)
def base(case):
    """Without the profile, the sandbox cannot start."""
    gateway = Gateway(case)
    seconds = gateway.deploy("base", AGENT_MODELS="stand-in")
    gateway.check("Loading")
    require(gateway.metric("chromium_start_seconds_count") == 0, "a browser has started")
    for errors in gateway.browser_errors():
        require(len(errors) == 1 and "browser-sandbox" in errors[0], f"the browser server has logged {errors}")
    return f"ready after {seconds:.0f} s; a completion, a page's HTML, a PDF, merged metrics, and one line about the sandbox"


@scenario(limit=1200, alone=True)
def dev_overlay(case):
    """Applies dev-plain, which adds three Redis servers with sentinels behind redis-proxy, and the sandbox's profile."""
    gateway = Gateway(case)
    gateway.install_profile()
    seconds = gateway.deploy("overlays/dev-plain", components=["browser-sandbox"])
    gateway.check("A script computed 42")
    require(gateway.metric("chromium_crashes_total") == 0, "a browser has crashed")
    # The server warns if the sandbox is off.
    require(not any(errors := gateway.browser_errors()), f"the browser server has logged {errors}")

    def used_tokens():
        script = 'for key in $(redis-cli --scan --pattern "cortex:tokens:*:used"); do redis-cli hget "$key" used; done'
        return gateway.kubectl("exec", f"{NAME}-redis-2", "--container=redis", "--", "sh", "-c", script).split()

    def wait_for_usage(requests):
        case.wait(f"{requests * TOKENS} tokens in Redis", lambda: used_tokens() == [str(requests * TOKENS)])

    # One completion, and three agents with two rounds each.
    wait_for_usage(7)
    require(gateway.metric('redis_commands_total{.*cmd="(?i:eval)'), "no script passed through redis-proxy")
    remaining = []
    for requests, pod in enumerate(gateway.pods(), 8):
        remaining.append(gateway.complete("Again.", host=f"{pod['status']['podIP']}:8080")[1])
        wait_for_usage(requests)
    first, second = remaining
    require(first - second == TOKENS, f"the replicas do not share the budget: {first} and then {second} tokens remain")
    return f"ready after {seconds:.0f} s; a page's scripts ran in the sandbox, and both replicas count tokens in Redis"
