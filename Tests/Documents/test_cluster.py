"""The pages that need a cluster. Each test starts a control plane, so pages share a test where they can."""

import unittest

from pages import run_pages

SIDECARS = """
redis
export REDIS_TIMEOUT=30s ETCD_TIMEOUT=30s
# Starts a sidecar of $hook, given its port, its Pod and its key. /lock reports when it holds its lock or permit.
sidecar() {
  POD_UID=$2 POD_NAME=$2 POD_NAMESPACE=${3%%/*} NODE_NAME=node-1 "$hook" sidecar "$3" "token-of-$2" \\
    --shared-directory "$(mktemp -dp "$SCRATCH")" --probe-address "127.0.0.1:$1" "${@:4}" >"$SCRATCH/$2.log" 2>&1 &
}
holds() { curl -f "http://127.0.0.1:$1/lock" | grep '"held":true'; }
"""
ETCD = """
etcd --data-dir "$SCRATCH/etcd" --log-level error >"$SCRATCH/etcd.log" 2>&1 &
await etcdctl endpoint health
"""
TENANT = """
waits() { grep -i wait "$SCRATCH/second.log"; }
# Two of the tenant's Pods, in sequence.
take_turns() {
  rm -f "$SCRATCH/second.log"
  sidecar 7001 first team-a/shared --log-level debug "$@"; first=$!
  await holds 7001
  sidecar 7002 second team-a/shared --log-level debug "$@"; second=$!
  await waits
  kill $first; wait $first
  await holds 7002
  kill $second; wait $second
  if grep -i 'permission denied' "$SCRATCH"/{first,second}.log; then exit 1; fi
}
export REDIS_USERNAME=team-a REDIS_PASSWORD=PASSWORD
hook=exactly-one-pod-hook take_turns
hook=at-least-semaphore-pod-hook take_turns --key-prefix _semaphore/ --queue-redis-address redis://127.0.0.1:6379/1
# The operations that were denied.
# CONFIG GET would show a tenant the server's passwords, so its sidecars cannot learn that the server is durable.
test "$(redis-cli acl log | sed -n '/^object$/{n;p}' | sort -u)" = 'config|get'
redis-cli --user team-a --pass PASSWORD get team-b/shared | grep NOPERM

etcdctl user add team-a:PASSWORD
etcdctl user grant-role team-a team-a
etcdctl user add root:ROOT
etcdctl auth enable
export ETCD_USERNAME=team-a ETCD_PASSWORD=PASSWORD
hook=exactly-one-pod-hook take_turns --lock-mode etcd
hook=at-least-semaphore-pod-hook take_turns --lock-mode etcd --key-prefix _semaphore/ \\
  --queue-redis-address redis://127.0.0.1:6379/1
# Every granted prefix names the namespace, so that tenants share no keys.
etcdctl --user root:ROOT role get team-a | grep -o '(prefix .*)' >"$SCRATCH/grants"
grep -F '(prefix team-a/)' "$SCRATCH/grants"
if grep -v 'team-a/)$' "$SCRATCH/grants"; then exit 1; fi
"""
EXAMPLES = """
cluster
hook exactly-one-pod-hook 8081
hook at-least-semaphore-pod-hook 8082 --port 9444
for hook in at-least-semaphore-pod-hook exactly-one-pod-hook; do
  kubectl apply -k cluster/manifests/$hook/overlays/dev-plain
  kubectl -n $hook rollout status deployment/$hook
done
for examples in cluster/applications/*-pod-hook/examples; do kubectl apply --dry-run=server -f $examples; done
kubectl create namespace hippocampus-etcd
kubectl label namespace hippocampus-etcd pod-security.kubernetes.io/enforce=restricted
kubectl apply -k cluster/applications/at-least-semaphore-pod-hook/examples/etcd
kubectl -n hippocampus-etcd rollout status statefulset/hippocampus-etcd
sidecar 7001 writer demo/writer
await holds 7001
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
kubectl -n $component set env deployment/$component LOG_LEVEL=debug
kubectl -n $component rollout status deployment/$component
kubectl apply -f cluster/applications/$component/examples/deployment.yaml
"""


class Hooks(unittest.TestCase):
    def test_a_tenants_permissions_are_enough_for_its_sidecars(self):
        run_pages(self, "docs/how-to/stores.md", SIDECARS + ETCD, after=TENANT)

    def test_examples_and_common_tasks(self):
        run_pages(self, "cluster/applications/exactly-one-pod-hook/README.md#Common tasks", SIDECARS + EXAMPLES,
                  substitutions={"NAMESPACE/KEY": "demo/writer"})


class Operations(unittest.TestCase):
    def test_install_and_operate(self):
        run_pages(self, {
            "docs/how-to/install.md": "",
            "docs/how-to/private-images.md": "",
            "docs/how-to/upgrade.md": INSTALLED,
            "docs/concepts/queue.md": "",
            "docs/how-to/monitoring.md": "",
        }, OPERATIONS, substitutions={
            # `make e2e ONLY=recovery` runs this on a release.
            "helm rollback": "helm rollback --help",
            # Tests/Install runs these without a dry run.
            "--wait": "--dry-run=server",
            "-f .build/install.yaml": "-f .build/install.yaml --dry-run=client"})

    def test_manifests(self):
        run_pages(self, "cluster/manifests/README.md", OPERATIONS + """
export OPENAI_API_KEY=sk-ours
kubectl create namespace shop
""", after="""
for name in cortex-api/overlays/dev http-kvs/overlays/dev-plain; do kubectl apply -k cluster/manifests/$name; done
""")
