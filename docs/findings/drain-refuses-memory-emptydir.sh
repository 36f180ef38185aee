#!/bin/sh
# `kubectl drain` 1.34.3 counts an emptyDir with `medium: Memory` as local storage, although its data
# is never on the node's disk. The annotations with which the cluster autoscaler marks a volume as
# safe to evict make no difference. A webhook that injects such a volume therefore makes a plain
# `kubectl drain` fail for every Pod that it touches.
#
# Output seen for two Pods that differ only in that volume:
#   plain: node/plain drained (dry run)
#   memory: cannot delete Pods with local storage (use --delete-emptydir-data to override): default/memory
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

check() { # name of the node and the Pod, the Pod's volumes, expected text
  k create -f - >/dev/null <<YAML
{apiVersion: v1, kind: Node, metadata: {name: $1}}
YAML
  k create -f - >/dev/null <<YAML
apiVersion: v1
kind: Pod
metadata:
  name: $1
  annotations:
    cluster-autoscaler.kubernetes.io/safe-to-evict: "true"
    cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: scratch
spec: {nodeName: $1, containers: [{name: app, image: app}], volumes: [$2]}
YAML
  # --force only permits Pods that have no controller.
  last=$(k drain "$1" --force --dry-run=client 2>&1 | tail -n 1)
  echo "$1: $last"
  case $last in *"$3"*) ;; *) exit 1 ;; esac
}

check plain "" "drained"
check memory "{name: scratch, emptyDir: {medium: Memory}}" "cannot delete Pods with local storage"
