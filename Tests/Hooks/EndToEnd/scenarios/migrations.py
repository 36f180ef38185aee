"""Replicas migrate one at a time in a guarded init container, and then run side by side.

The migrations are Alembic's, against PostgreSQL. Both come from Debian.
"""

import functools
import time

import images
from case import container_status, is_ready, require, scenario
from workloads import (
    FOLDER,
    LABELS,
    PORT,
    SELECTOR,
    application,
    beat_script,
    container,
    deployment,
    lock,
    permit,
    probe,
    service,
    shell,
)

from .availability import without_webhooks
from .releases import replace, web
from .rollouts import start

# A file in the scenario's folder makes one migration crash before its commit, or keeps a node's from ending.
ENVIRONMENT = f"""
import os, time
import sqlalchemy
from alembic import context

with sqlalchemy.create_engine("postgresql://postgres@database/postgres").connect() as connection:
    while os.path.exists("{FOLDER}/hang-" + os.environ["NODE"]):
        time.sleep(0.2)
    context.configure(connection=connection)
    with context.begin_transaction():
        context.run_migrations()
        if os.path.exists("{FOLDER}/crash"):
            os.remove("{FOLDER}/crash")
            os._exit(1)
"""
# Two of these at once make one fail, because its table exists.
REVISION = """
from alembic import op
revision, down_revision = {name!r}, {previous!r}
def upgrade():
    op.execute("CREATE TABLE {name} (id integer); SELECT pg_sleep(2)")
"""
SERVER = f"""
import http.server, os, signal, psycopg2
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        connection = psycopg2.connect("postgresql://postgres@database/postgres")
        connection.cursor().execute("SELECT * FROM " + os.environ["REVISION"])
        connection.close()
        self.send_response(200)
        self.end_headers()
        self.wfile.write(os.environ["POD"].encode() + b"\\n")
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
http.server.ThreadingHTTPServer(("", {PORT}), Handler).serve_forever()
"""
DATABASE = """cd /usr/lib/postgresql/*/bin && ./initdb --no-sync --auth=trust -U postgres /tmp/data &&
echo 'host all all all trust' >> /tmp/data/pg_hba.conf && exec ./postgres -F -h '*' -k /tmp -D /tmp/data"""


def annotations():
    return lock(policy=None, unguarded_containers="app")


@functools.cache
def publish(cluster):
    """Returns the images of the database and of the application."""
    database = images.copies(
        "/usr/lib/postgresql/*/bin/postgres", "/usr/lib/postgresql/*/bin/initdb", "/usr/lib/postgresql/*/lib/plpgsql.so",
        "/usr/lib/postgresql/*/lib/dict_snowball.so", "/usr/share/postgresql/**/*", "/usr/share/zoneinfo/UTC")
    database["/etc/passwd"] = b"postgres:x:999:999::/tmp:/bin/sh\n"
    sources = {"/app/alembic.ini": "[alembic]\nscript_location = /app\n", "/app/env.py": ENVIRONMENT, "/app/serve.py": SERVER,
               "/app/versions/first.py": REVISION.format(name="first", previous=None),
               "/app/versions/second.py": REVISION.format(name="second", previous="first")}
    packages = ("alembic", "sqlalchemy", "mako", "markupsafe", "psycopg2", "greenlet")
    app = images.python("typing_extensions.py", *(f"{name}/**/*" for name in packages))
    return (cluster.images.publish("postgresql", files=database),
            cluster.images.publish("alembic", files=app | {path: text.encode() for path, text in sources.items()}))


def start_database(case):
    server = container(image=publish(case.cluster)[0], command=shell(DATABASE), securityContext={"runAsUser": 999},
                       readinessProbe=probe({"tcpSocket": {"port": 5432}}))
    case.create("database", server, annotations={}, node=case.standby_node)
    case.kubectl("label", "pod/database", "app=database", "--overwrite")
    case.kubectl("expose", "pod/database", "--port=5432")
    case.wait_for_pod("database", "to be ready", is_ready, timeout=180)


def replicas(case, count, revision="first"):
    env = [{"name": "REVISION", "value": revision}, {"name": "NODE", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}]
    image = publish(case.cluster)[1]
    migrate = container("migrate", env, image=image, command=shell(
        f"{beat_script('migrate')} & python3 -m alembic -c /app/alembic.ini upgrade $REVISION"))
    app = container("app", env, image=image, command=["python3", "/app/serve.py"],
                    readinessProbe=probe({"httpGet": {"port": PORT}}), lifecycle={"preStop": {"sleep": {"seconds": 8}}})
    return deployment(case.template(app, annotations=annotations(), initContainers=[migrate]), count)


def wait_until_serving(case, count, timeout=240):
    """Returns the names of the Pods, once the rollout has ended."""
    done = case.kubectl("rollout", "status", "deployment/workload", f"--timeout={timeout}s", check=False, timeout=timeout + 30)
    require(done.returncode == 0, f"the rollout did not finish: {done.stdout.splitlines()[-1:]} {done.stderr}")
    names = [pod["metadata"]["name"] for pod in case.list("pods", SELECTOR)
             if is_ready(pod) and "deletionTimestamp" not in pod["metadata"]]
    require(len(names) == count, f"{names} are Ready instead of {count} Pods")
    return names


@scenario(limit=720)
def three_replicas(case):
    """The first migration crashes. A client sends requests throughout the release that follows."""
    start_database(case)
    (case.folder / "crash").touch()
    warnings = case.apply(replicas(case, 3), service(LABELS))
    require(not warnings, f"the workload got a warning: {warnings}")
    old = wait_until_serving(case, 3)
    restarts = sum(container_status(case.pod(name), "migrate")["restartCount"] for name in old)
    require(restarts == 1, f"{restarts} migrations failed instead of one")

    log = case.folder / "responses"
    address = case.get("service", "workload")["spec"]["clusterIP"]
    request = f"timeout 20 wget -q -O - http://{address}:{PORT}/ || echo failed"
    client = f"while :; do {request}; sleep 0.2; done >> {FOLDER}/{log.name}"
    case.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "client"},
                "spec": case.template(container(command=shell(client)))["spec"]})

    def wait_for_responses(names):
        case.wait("all replicas to serve", lambda: log.exists() and set(log.read_text().split()) >= set(names), timeout=90)

    wait_for_responses(old)
    replace(case, replicas(case, 3, "second"), "release")
    wait_for_responses(wait_until_serving(case, 3))
    case.wait("the old Pods to end", lambda: len(case.list("pods", SELECTOR)) == 3)
    responses = log.read_text().split()
    require("failed" not in responses, f"{responses.count('failed')} of {len(responses)} requests failed")
    case.history().require_no_overlap(pods=6)
    alarming = [event["message"] for event in case.list("events")
                if event["type"] == "Warning" and "-hook" in event.get("reportingComponent", "")]
    require(not alarming, f"the hook warned: {alarming}")
    case.wait("the key to be unused", lambda: not case.list("locks"), timeout=120)
    return f"{len(case.history().runs)} migrations, overlap 0, none of {len(responses)} requests failed"


@scenario(limit=900, alone=True)
def node_dies_and_reboots(case):
    """The node has one replica that serves, and one that migrates. Afterwards, the hook goes away."""
    def scale(count, avoiding):
        case.kubectl("cordon", avoiding)
        try:
            case.kubectl("scale", "deployment/workload", f"--replicas={count}")
            case.wait("a node for the new Pod", lambda: sum(
                "nodeName" in pod["spec"] for pod in case.list("pods", SELECTOR)) == count)
        finally:
            case.kubectl("uncordon", avoiding)

    start_database(case)
    case.apply(replicas(case, 0))
    scale(1, avoiding=case.standby_node)
    serving, = wait_until_serving(case, 1)
    hang = case.folder / f"hang-{case.holder_node}"
    hang.touch()
    scale(2, avoiding=case.standby_node)
    case.wait("the second migration", lambda: len(case.history().pods) == 2, timeout=120)
    scale(3, avoiding=case.holder_node)
    case.sleep(15)
    require(len(case.history().pods) == 2, "the third Pod did not wait")
    killed = case.note("kill the node")
    case.cluster.kill_node(case.holder_node)
    try:
        case.wait("the third migration", lambda: len(case.history().pods) >= 3, timeout=120)
        delay = case.history().of(case.history().pods[2])[0].start - killed
        # By then, a Pod that kept its lock would have been deleted by force.
        case.wait("the node to be unreachable", lambda: any(
            "unreachable" in taint["key"] for taint in case.get("node", case.holder_node)["spec"].get("taints", [])), timeout=120)
        case.sleep(25)
        require("deletionTimestamp" not in case.pod(serving)["metadata"], f"{serving} was deleted")
    finally:
        hang.unlink()
        booted = case.note("start the node")
        case.cluster.start_node(case.holder_node)
    rerun = case.wait_for_heartbeat(serving, since=booted, timeout=180)
    require(rerun.fencing_token > case.history().runs[0].fencing_token, "the migration ran again under its old grant")
    require(serving in wait_until_serving(case, 3), f"{serving} was replaced")
    case.history().require_no_overlap(pods=3)

    with without_webhooks(case):
        case.kill_sidecar(serving)
        case.sleep(30)
        require(serving in wait_until_serving(case, 3, timeout=60), f"{serving} needs the hook")
    return f"overlap 0, the next migration began {delay:.0f} s after the node died, and the rebooted Pod took the lock again"


@scenario(limit=720, alone=True)
def twenty_replicas_with_three_permits(case):
    """A Pod keeps its permit from one init container to the next."""
    steps = [application("--lifetime 3", name=name) for name in ("first", "second")]
    app = container(image=images.PAUSE)
    terms = permit(3, policy=None, unguarded_containers="app")
    case.apply(deployment(case.template(app, annotations=terms, initContainers=steps), replicas=20))
    wait_until_serving(case, 20, timeout=600)
    history = case.history()
    spans = [(history.of(pod)[0].start, history.of(pod)[-1].end) for pod in history.pods]
    most = max(sum(start <= instant <= end for start, end in spans) for instant, _ in spans)
    require((len(spans), most) == (20, 3), f"{len(spans)} Pods started, and {most} of them at once")
    return f"20 Pods started three at a time, in {spans[-1][1] - spans[0][0]:.0f} s"


@scenario(limit=420)
def after_a_pod_that_keeps_the_key(case):
    """The old Pod hands the key over. The same update adds replicas, which Kubernetes also gives to the old revision."""
    start(case, web(case))
    migrating = case.template(container(image=images.PAUSE), annotations=annotations(),
                              initContainers=[application("--lifetime 2", name="migrate")])
    changed = case.note("guard only an init container")
    case.apply(deployment(migrating, 3))
    wait_until_serving(case, 3)
    seconds = time.time() - changed
    sources = [run.source for run in case.history().runs]
    require(sources == ["app"] + ["migrate"] * 3, f"the old revision has run between the new Pods: {sources}")
    case.history().require_no_overlap(pods=4)
    return f"handed over in {seconds:.0f} s, overlap 0"
