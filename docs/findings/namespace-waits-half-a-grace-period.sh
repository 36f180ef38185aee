#!/bin/sh
# If kube-controller-manager 1.34.3 finds a Pod in a namespace that it deletes, it looks again only after half of
# the Pod's terminationGracePeriodSeconds. The namespace stays Terminating until then, even if the Pod has ended.
# Its conditions do not show the reason: they report no remaining content, even while the Pod exists.
#
# Output seen:
#   while pod/app exists: All content successfully removed
#   45 s after the Pods were gone: namespace/grace-900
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
  --controllers namespace >controllers.log 2>&1 &
servers="$servers $!"

# Without a kubelet, a Pod on a node stays Terminating until it is force-deleted.
for seconds in 30 900; do
  k create namespace "grace-$seconds" >/dev/null
  k run app --namespace "grace-$seconds" --image app:1 \
    --overrides "{\"spec\": {\"nodeName\": \"node\", \"terminationGracePeriodSeconds\": $seconds}}" >/dev/null
done
k delete namespaces grace-30 grace-900 --wait=false >/dev/null
k wait namespaces grace-30 grace-900 --for condition=NamespaceContentRemaining=False --timeout 120s >/dev/null
# The controller's own update of that condition causes one more pass.
sleep 20
pods=$(k get pods --namespace grace-900 -o name)
message=$(k get namespace grace-900 -o 'jsonpath={.status.conditions[?(@.type=="NamespaceContentRemaining")].message}')
echo "while $pods exists: $message"
[ "$pods: $message" = "pod/app: All content successfully removed" ]
k delete pods --all --all-namespaces --force --grace-period 0 >/dev/null 2>&1
sleep 45
left=$(k get namespaces -o name | grep grace-)
echo "45 s after the Pods were gone: $left"
[ "$left" = namespace/grace-900 ]
