#!/bin/sh
# KubernetesJobOperator of apache-airflow-providers-cncf-kubernetes 12.1.0 looks for a Job's Pod for
# only six seconds, even with `wait_until_job_complete=True` and although it has created that Job
# suspended. The task then fails and leaves the Job behind. Each retry adds another Job, and all of
# them run once a queue resumes them. See https://github.com/apache/airflow/issues/70585.
#
# Output seen for two tries of one task, on a busy machine:
#   try 1: failed after 10 s: No pods running with labels
#   try 2: failed after 6 s: No pods running with labels
#   Jobs left behind: 2
set -eu
folder=$(mktemp -d)
servers=
trap 'kill -KILL $servers 2>/dev/null; rm -rf "$folder"' EXIT
cd "$folder"

python3 -m venv venv
venv/bin/pip install --quiet --no-compile apache-airflow==3.4.1 apache-airflow-providers-cncf-kubernetes==12.1.0
micromamba create --quiet --yes -p "$folder/env" -c conda-forge \
  kubernetes-server=1.34.3 kubernetes-client=1.34.3 etcd=3.4.16 >/dev/null
PATH=$folder/env/bin:$PATH
openssl genrsa -out accounts.key 2048 2>/dev/null
echo token,admin,admin,system:masters >tokens
etcd --listen-client-urls http://127.0.0.1:32379 --advertise-client-urls http://127.0.0.1:32379 \
  --listen-peer-urls http://127.0.0.1:32380 >etcd.log 2>&1 &
servers=$!
# A suspended Job has no Pod, so the Job controller would make no difference.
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

AIRFLOW_HOME=$folder/airflow AIRFLOW__LOGGING__LOGGING_LEVEL=ERROR no_proxy=127.0.0.1 venv/bin/python - <<'PYTHON'
import time
import types

from airflow.providers.cncf.kubernetes.operators.job import KubernetesJobOperator

for number in (1, 2):
    task = KubernetesJobOperator(
        task_id="work", name="work", namespace="default", image="app", suspend=True, wait_until_job_complete=True,
        kubernetes_conn_id=None, in_cluster=False, config_file="kubeconfig")
    instance = types.SimpleNamespace(dag_id="dag", task_id="work", map_index=-1, try_number=number, xcom_push=lambda **_: None)
    started = time.monotonic()
    try:
        task.execute({"ti": instance, "run_id": "run", "dag": None})
    except Exception as error:
        message = str(error).partition(" dag_id=")[0]
        print(f"try {number}: failed after {time.monotonic() - started:.0f} s: {message}")
        assert message == "No pods running with labels"
    else:
        raise AssertionError("the task has succeeded")
PYTHON
count=$(k get jobs -o name | wc -l)
echo "Jobs left behind: $count"
[ "$count" = 2 ]
