#!/bin/sh
# kube-apiserver 1.34.3 shows a ValidatingAdmissionPolicy `request.options.gracePeriodSeconds` of 0 when a
# client deletes a Pod that has no node, although the request names no grace period. So a policy against
# forced deletions also refuses the ordinary deletion of a pending Pod.
#
# Output seen:
#   scheduled: pod "scheduled" deleted from default namespace (server dry run)
#   pending: denied request: gracePeriodSeconds is 0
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
etcd --listen-client-urls http://127.0.0.1:32379 --advertise-client-urls http://127.0.0.1:32379 \
  --listen-peer-urls http://127.0.0.1:32380 >etcd.log 2>&1 &
servers=$!
kube-apiserver --etcd-servers http://127.0.0.1:32379 --bind-address 127.0.0.1 --secure-port 32443 \
  --advertise-address 192.0.2.1 --cert-dir certs --token-auth-file tokens \
  --service-cluster-ip-range 10.0.0.0/24 --disable-admission-plugins ServiceAccount \
  --service-account-issuer https://example.test --service-account-key-file accounts.key \
  --service-account-signing-key-file accounts.key >apiserver.log 2>&1 &
servers="$servers $!"

cat >kubeconfig <<YAML
{apiVersion: v1, kind: Config, current-context: test, users: [{name: admin, user: {token: token}}],
 contexts: [{name: test, context: {cluster: test, user: admin}}],
 clusters: [{name: test, cluster: {server: "https://127.0.0.1:32443", certificate-authority: certs/apiserver.crt}}]}
YAML
k() { kubectl --kubeconfig kubeconfig --cache-dir cache "$@"; }
for _ in $(seq 120); do k get namespace default >/dev/null 2>&1 && break; sleep 0.5; done

k create -f - >/dev/null <<'YAML'
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: no-force}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [DELETE], resources: [pods]}]
  validations:
    - expression: "!has(request.options.gracePeriodSeconds) || request.options.gracePeriodSeconds != 0"
      message: gracePeriodSeconds is 0
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: no-force}
spec: {policyName: no-force, validationActions: [Deny]}
---
{apiVersion: v1, kind: Pod, metadata: {name: scheduled}, spec: {nodeName: node, containers: [{name: app, image: app}]}}
---
{apiVersion: v1, kind: Pod, metadata: {name: pending}, spec: {containers: [{name: app, image: app}]}}
YAML
# The policy is in force once it refuses a forced deletion.
for _ in $(seq 60); do k delete pod scheduled --force --dry-run=server >/dev/null 2>&1 || break; sleep 0.5; done

scheduled=$(k delete pod scheduled --dry-run=server)
echo "scheduled: $scheduled"
pending=$(k delete pod pending --dry-run=server 2>&1 | grep -o 'denied request.*')
echo "pending: $pending"
[ "$pending" = "denied request: gracePeriodSeconds is 0" ]
