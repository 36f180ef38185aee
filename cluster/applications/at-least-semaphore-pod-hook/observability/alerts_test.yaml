# promtool test rules alerts_test.yaml
rule_files:
  - alerts.yaml
evaluation_interval: 1m
tests:
  - name: an ordinary day, with all permits taken, a dead node, and a short overlap
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x60
      - series: process_ready{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080"}
        values: 1x60
      - series: admissions_total{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",outcome="granted",allowed="true"}
        values: 0+1x60
      - series: admissions_total{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",outcome="exhausted",allowed="false"}
        values: 0+9x60
      - series: lock_store_errors_total{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",node="redis-0:6379"}
        values: 0x10 2x50
      - series: lock_store_duration_seconds_count{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",node="redis-0:6379"}
        values: 0+12x60
      - series: certificate_expiry_timestamp_seconds{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080"}
        values: 7776000x60
      - series: at_least_semaphore_queue{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",exported_namespace="shop",key="licence"}
        values: "0x60"
      - series: at_least_semaphore_inflight{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",exported_namespace="shop",key="licence"}
        values: 2x60
      - series: at_least_semaphore_reclaimed_total{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",exported_namespace="shop",key="licence"}
        values: 0x20 1x40
      - series: at_least_semaphore_over_length_seconds_total{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",exported_namespace="shop",key="licence"}
        values: 0x20 3.5x40
      - series: permit_held{namespace="shop",pod="renderer-1",instance="10.0.0.1:65530"}
        values: 1x60
      - series: lock_store_errors_total{namespace="shop",pod="renderer-1",instance="10.0.0.1:65530",node="redis-0:6379"}
        values: 0x10 3x50
      - series: lock_store_duration_seconds_count{namespace="shop",pod="renderer-1",instance="10.0.0.1:65530",node="redis-0:6379"}
        values: 0+2x60
    promql_expr_test:
      - expr: count_over_time(ALERTS[1h])
        eval_time: 1h

  - name: the only webhook ends
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x20 stale
      - series: process_ready{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080"}
        values: 1x20 stale
      - series: hippocampus_build_info{namespace="at-least-semaphore-pod-hook",pod="other-1",instance="10.1.0.9:8080",component="exactly-one-pod-hook",version="v1"}
        values: 1x60
    promql_expr_test:
      - expr: ALERTS{alertname="AtLeastSemaphoreWebhookGone"}
        eval_time: 25m
        exp_samples:
          - labels: ALERTS{alertname="AtLeastSemaphoreWebhookGone",alertstate="firing",namespace="at-least-semaphore-pod-hook",severity="critical"}
            value: 1

  - name: the Redis of the permits is away, that of the locks is not
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x60
      - series: process_ready{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080"}
        values: 1x60
      - series: lock_store_errors_total{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",node="permits:6379"}
        values: 0x10 0+12x20
      - series: lock_store_errors_total{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",node="locks:6379"}
        values: "0x30"
      - series: lock_store_duration_seconds_count{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",node="permits:6379"}
        values: 0+12x10 120x20
      - series: lock_store_duration_seconds_count{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",node="locks:6379"}
        values: 0+12x30
    promql_expr_test:
      - expr: ALERTS
        eval_time: 10m
      - expr: ALERTS{alertname="AtLeastSemaphoreStoreAway"}
        eval_time: 17m
        exp_samples:
          - labels: ALERTS{alertname="AtLeastSemaphoreStoreAway",alertstate="firing",namespace="at-least-semaphore-pod-hook",node="permits:6379",severity="critical"}
            value: 1

  - name: Pods of one namespace are cut off
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x30
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x30
      - series: controller_leader{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x30
      - series: permit_held{namespace="shop",pod="renderer-1",instance="10.0.0.1:65530"}
        values: 1x30
      - series: permit_held{namespace="bank",pod="importer-1",instance="10.0.0.2:65530"}
        values: 1x30
      - series: lock_store_errors_total{namespace="shop",pod="renderer-1",instance="10.0.0.1:65530",node="permits:6379"}
        values: 0x10 0+15x20
      - series: lock_store_errors_total{namespace="bank",pod="importer-1",instance="10.0.0.2:65530",node="permits:6379"}
        values: "0x30"
      - series: lock_store_duration_seconds_count{namespace="shop",pod="renderer-1",instance="10.0.0.1:65530",node="permits:6379"}
        values: 0+2x10 20x20
      - series: lock_store_duration_seconds_count{namespace="bank",pod="importer-1",instance="10.0.0.2:65530",node="permits:6379"}
        values: 0+2x30
    promql_expr_test:
      - expr: ALERTS{alertname="AtLeastSemaphorePodsCutOff"}
        eval_time: 20m
        exp_samples:
          - labels: ALERTS{alertname="AtLeastSemaphorePodsCutOff",alertstate="firing",namespace="shop",severity="warning"}
            value: 1

  - name: a frozen node comes back after ten minutes, as both webhooks tell
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x60
      - series: process_ready{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080"}
        values: 1x60
      - series: hippocampus_build_info{namespace="at-least-semaphore-pod-hook",pod="webhook-2",instance="10.1.0.2:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x60
      - series: process_ready{namespace="at-least-semaphore-pod-hook",pod="webhook-2",instance="10.1.0.2:8080"}
        values: 1x60
      - series: at_least_semaphore_over_length_seconds_total{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",exported_namespace="shop",key="licence"}
        values: 0x20 480x40
      - series: at_least_semaphore_over_length_seconds_total{namespace="at-least-semaphore-pod-hook",pod="webhook-2",instance="10.1.0.2:8080",exported_namespace="shop",key="licence"}
        values: 0x20 480x40
    promql_expr_test:
      - expr: ALERTS
        eval_time: 23m
        exp_samples:
          - labels: ALERTS{alertname="AtLeastSemaphoreOverLength",alertstate="firing",namespace="shop",key="licence",severity="warning"}
            value: 1
      - expr: ALERTS
        eval_time: 1h

  - name: all etcd members fail for a moment, and only one is used afterwards
    interval: 30s
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x40
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x40
      - series: lock_store_errors_total{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",node="etcd-0:2379"}
        values: 0x10 5 9x29
      - series: lock_store_errors_total{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",node="etcd-1:2379"}
        values: 0x10 5 9x29
      - series: lock_store_errors_total{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",node="etcd-2:2379"}
        values: 0x10 5 9x29
      - series: lock_store_duration_seconds_count{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",node="etcd-0:2379"}
        values: 0+10x40
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[20m])
        eval_time: 20m

  - name: a certificate that was not renewed
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x60
      - series: process_ready{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080"}
        values: 1x60
      - series: certificate_expiry_timestamp_seconds{namespace="at-least-semaphore-pod-hook",pod="webhook-1",instance="10.1.0.1:8080"}
        values: 172800x30
    promql_expr_test:
      - expr: ALERTS{alertname="AtLeastSemaphoreCertificateExpires"}
        eval_time: 15m
        exp_samples:
          - labels: ALERTS{alertname="AtLeastSemaphoreCertificateExpires",alertstate="firing",namespace="at-least-semaphore-pod-hook",severity="warning"}
            value: 1

  - name: the webhook is unready for a moment, and later for good
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x40
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x5 0x1 1x12 0x20
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[20m])
        eval_time: 20m
      - expr: ALERTS
        eval_time: 30m
        exp_samples:
          - labels: ALERTS{alertname="AtLeastSemaphoreWebhookGone",alertstate="firing",namespace="hippocampus",severity="critical"}
            value: 1

  - name: an outage of the webhook pages only the platform team, although sidecars cannot reach it
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x10 stale
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x10 stale
      - series: controller_leader{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x10 stale
      - series: permit_held{namespace="shop",pod="writer-1",instance="10.0.0.1:65530"}
        values: 1x40
      - series: lock_store_errors_total{namespace="shop",pod="writer-1",instance="10.0.0.1:65530",node="webhook"}
        values: 0x10 0+60x30
      - series: lock_store_duration_seconds_count{namespace="shop",pod="writer-1",instance="10.0.0.1:65530",node="webhook"}
        values: 0+20x10 200x30
    promql_expr_test:
      - expr: ALERTS
        eval_time: 35m
        exp_samples:
          - labels: ALERTS{alertname="AtLeastSemaphoreWebhookGone",alertstate="firing",namespace="hippocampus",severity="critical"}
            value: 1

  - name: an outage of the store pages only the platform team, although Pods are refused
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x40
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x10 0x30
      - series: controller_leader{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x40
      - series: lock_store_errors_total{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",node="store"}
        values: 0x10 0+12x30
      - series: key_workloads_missing_pods{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",exported_namespace="shop",key="ledger",outcome="other"}
        values: _x10 1x30
      - series: permit_held{namespace="shop",pod="writer-1",instance="10.0.0.1:65530"}
        values: 1x40
      - series: lock_store_errors_total{namespace="shop",pod="writer-1",instance="10.0.0.1:65530",node="webhook"}
        values: 0x10 0+60x30
      - series: lock_store_duration_seconds_count{namespace="shop",pod="writer-1",instance="10.0.0.1:65530",node="webhook"}
        values: 0+20x10 200x30
    promql_expr_test:
      - expr: ALERTS
        eval_time: 35m
        exp_samples:
          - labels: ALERTS{alertname="AtLeastSemaphoreStoreAway",alertstate="firing",namespace="hippocampus",node="store",severity="critical"}
            value: 1

  - name: a call fails now and then, and later a firewall blocks all, which pages only the platform team
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x40
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x40
      - series: controller_leader{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x40
      - series: admissions_total{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",outcome="granted",allowed="true"}
        values: 0+1x20 20x20
      - series: key_workloads_missing_pods{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",exported_namespace="shop",key="ledger",outcome="other"}
        values: _x21 1x19
      - series: apiserver_admission_webhook_rejection_count{name="fail-closed.at-least-semaphore-pod-hook.kaidotio.github.io"}
        values: 0+1x40
    promql_expr_test:
      - expr: count_over_time(ALERTS[20m])
        eval_time: 20m
      - expr: max_over_time(ALERTS{alertstate="firing"}[40m])
        eval_time: 40m
        exp_samples:
          - labels: '{alertname="AtLeastSemaphoreWebhookUnreachable",alertstate="firing",namespace="hippocampus",severity="critical"}'
            value: 1

  - name: a controller has backed off, so that minutes pass between its refused Pods
    interval: 30s
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x40
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x40
      - series: apiserver_admission_webhook_rejection_count{name="fail-closed.at-least-semaphore-pod-hook.kaidotio.github.io"}
        values: 16x9 17x10 18x19
    promql_expr_test:
      - expr: max_over_time(ALERTS{alertstate="firing",alertname="AtLeastSemaphoreWebhookUnreachable"}[20m])
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="AtLeastSemaphoreWebhookUnreachable",alertstate="firing",namespace="hippocampus",severity="critical"}'
            value: 1

  - name: one update of a workload misses the webhooks, and later all do
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x20
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x20
      - series: apiserver_admission_webhook_fail_open_count{name="workloads.at-least-semaphore-pod-hook.kaidotio.github.io"}
        values: 0x4 1x5 7+6x9
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertname="AtLeastSemaphoreWebhookUnreachable"}[10m])
        eval_time: 10m
      - expr: ALERTS{alertname="AtLeastSemaphoreWebhookUnreachable"}
        eval_time: 14m
        exp_samples:
          - labels: 'ALERTS{alertname="AtLeastSemaphoreWebhookUnreachable",alertstate="firing",namespace="hippocampus",severity="critical"}'
            value: 1

  - name: Pods are refused while no webhook runs, and none is created after its return
    interval: 15s
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: _x8 1x40
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: _x8 1x40
      - series: apiserver_admission_webhook_rejection_count{name="fail-closed.at-least-semaphore-pod-hook.kaidotio.github.io"}
        values: 0+1x8 8x40
    promql_expr_test:
      - expr: max_over_time(ALERTS{alertname="AtLeastSemaphoreWebhookUnreachable",alertstate="firing"}[12m])
        eval_time: 12m

  - name: keys with a failover, a refused second replica, a refused only Pod, a refused update, a crash and no sidecar
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x20
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x20
      - series: controller_leader{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x20
      - series: key_running_pods{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",exported_namespace="shop",key="failover"}
        values: 1x10 0x2 1x7
      - series: key_running_pods{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",exported_namespace="shop",key="replicas"}
        values: 1x20
      - series: key_workloads_missing_pods{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",exported_namespace="shop",key="replicas",outcome="exhausted"}
        values: 1x20
      - series: key_workloads_missing_pods{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",exported_namespace="shop",key="refused",outcome="other"}
        values: 1x20
      - series: key_running_pods{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",exported_namespace="shop",key="update"}
        values: 1x20
      - series: key_workloads_missing_pods{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",exported_namespace="shop",key="update",outcome="other"}
        values: 1x20
      - series: key_running_pods{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",exported_namespace="shop",key="crash"}
        values: 0x20
      - series: key_guard_off{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",exported_namespace="shop",key="off"}
        values: 1x20
      - series: key_unguarded_pods{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",exported_namespace="shop",key="restored"}
        values: 2x20
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 13m
        exp_samples:
          - labels: ALERTS{alertname="AtLeastSemaphoreNothingRuns",alertstate="firing",namespace="shop",key="refused",severity="critical"}
            value: 1
          - labels: ALERTS{alertname="AtLeastSemaphoreNothingRuns",alertstate="firing",namespace="shop",key="crash",severity="critical"}
            value: 1
          - labels: ALERTS{alertname="AtLeastSemaphorePodsRefused",alertstate="firing",namespace="shop",key="update",severity="warning"}
            value: 1
          - labels: ALERTS{alertname="AtLeastSemaphoreGuardOff",alertstate="firing",namespace="shop",key="off",severity="warning"}
            value: 1
          - labels: ALERTS{alertname="AtLeastSemaphorePodsUnguarded",alertstate="firing",namespace="shop",key="restored",severity="warning"}
            value: 1

  - name: the webhook that looks after Pods changes, then none does any more; the other hook's is none of ours
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x60
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x60
      - series: controller_leader{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x10 0x50
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-2",instance="10.2.0.2:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x60
      - series: process_ready{namespace="hippocampus",pod="ours-2",instance="10.2.0.2:8080"}
        values: 1x60
      - series: controller_leader{namespace="hippocampus",pod="ours-2",instance="10.2.0.2:8080"}
        values: 0x12 1x17 0x30
      - series: hippocampus_build_info{namespace="hippocampus",pod="other-1",instance="10.2.0.3:8080",component="another",version="v1"}
        values: 1x60
      - series: controller_leader{namespace="hippocampus",pod="other-1",instance="10.2.0.3:8080"}
        values: 1x60
    promql_expr_test:
      - expr: ALERTS{alertname="AtLeastSemaphoreControllerDown",alertstate="firing"}
        eval_time: 38m
      - expr: ALERTS{alertname="AtLeastSemaphoreControllerDown"}
        eval_time: 45m
        exp_samples:
          - labels: ALERTS{alertname="AtLeastSemaphoreControllerDown",alertstate="firing",namespace="hippocampus",severity="warning"}
            value: 1

  - name: the API server does not answer the one that looks after Pods
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x60
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x60
      - series: controller_leader{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x60
      - series: controller_watch_failures_total{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 0x10 2x20 2+1x30
    promql_expr_test:
      - expr: ALERTS{alertname="AtLeastSemaphoreControllerDown"}
        eval_time: 30m
      - expr: ALERTS{alertname="AtLeastSemaphoreControllerDown"}
        eval_time: 55m
        exp_samples:
          - labels: ALERTS{alertname="AtLeastSemaphoreControllerDown",alertstate="firing",namespace="hippocampus",severity="warning"}
            value: 1

  - name: one label update fails, and later all do
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x40
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x40
      - series: controller_label_failures_total{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 0x5 1x15 1+60x20
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[20m])
        eval_time: 20m
      - expr: ALERTS{alertname="AtLeastSemaphoreHolderLabelFailing"}
        eval_time: 30m
        exp_samples:
          - labels: ALERTS{alertname="AtLeastSemaphoreHolderLabelFailing",alertstate="firing",namespace="hippocampus",severity="critical"}
            value: 1

  - name: the replicas share a node during a short drain, and later for good
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x50
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x50
      - series: webhook_replicas_share_node{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x10 0x10 1x30
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[30m])
        eval_time: 30m
      - expr: ALERTS{alertname="AtLeastSemaphoreReplicasShareNode"}
        eval_time: 45m
        exp_samples:
          - labels: ALERTS{alertname="AtLeastSemaphoreReplicasShareNode",alertstate="firing",namespace="hippocampus",severity="warning"}
            value: 1

  - name: a queue that moves, one that does not, and one of the other hook
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x80
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x80
      - series: controller_leader{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x80
      - series: key_oldest_waiting_seconds{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",exported_namespace="shop",key="moving"}
        values: 0+60x40 600+60x39
      - series: key_oldest_waiting_seconds{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",exported_namespace="shop",key="stuck"}
        values: 0+60x80
      - series: key_oldest_waiting_seconds{namespace="hippocampus",pod="other-1",instance="10.2.0.3:8080",exported_namespace="shop",key="other"}
        values: 0+60x80
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[64m])
        eval_time: 64m
      - expr: ALERTS{alertstate="firing"}
        eval_time: 70m
        exp_samples:
          - labels: ALERTS{alertname="AtLeastSemaphoreQueueWaitTooLong",alertstate="firing",namespace="shop",key="stuck",severity="warning"}
            value: 1
