"""The pages that need a cluster. Each test starts a control plane, so pages share a test where they can."""

import unittest

from pages import run_pages

START = """
redis
cluster
hook exactly-one-pod-hook 8081
# Starts a Pod's sidecar, given its port and name. /lock reports when it holds its lock or permit.
sidecar() {
  POD_UID=$2 POD_NAME=$2 POD_NAMESPACE=${3%%/*} NODE_NAME=node-1 "$hook" sidecar "$3" "token-of-$2" --fence none \\
    --shared-directory "$SCRATCH" --probe-address "127.0.0.1:$1" "${@:4}" >"$SCRATCH/$2.log" 2>&1 &
}
holds() { curl -f "http://127.0.0.1:$1/lock" | grep '"held":true'; }
# Two of the tenant's Pods, in sequence.
take_turns() {
  sidecar 7001 first team-a/shared "$@"; first=$!
  await holds 7001
  sidecar 7002 second team-a/shared "$@"; second=$!
  await "$hook" status team-a/shared -o json
  await waits
  kill $first; wait $first
  await holds 7002
  kill $second; wait $second
}
waits() { grep -i wait "$SCRATCH/second.log"; }
"""
REDIS = """
export REDIS_USERNAME=team-a REDIS_PASSWORD=PASSWORD
take_turns --log-level debug
unset REDIS_USERNAME REDIS_PASSWORD
# The operations that were denied.
if redis-cli acl log | grep .; then exit 1; fi
"""
ETCD = """
etcd --data-dir "$SCRATCH/etcd" --log-level error >"$SCRATCH/etcd.log" 2>&1 &
await etcdctl endpoint health
"""
ROLES = """
etcdctl user add team-a:PASSWORD
etcdctl user grant-role team-a team-a
etcdctl user add root:ROOT
etcdctl auth enable
export ETCD_USERNAME=team-a ETCD_PASSWORD=PASSWORD
take_turns --log-level debug --lock-mode etcd %s
if grep -i 'permission denied' "$SCRATCH"/{first,second}.log; then exit 1; fi
"""
OPERATIONS = """
redis
cluster
hook exactly-one-pod-hook 8085
# For the http-kvs behind the forwarded port.
export STORE=memory:
"""
# Prepares what the upgrade page assumes: an installed hook with an earlier revision, and a guarded Deployment.
INSTALLED = """
component=exactly-one-pod-hook
kubectl apply -k cluster/manifests/$component/overlays/dev
kubectl -n $component rollout status deployment/$component
is_injected() {
  kubectl -n default run try --image registry.k8s.io/pause:3.10 --dry-run=server \\
    --annotations=$component.kaidotio.github.io/{exactly-one-pod=true,key=try,expiration=60} \\
    -o jsonpath='{.spec.initContainers[*].name}' --command -- /pause | grep -x exactly-one-pod-sidecar
}
# Here, the webhook's Pods can be ready before the API server calls it.
await is_injected
kubectl -n $component set env deployment/$component FENCE=supervisor
kubectl -n $component rollout status deployment/$component
kubectl apply -f cluster/applications/$component/examples/deployment.yaml
"""


class Hooks(unittest.TestCase):
    """The permissions that the pages give a tenant are enough for its sidecars."""

    def test_exactly_one(self):
        run_pages(self, "cluster/applications/exactly-one-pod-hook/README.md", START + ETCD + "hook=exactly-one-pod-hook",
                  after=REDIS + ROLES % "")

    def test_at_least_semaphore(self):
        run_pages(self, "cluster/applications/at-least-semaphore-pod-hook/README.md", START + ETCD + """
hook=at-least-semaphore-pod-hook
hook $hook 8082 --port 9444
kubectl apply -k cluster/manifests/exactly-one-pod-hook/overlays/dev
etcdctl role add team-a
sidecar 7003 renderer-6d5c9c7b8f-k2x9p demo/licence --length 2
sidecar 7004 renderer-6d5c9c7b8f-zq4wd demo/licence --length 2
await holds 7003
await holds 7004
""", after=REDIS + ROLES % "--queue-mode etcd --key-prefix _semaphore/",
               # The sidecar whose permit was released acquires another with its next heartbeat.
               placeholders={r"\d in use, \d free": "SOME in use, OTHERS free"})


class Operations(unittest.TestCase):
    def test_install_and_operate(self):
        run_pages(self, {
            "docs/how-to/install.md": "",
            "docs/how-to/upgrade.md": INSTALLED,
            "docs/how-to/monitoring.md": "",
        }, OPERATIONS, substitutions={
            # Tests/Install runs these without a dry run.
            "--wait": "--dry-run=server",
            "-f .build/install.yaml": "-f .build/install.yaml --dry-run=client",
            "NAMESPACE patch deployment NAME": "default patch deployment blue"})

    def test_manifests(self):
        run_pages(self, "cluster/manifests/README.md", OPERATIONS + """
export OPENAI_API_KEY=sk-ours
kubectl create namespace shop
""", after="""
for name in cortex-api/overlays/dev http-kvs/overlays/dev-plain; do kubectl apply -k cluster/manifests/$name; done
""")
