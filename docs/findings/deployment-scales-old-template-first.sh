#!/bin/sh
# If one update changes a Deployment's Pod template and raises its replicas, kube-controller-manager
# 1.34.3 first scales the old ReplicaSet, even with the strategy Recreate. So the update that gives a
# single writer a lock and a standby starts a second writer without the lock.
#
# Output seen for an update from the image old and 1 replica to the image new and 2 replicas:
#   Pods created with the old image: 2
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

k() {
  kubectl --kubeconfig /dev/null --cache-dir cache --server https://127.0.0.1:32443 --token token \
    --certificate-authority certs/apiserver.crt --tls-server-name kubernetes "$@"
}
for _ in $(seq 120); do k get namespace default >/dev/null 2>&1 && break; sleep 0.5; done
cat >kubeconfig <<YAML
{apiVersion: v1, kind: Config, current-context: test, users: [{name: admin, user: {token: token}}],
 contexts: [{name: test, context: {cluster: test, user: admin}}],
 clusters: [{name: test, cluster: {server: "https://127.0.0.1:32443", tls-server-name: kubernetes,
                                   certificate-authority: certs/apiserver.crt}}]}
YAML
kube-controller-manager --kubeconfig kubeconfig --controllers deployment,replicaset --leader-elect=false \
  --secure-port 0 >controllers.log 2>&1 &
servers="$servers $!"

apply() { # image, replicas
  k apply -f - >/dev/null <<YAML
apiVersion: apps/v1
kind: Deployment
metadata: {name: writer}
spec:
  replicas: $2
  strategy: {type: Recreate}
  selector: {matchLabels: {app: writer}}
  template:
    metadata: {labels: {app: writer}}
    # Without a kubelet, a deleted Pod on a node stays visible.
    spec: {nodeName: node, containers: [{name: app, image: $1}]}
YAML
}

apply old 1
k wait deployment/writer --for 'jsonpath={.status.replicas}=1' --timeout 60s >/dev/null
apply new 2
k wait deployment/writer --for 'jsonpath={.status.observedGeneration}=2' --timeout 60s >/dev/null
sleep 5
count=$(k get pods -o 'jsonpath={.items[*].spec.containers[0].image}' | tr ' ' '\n' | grep -c old)
echo "Pods created with the old image: $count"
[ "$count" = 2 ]
