#!/bin/sh
# kube-controller-manager 1.34.3 does not retry when admission refuses to scale down an old ReplicaSet whose
# Pods are unavailable, and the Deployment gets no warning. The rollout stands still after the refusal has ended,
# until the Deployment or one of its ReplicaSets changes.
#
# Output seen:
#   30 s after the policy was removed: 1 1 0, warnings: 0
#   after a change of an annotation: 0 1 1
set -eu
folder=$(mktemp -d)
servers=
trap 'kill -KILL $servers 2>/dev/null; rm -rf "$folder"' EXIT
cd "$folder"

micromamba create --quiet --yes -p "$folder/env" -c conda-forge \
  kubernetes-server=1.34.3 kubernetes-client=1.34.3 etcd=3.4.16 >/dev/null
PATH=$folder/env/bin:$PATH
openssl genrsa -out accounts.key 2048 2>/dev/null
echo token,admin,admin,system:masters >tokens
etcd --listen-client-urls http://127.0.0.1:33379 --advertise-client-urls http://127.0.0.1:33379 \
  --listen-peer-urls http://127.0.0.1:33380 >etcd.log 2>&1 &
servers=$!
kube-apiserver --etcd-servers http://127.0.0.1:33379 --bind-address 127.0.0.1 --secure-port 33443 \
  --advertise-address 192.0.2.1 --cert-dir certs --token-auth-file tokens \
  --service-cluster-ip-range 10.0.0.0/24 --disable-admission-plugins ServiceAccount \
  --service-account-issuer https://example.test --service-account-key-file accounts.key \
  --service-account-signing-key-file accounts.key >apiserver.log 2>&1 &
servers="$servers $!"

cat >kubeconfig <<YAML
{apiVersion: v1, kind: Config, current-context: test, users: [{name: admin, user: {token: token}}],
 contexts: [{name: test, context: {cluster: test, user: admin}}],
 clusters: [{name: test, cluster: {server: "https://127.0.0.1:33443", certificate-authority: certs/apiserver.crt}}]}
YAML
k() { kubectl --kubeconfig kubeconfig --cache-dir cache "$@"; }
for _ in $(seq 120); do k get namespace default >/dev/null 2>&1 && break; sleep 0.5; done

kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 \
  --controllers deployment,replicaset >controllers.log 2>&1 &
servers="$servers $!"

k create -f - >/dev/null <<'YAML'
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: keep}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [replicasets]}]
  validations: [{expression: object.spec.replicas >= oldObject.spec.replicas}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: keep}
spec: {policyName: keep, validationActions: [Deny]}
YAML
# The replicas of each revision. Without nodes, no Pod becomes available.
sizes() {
  k get replicasets --sort-by '{.spec.template.spec.containers[0].image}' -o 'jsonpath={.items[*].spec.replicas}' 2>/dev/null
}
await() {
  for _ in $(seq 120); do [ "$(sizes)" = "$1" ] && return; sleep 0.5; done
  echo "expected $1, found $(sizes)" && exit 1
}
k create deployment web --image app:1 >/dev/null
await 1
sleep 3
k set image deployment/web app=app:2 >/dev/null
await "1 1"
k set image deployment/web app=app:3 >/dev/null
await "1 1 0"
sleep 3

k delete validatingadmissionpolicybinding keep >/dev/null
sleep 30
stalled="$(sizes), warnings: $(k get events --field-selector type=Warning -o name | wc -l)"
echo "30 s after the policy was removed: $stalled"
[ "$stalled" = "1 1 0, warnings: 0" ]
k annotate replicasets --all example.test/changed=1 >/dev/null
await "0 1 1"
echo "after a change of an annotation: $(sizes)"
