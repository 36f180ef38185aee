"""Evaluates the CEL expressions of webhooks and admission policies on recorded and synthetic Pods,
and on workloads with such Pods as their templates.
"""

import functools
import json

import celpy

MIRROR = "kubernetes.io/config.mirror"
# celpy lacks the optional syntax of these policies. Tests/Hooks/Admission runs them on a real API server.
NEED_A_SERVER = ("-argo-rollouts", "-opt-in", "-overlap", "-removal")


def problems(group: list, root, hooks: list) -> list:
    found = []
    for item in group:
        # These depend on the user who sends the request. A real API server evaluates them in
        # Tests/Hooks/Admission and Tests/Install.
        if any("request.userInfo" in c["expression"] for c in item.get("spec", {}).get("matchConditions") or []):
            continue
        if item["kind"] == "ValidatingAdmissionPolicy":
            if item["metadata"]["name"].endswith(NEED_A_SERVER):
                continue
            places = [("", item["spec"])]
        else:
            places = [(f" {webhook['name']}", webhook) for webhook in item.get("webhooks") or []]
        for suffix, place in places:
            conditions = [c["expression"] for c in place.get("matchConditions") or []]
            name = f"{item['kind']}/{item['metadata']['name']}{suffix}"
            # A webhook and its policy are named after their hook.
            hook = next((h for h in hooks if h.name == item["metadata"]["name"]), None)
            if hook is None:
                found += [f"{name}: no hook has this name"] if conditions else []
                continue
            subjects = _workloads if place.get("name") == hook.workload_webhook else _guarded_pods
            for title, subject, guarded in subjects(root, hook, hooks):
                try:
                    matched = all(_evaluate(expression, subject) for expression in conditions)
                    if matched != guarded:
                        found.append(f"{name}: matchConditions on {title}: {matched}, not {guarded}")
                    if matched and "validations" in place:
                        found += (f"{name}: {text}" for text in _validations(place, subject, title, hook, hooks))
                except celpy.CELEvalError as error:
                    found.append(f"{name}: on {title}: {error}")
            subject = next(subject for _, subject, guarded in subjects(root, hook, hooks) if guarded)
            found += [f"{name}: does not exclude the namespace {namespace}" for namespace in ("kube-system", hook.name)
                      if all(_evaluate(expression, subject, namespace=namespace) for expression in conditions)]
            if "validations" in place:
                found += (f"{name}: {text}" for text in _image_changes(place, hook))
    return found


def _evaluate(expression: str, subject: dict, old: dict | None = None, namespace: str = "default") -> bool:
    request = {"operation": "UPDATE" if old else "CREATE", "namespace": namespace}
    return _result(expression, json.dumps({"object": subject, "oldObject": old, "request": request}))


@functools.cache
def _result(expression: str, variables: str) -> bool:
    """celpy is slow, and every overlay of a hook has the same expressions."""
    return bool(_program(expression).evaluate(
        {name: celpy.json_to_cel(value) for name, value in json.loads(variables).items()}))


@functools.cache
def _program(expression: str):
    environment = celpy.Environment()
    return environment.program(environment.compile(expression), {"indexOf": _index_of})


def _index_of(items: list, item):
    """A function that Kubernetes adds to CEL."""
    return celpy.celtypes.IntType(items.index(item) if item in items else -1)


def _validations(policy: dict, pod: dict, title: str, hook, hooks: list) -> list:
    def accepted(candidate: dict) -> bool:
        return all(_evaluate(v["expression"], candidate) for v in policy["validations"])

    supervisor = f"/.hippocampus/{hook.sidecar}/pod-supervisor"
    spec = {kind: [{"name": container["name"], "command": [supervisor]} for container in pod["spec"].get(kind) or []]
            for kind in ("initContainers", "containers")}
    found = [f"accepts {title}, which has no sidecar"] if accepted({**pod, "spec": spec}) else []
    if accepted({**pod, "spec": {"containers": [{"name": hook.sidecar}, {"name": "added"}]}}):
        found.append(f"accepts {title} with an unsupervised container")
    for kind in spec:
        for other in hooks:
            injected = {**pod, "spec": {**spec, kind: [{"name": other.sidecar}, *spec[kind]]}}
            if accepted(injected) != (other is hook):
                found.append(f"{'refuses' if other is hook else 'accepts'} {title}"
                             f" with {other.sidecar} in {kind}")
    return found


def _image_changes(policy: dict, hook):
    """An update may change any image but that of a container whose command the webhook filled in."""
    def pod(annotations: dict, changed: str | None = None) -> dict:
        lists = {"initContainers": ("init", "it"), "containers": ("app", "cmd")}
        return {"metadata": {"annotations": annotations}, "spec": {
            kind: [{"name": name, "image": "new" if name == changed else "old"} for name in names]
            for kind, names in lists.items()}}

    record = {f"{hook.domain}/resolved-commands": '{"init":{"cmd":["it"]},"app":{"cmd":[]}}'}
    for annotations, fixed in ((record, ("init", "app")), ({}, ())):
        for changed in (None, "init", "it", "app", "cmd"):
            accepted = all(_evaluate(v["expression"], pod(annotations, changed), pod(annotations))
                           for v in policy["validations"])
            if accepted == (changed in fixed):
                yield f"{'accepts' if accepted else 'refuses'} an update with a new image for {changed}"


def _guarded_pods(root, hook, hooks: list):
    """Yields a title, a Pod, and whether the hook must see it."""
    for title, pod in _pods(root, hooks):
        annotations = pod["metadata"].get("annotations") or {}
        yield title, pod, MIRROR not in annotations and hook.guards(annotations)


def _workloads(root, hook, hooks: list):
    """Like `_guarded_pods`, for every place where a workload can have annotations. Only the template counts."""
    yield "a Job without metadata in its template", {"spec": {"template": {"spec": {}}}}, False
    misspelled = {"metadata": {"annotations": {hook.guard_annotation[1:]: "true"}}}
    yield "a Deployment with a misspelled prefix", {"spec": {"template": misspelled}}, False
    for title, pod in _pods(root, hooks):
        guarded = hook.guards(pod["metadata"].get("annotations") or {})
        workload = {"spec": {"template": {"metadata": pod["metadata"]}}}
        yield f"a Deployment of {title}", workload, guarded
        yield f"a CronJob of {title}", {"spec": {"jobTemplate": workload}}, guarded
        misplaced = {"metadata": pod["metadata"], "spec": {"template": {}}}
        yield f"a Deployment that is annotated like {title}", misplaced, False
        yield f"a Job template that is annotated like {title}", {"spec": {"jobTemplate": misplaced}}, False


def _pods(root, hooks: list):
    spec = {"containers": [{"name": "app"}]}
    yield "a Pod with only a name", {"metadata": {"name": "a"}, "spec": spec}
    yield "a Pod with no annotations", {"metadata": {"annotations": {}}, "spec": spec}
    yield "a Pod with another annotation", {"metadata": {"annotations": {"a": "b"}}, "spec": spec}
    guards = [{hook.guard_annotation: "true"} for hook in hooks]
    guards.append({key: value for guard in guards for key, value in guard.items()})
    for guard in guards:
        names = " and ".join(key.rpartition("/")[2] for key in guard)
        yield f"a Pod with {names}", {"metadata": {"annotations": guard}, "spec": spec}
        yield f"a mirror Pod with {names}", {"metadata": {"annotations": {**guard, MIRROR: "x"}}, "spec": spec}
        yield f"a Pod with {names}: True", {
            "metadata": {"annotations": {key: "True" for key in guard}}, "spec": spec}
    for path in sorted((root / "Tests/Hooks/KubernetesTests/Fixtures").glob("**/*.json")):
        try:
            request = json.loads(path.read_text())["request"]
        except (ValueError, KeyError, TypeError, UnicodeDecodeError):
            continue
        pod = request.get("object") if isinstance(request, dict) else None
        if isinstance(pod, dict) and pod.get("kind") == "Pod" and request.get("operation") == "CREATE" \
                and not _has_sidecar(pod):
            yield path.name, pod


def _has_sidecar(pod: dict) -> bool:
    return any(container.get("name", "").endswith("-sidecar")
               for kind in ("initContainers", "containers") for container in pod["spec"].get(kind) or [])
