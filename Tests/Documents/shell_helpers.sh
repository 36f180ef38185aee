# shellcheck shell=bash
# Helpers for the shell that runs a page's commands; see pages.py. $SCRATCH is a temporary
# directory.
PATH=$PROGRAMS:$PWD/.build/venv/bin:$PWD/.build/tools:$PATH
export NO_PROXY='*' no_proxy='*' LAMEDUCK=0s

# Stops the background jobs and waits for them, so that their ports are free for the next page.
finish() {
  local status=$? job
  set +e
  if [ $status != 0 ]; then tail -n 5 "$SCRATCH"/*.log; fi
  for job in $(jobs -p); do
    # These two have child processes to stop.
    case $job in "${cluster_job:-}" | "$(cat "$SCRATCH/served")") kill "$job" ;; *) kill -KILL "$job" ;; esac
  done
  wait
  exit $status
} 2>/dev/null
trap finish EXIT

# Replaces the running instance of one of our programs, given its path or name, and waits until it is ready.
serve() {
  local log=$SCRATCH/${1##*/}.log
  if [ -e "$SCRATCH/served" ]; then
    kill "$(cat "$SCRATCH/served")"
    while kill -0 "$(cat "$SCRATCH/served")" 2>/dev/null; do sleep 0.1; done
  fi
  "$@" >"$log" 2>&1 &
  echo $! >"$SCRATCH/served"
  until curl -fo "$SCRATCH/ready" "$READY" 2>/dev/null; do
    kill -0 $! 2>/dev/null || { cat "$log"; return 1; }
    sleep 0.1
  done
}
READY=http://127.0.0.1:8080/readyz

# Waits for a command to succeed.
await() {
  for _ in {1..1200}; do
    if "$@" >"$SCRATCH/awaited" 2>&1; then return; fi
    sleep 0.1
  done
  echo "timed out: $*: $(cat "$SCRATCH/awaited")"
  return 1
}

# Checks the arguments with a dry run of the real Makefile. Then it really makes the programs among the
# targets and their prerequisites, with toolchain/ instead of the compilers. It runs no other recipe.
make() {
  local plan word program
  plan=$(env -u PROGRAMS LC_ALL=C make --dry-run --debug=basic "$@") || exit
  for word in "$@"; do
    case $word in
      *=*) grep -qw "${word%%=*}" Makefile || { echo "the Makefile has no variable ${word%%=*}"; exit 1; } ;;
      # make itself would also accept the name of any file or folder.
      *) [[ $plan == *"Must remake target '$word'"* ]] || { echo "the Makefile has no target $word"; exit 1; } ;;
    esac
  done
  for program in $(command make products); do
    if [[ $plan == *"Must remake target '$program'"* ]]; then
      env -u PROGRAMS BUILT_PROGRAMS="$PROGRAMS" PATH="$PWD/Tests/Documents/toolchain:$PATH" CC=true make "$program" || exit
    fi
  done
}

# There are no nodes, so `-n NAMESPACE exec deployment/NAME …` runs locally. The Deployment must
# exist.
kubectl() {
  case ${3:-} in exec | logs | port-forward) ;; *) command kubectl "$@"; return ;; esac
  command kubectl -n "$2" get -o name "$4" >"$SCRATCH/found"
  local name=${4#*/}
  case $3 in
    exec) "$PROGRAMS$6" "${@:7}" ;;
    logs) cat "$SCRATCH/$name.log" ;;
    # The hooks are already running.
    port-forward) if [ "$5" = 8081 ]; then curl -f "http://127.0.0.1:$5/readyz"; else serve "$name" && wait; fi ;;
  esac
}

# Starts the test cluster; see cluster_for_pages.py.
cluster() {
  # The stores' timeouts are the longest that the hooks allow.
  export KUBECONFIG=$SCRATCH/kubeconfig REDIS_TIMEOUT=30s ETCD_TIMEOUT=30s
  TMPDIR=$SCRATCH python -B Tests/Documents/cluster_for_pages.py >"$SCRATCH/cluster.log" 2>&1 &
  cluster_job=$!
  await test -e "$KUBECONFIG"
}

# Starts a webhook for its Service, given its probe port and extra options.
hook() {
  "$PROGRAMS/$1" webhook --certDir "$SCRATCH" --probe-address "127.0.0.1:$2" \
    --monitor-address "127.0.0.1:$(($2 + 1000))" "${@:3}" >"$SCRATCH/$1.log" 2>&1 &
  await curl -f "http://127.0.0.1:$2/readyz"
}

redis() {
  redis-server --save '' --dir "$SCRATCH" >"$SCRATCH/redis.log" &
  # Not a ping: a Redis that already ran on this machine would respond to it.
  await grep -q 'Ready to accept' "$SCRATCH/redis.log"
}
