# promtool test rules alerts_test.yaml
rule_files:
  - alerts.yaml
evaluation_interval: 1m
tests:
  - name: an ordinary day, with a webhook of the other hook in trouble beside, a Pod that waits, and one that started anew
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",component="exactly-one-pod-hook",version="v1"}
        values: 1x60
      - series: process_ready{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080"}
        values: 1x60
      - series: admissions_total{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",outcome="granted",allowed="true"}
        values: 0+1x60
      - series: admissions_total{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",outcome="taken",allowed="false"}
        values: 0+9x60
      - series: hippocampus_build_info{namespace="exactly-one-pod-hook",pod="other-1",instance="10.1.0.9:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x20 stale
      - series: lock_store_errors_total{namespace="exactly-one-pod-hook",pod="other-1",instance="10.1.0.9:8080",node="permits:6379"}
        values: 0+12x60
      - series: certificate_expiry_timestamp_seconds{namespace="exactly-one-pod-hook",pod="other-1",instance="10.1.0.9:8080"}
        values: 3600x60
      - series: lock_store_errors_total{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",node="redis-0:6379"}
        values: 0x10 2x50
      - series: lock_store_errors_total{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",node="redis-1:6379"}
        values: "0x60"
      - series: lock_store_errors_total{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",node="redis-2:6379"}
        values: "0x60"
      - series: lock_store_duration_seconds_count{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",node="redis-0:6379"}
        values: 0+12x60
      - series: lock_store_duration_seconds_count{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",node="redis-1:6379"}
        values: 0+12x60
      - series: lock_store_duration_seconds_count{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",node="redis-2:6379"}
        values: 0+12x60
      - series: certificate_expiry_timestamp_seconds{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080"}
        values: 7776000x60
      - series: lock_held{namespace="shop",pod="writer-1",instance="10.0.0.1:65531"}
        values: "0x60"
      - series: process_start_time_seconds{namespace="shop",pod="writer-1",instance="10.0.0.1:65531"}
        values: 5x20 1200x40
      - series: lock_store_duration_seconds_count{namespace="shop",pod="writer-1",instance="10.0.0.1:65531",node="redis-0:6379"}
        values: 0+100x60
      - series: lock_store_errors_total{namespace="shop",pod="writer-1",instance="10.0.0.1:65531",node="redis-0:6379"}
        values: 0+1x60
    promql_expr_test:
      - expr: count_over_time(ALERTS[1h])
        eval_time: 1h

  - name: both webhooks end
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",component="exactly-one-pod-hook",version="v1"}
        values: 1x10 stale
      - series: process_ready{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080"}
        values: 1x10 stale
      - series: hippocampus_build_info{namespace="exactly-one-pod-hook",pod="webhook-2",instance="10.1.0.2:8080",component="exactly-one-pod-hook",version="v1"}
        values: 1x20 stale
      - series: process_ready{namespace="exactly-one-pod-hook",pod="webhook-2",instance="10.1.0.2:8080"}
        values: 1x20 stale
      - series: hippocampus_build_info{namespace="exactly-one-pod-hook",pod="other-1",instance="10.1.0.9:8080",component="at-least-semaphore-pod-hook",version="v1"}
        values: 1x60
      - series: hippocampus_build_info{namespace="shop",pod="writer-1",instance="10.0.0.1:8080",component="exactly-one-pod-sidecar",version="v1"}
        values: 1x60
    promql_expr_test:
      - expr: ALERTS
        eval_time: 20m
      - expr: ALERTS{alertname="ExactlyOneWebhookGone"}
        eval_time: 25m
        exp_samples:
          - labels: ALERTS{alertname="ExactlyOneWebhookGone",alertstate="firing",namespace="exactly-one-pod-hook",severity="critical"}
            value: 1

  - name: one of three servers is away, after 30 minutes a second one
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",component="exactly-one-pod-hook",version="v1"}
        values: 1x60
      - series: process_ready{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080"}
        values: 1x60
      - series: lock_store_errors_total{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",node="redis-0:6379"}
        values: 0+12x60
      - series: lock_store_errors_total{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",node="redis-1:6379"}
        values: 0x30 0+12x30
      - series: lock_store_errors_total{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",node="redis-2:6379"}
        values: "0x60"
      - series: lock_store_duration_seconds_count{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",node="redis-0:6379"}
        values: "0x60"
      - series: lock_store_duration_seconds_count{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",node="redis-1:6379"}
        values: 0+12x30 360x30
      - series: lock_store_duration_seconds_count{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",node="redis-2:6379"}
        values: 0+12x60
    promql_expr_test:
      - expr: ALERTS
        eval_time: 30m
        exp_samples:
          - labels: ALERTS{alertname="ExactlyOneStoreMemberAway",alertstate="firing",namespace="exactly-one-pod-hook",node="redis-0:6379",severity="warning"}
            value: 1
      - expr: ALERTS{alertname="ExactlyOneStoreAway"}
        eval_time: 36m
        exp_samples:
          - labels: ALERTS{alertname="ExactlyOneStoreAway",alertstate="firing",namespace="exactly-one-pod-hook",severity="critical"}
            value: 1

  - name: a network policy cuts two Pods off, and a third goes on
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="exactly-one-pod-hook",version="v1"}
        values: 1x30
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x30
      - series: controller_leader{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x30
      - series: lock_held{namespace="shop",pod="writer-1",instance="10.0.0.1:65531"}
        values: 1x10 0x20
      - series: lock_held{namespace="shop",pod="writer-2",instance="10.0.0.2:65531"}
        values: "0x30"
      - series: lock_held{namespace="bank",pod="ledger-1",instance="10.0.0.3:65531"}
        values: 1x30
      - series: lock_store_errors_total{namespace="shop",pod="writer-1",instance="10.0.0.1:65531",node="redis-0:6379"}
        values: 0x10 0+60x20
      - series: lock_store_errors_total{namespace="shop",pod="writer-2",instance="10.0.0.2:65531",node="redis-0:6379"}
        values: 0x10 0+60x20
      - series: lock_store_errors_total{namespace="bank",pod="ledger-1",instance="10.0.0.3:65531",node="redis-0:6379"}
        values: "0x30"
      - series: lock_store_duration_seconds_count{namespace="shop",pod="writer-1",instance="10.0.0.1:65531",node="redis-0:6379"}
        values: 0+20x10 200x20
      - series: lock_store_duration_seconds_count{namespace="shop",pod="writer-2",instance="10.0.0.2:65531",node="redis-0:6379"}
        values: 0+120x10 1200x20
      - series: lock_store_duration_seconds_count{namespace="bank",pod="ledger-1",instance="10.0.0.3:65531",node="redis-0:6379"}
        values: 0+20x30
    promql_expr_test:
      - expr: ALERTS
        eval_time: 10m
      - expr: ALERTS{alertname="ExactlyOnePodsCutOff"}
        eval_time: 20m
        exp_samples:
          - labels: ALERTS{alertname="ExactlyOnePodsCutOff",alertstate="firing",namespace="shop",severity="warning"}
            value: 1

  - name: a sidecar that restarts every five minutes, and a Pod whose losses have different reasons
    interval: 1m
    input_series:
      - series: lock_held{namespace="shop",pod="writer-1",instance="10.0.0.1:65531"}
        values: 1x30
      - series: process_start_time_seconds{namespace="shop",pod="writer-1",instance="10.0.0.1:65531"}
        values: 0x4 300x4 600x4 900x4 1200x14
      - series: lock_held{namespace="bank",pod="ledger-1",instance="10.0.0.3:65531"}
        values: 1x30
      - series: lock_lost_total{namespace="bank",pod="ledger-1",instance="10.0.0.3:65531",reason="expiring"}
        values: 0x5 1x5 2x20
      - series: lock_lost_total{namespace="bank",pod="ledger-1",instance="10.0.0.3:65531",reason="taken"}
        values: 0x15 1x15
      - series: process_start_time_seconds{namespace="shop",pod="web-1",instance="10.0.0.4:80"}
        values: 0+60x30
    promql_expr_test:
      - expr: ALERTS{alertname="ExactlyOneLocksLost"}
        eval_time: 25m
        exp_samples:
          - labels: ALERTS{alertname="ExactlyOneLocksLost",alertstate="firing",namespace="shop",pod="writer-1",severity="warning"}
            value: 1
          - labels: ALERTS{alertname="ExactlyOneLocksLost",alertstate="firing",namespace="bank",pod="ledger-1",severity="warning"}
            value: 1

  - name: all etcd members fail for a moment, and only one is used afterwards
    interval: 30s
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="exactly-one-pod-hook",version="v1"}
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

  - name: a holder that renews at the API server is not cut off
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="exactly-one-pod-hook",version="v1"}
        values: 1x20
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x20
      - series: controller_leader{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x20
      - series: lock_held{namespace="shop",pod="writer-1",instance="10.0.0.1:65531"}
        values: 1x20
      - series: lock_store_errors_total{namespace="shop",pod="writer-1",instance="10.0.0.1:65531",node="webhook"}
        values: 0+7x20
      - series: lock_renewed_total{namespace="shop",pod="writer-1",instance="10.0.0.1:65531"}
        values: 0+7x20
    promql_expr_test:
      - expr: count_over_time(ALERTS[20m])
        eval_time: 20m

  - name: a certificate that was not renewed
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080",component="exactly-one-pod-hook",version="v1"}
        values: 1x60
      - series: process_ready{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080"}
        values: 1x60
      - series: certificate_expiry_timestamp_seconds{namespace="exactly-one-pod-hook",pod="webhook-1",instance="10.1.0.1:8080"}
        values: 172800x30
    promql_expr_test:
      - expr: ALERTS{alertname="ExactlyOneCertificateExpires"}
        eval_time: 15m
        exp_samples:
          - labels: ALERTS{alertname="ExactlyOneCertificateExpires",alertstate="firing",namespace="exactly-one-pod-hook",severity="warning"}
            value: 1

  - name: the webhook is unready for a moment, and later for good
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="exactly-one-pod-hook",version="v1"}
        values: 1x40
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x5 0x1 1x12 0x20
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[20m])
        eval_time: 20m
      - expr: ALERTS
        eval_time: 30m
        exp_samples:
          - labels: ALERTS{alertname="ExactlyOneWebhookGone",alertstate="firing",namespace="hippocampus",severity="critical"}
            value: 1

  - name: an outage of the webhook pages only the platform team, although sidecars cannot reach it
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="exactly-one-pod-hook",version="v1"}
        values: 1x10 stale
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x10 stale
      - series: controller_leader{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x10 stale
      - series: lock_held{namespace="shop",pod="writer-1",instance="10.0.0.1:65531"}
        values: 1x40
      - series: lock_store_errors_total{namespace="shop",pod="writer-1",instance="10.0.0.1:65531",node="webhook"}
        values: 0x10 0+60x30
      - series: lock_store_duration_seconds_count{namespace="shop",pod="writer-1",instance="10.0.0.1:65531",node="webhook"}
        values: 0+20x10 200x30
      - series: lock_witnessed{namespace="shop",pod="writer-1",instance="10.0.0.1:65531"}
        values: 1x10 0x30
    promql_expr_test:
      - expr: ALERTS
        eval_time: 35m
        exp_samples:
          - labels: ALERTS{alertname="ExactlyOneWebhookGone",alertstate="firing",namespace="hippocampus",severity="critical"}
            value: 1

  - name: an outage of the store pages only the platform team, although Pods are refused
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="exactly-one-pod-hook",version="v1"}
        values: 1x40
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x10 0x30
      - series: controller_leader{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x40
      - series: lock_store_errors_total{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",node="store"}
        values: 0x10 0+12x30
      # The replica restarts in the outage, and cannot check its policy then.
      - series: sidecar_tokens_available{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x12 0x28
      - series: key_workloads_missing_pods{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",exported_namespace="shop",key="ledger",outcome="other"}
        values: _x10 1x30
      - series: lock_held{namespace="shop",pod="writer-1",instance="10.0.0.1:65531"}
        values: 1x40
      - series: lock_store_errors_total{namespace="shop",pod="writer-1",instance="10.0.0.1:65531",node="webhook"}
        values: 0x10 0+60x30
      - series: lock_store_duration_seconds_count{namespace="shop",pod="writer-1",instance="10.0.0.1:65531",node="webhook"}
        values: 0+20x10 200x30
      - series: lock_witnessed{namespace="shop",pod="writer-1",instance="10.0.0.1:65531"}
        values: 1x10 0x30
    promql_expr_test:
      - expr: ALERTS
        eval_time: 35m
        exp_samples:
          - labels: ALERTS{alertname="ExactlyOneStoreAway",alertstate="firing",namespace="hippocampus",severity="critical"}
            value: 1

  - name: a call fails now and then, and later a firewall blocks all, which pages only the platform team
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="exactly-one-pod-hook",version="v1"}
        values: 1x40
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x40
      - series: controller_leader{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x40
      - series: admissions_total{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",outcome="granted",allowed="true"}
        values: 0+1x20 20x20
      - series: key_workloads_missing_pods{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",exported_namespace="shop",key="ledger",outcome="other"}
        values: _x21 1x19
      - series: apiserver_admission_webhook_rejection_count{name="fail-closed.exactly-one-pod-hook.kaidotio.github.io"}
        values: 0+1x40
    promql_expr_test:
      - expr: count_over_time(ALERTS[20m])
        eval_time: 20m
      - expr: max_over_time(ALERTS{alertstate="firing"}[40m])
        eval_time: 40m
        exp_samples:
          - labels: '{alertname="ExactlyOneWebhookUnreachable",alertstate="firing",namespace="hippocampus",severity="critical"}'
            value: 1

  - name: a controller has backed off, so that minutes pass between its refused Pods
    interval: 30s
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="exactly-one-pod-hook",version="v1"}
        values: 1x40
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x40
      - series: apiserver_admission_webhook_rejection_count{name="fail-closed.exactly-one-pod-hook.kaidotio.github.io"}
        values: 16x9 17x10 18x19
    promql_expr_test:
      - expr: max_over_time(ALERTS{alertstate="firing",alertname="ExactlyOneWebhookUnreachable"}[20m])
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="ExactlyOneWebhookUnreachable",alertstate="firing",namespace="hippocampus",severity="critical"}'
            value: 1

  - name: one update of a workload misses the webhooks, and later all do
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="exactly-one-pod-hook",version="v1"}
        values: 1x20
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x20
      - series: apiserver_admission_webhook_fail_open_count{name="workloads.exactly-one-pod-hook.kaidotio.github.io"}
        values: 0x4 1x5 7+6x9
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertname="ExactlyOneWebhookUnreachable"}[10m])
        eval_time: 10m
      - expr: ALERTS{alertname="ExactlyOneWebhookUnreachable"}
        eval_time: 14m
        exp_samples:
          - labels: 'ALERTS{alertname="ExactlyOneWebhookUnreachable",alertstate="firing",namespace="hippocampus",severity="critical"}'
            value: 1

  - name: Pods are refused while no webhook runs, and none is created after its return
    interval: 15s
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="exactly-one-pod-hook",version="v1"}
        values: _x8 1x40
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: _x8 1x40
      - series: apiserver_admission_webhook_rejection_count{name="fail-closed.exactly-one-pod-hook.kaidotio.github.io"}
        values: 0+1x8 8x40
    promql_expr_test:
      - expr: max_over_time(ALERTS{alertname="ExactlyOneWebhookUnreachable",alertstate="firing"}[12m])
        eval_time: 12m

  - name: keys with a failover, a refused second replica, a refused only Pod, a refused update, a crash and no sidecar
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="exactly-one-pod-hook",version="v1"}
        values: 1x20
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x20
      - series: controller_leader{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x20
      - series: key_running_pods{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",exported_namespace="shop",key="failover"}
        values: 1x10 0x2 1x7
      - series: key_running_pods{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",exported_namespace="shop",key="replicas"}
        values: 1x20
      - series: key_workloads_missing_pods{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",exported_namespace="shop",key="replicas",outcome="taken"}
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
          - labels: ALERTS{alertname="ExactlyOneNothingRuns",alertstate="firing",namespace="shop",key="refused",severity="critical"}
            value: 1
          - labels: ALERTS{alertname="ExactlyOneNothingRuns",alertstate="firing",namespace="shop",key="crash",severity="critical"}
            value: 1
          - labels: ALERTS{alertname="ExactlyOnePodsRefused",alertstate="firing",namespace="shop",key="update",severity="warning"}
            value: 1
          - labels: ALERTS{alertname="ExactlyOneGuardOff",alertstate="firing",namespace="shop",key="off",severity="warning"}
            value: 1
          - labels: ALERTS{alertname="ExactlyOnePodsUnguarded",alertstate="firing",namespace="shop",key="restored",severity="critical"}
            value: 1

  - name: the webhook that looks after Pods changes, then none does any more; the other hook's is none of ours
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="exactly-one-pod-hook",version="v1"}
        values: 1x60
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x60
      - series: controller_leader{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x10 0x50
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-2",instance="10.2.0.2:8080",component="exactly-one-pod-hook",version="v1"}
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
      - expr: ALERTS{alertname="ExactlyOneControllerDown",alertstate="firing"}
        eval_time: 38m
      - expr: ALERTS{alertname="ExactlyOneControllerDown"}
        eval_time: 45m
        exp_samples:
          - labels: ALERTS{alertname="ExactlyOneControllerDown",alertstate="firing",namespace="hippocampus",severity="warning"}
            value: 1

  - name: the API server does not answer the one that looks after Pods
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="exactly-one-pod-hook",version="v1"}
        values: 1x60
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x60
      - series: controller_leader{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x60
      - series: controller_watch_failures_total{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 0x10 2x20 2+1x30
    promql_expr_test:
      - expr: ALERTS{alertname="ExactlyOneControllerDown"}
        eval_time: 30m
      - expr: ALERTS{alertname="ExactlyOneControllerDown"}
        eval_time: 55m
        exp_samples:
          - labels: ALERTS{alertname="ExactlyOneControllerDown",alertstate="firing",namespace="hippocampus",severity="warning"}
            value: 1

  - name: the policy for renewals arrives after the webhook, and is removed later
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="exactly-one-pod-hook",version="v1"}
        values: 1x40
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x40
      - series: sidecar_tokens_available{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 0 1x19 0x20
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[20m])
        eval_time: 20m
      - expr: ALERTS{alertname="ExactlyOneRenewalsNeedWebhook"}
        eval_time: 30m
        exp_samples:
          - labels: ALERTS{alertname="ExactlyOneRenewalsNeedWebhook",alertstate="firing",namespace="hippocampus",severity="warning"}
            value: 1

  - name: one label update fails, and later all do
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="exactly-one-pod-hook",version="v1"}
        values: 1x40
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x40
      - series: controller_label_failures_total{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 0x5 1x15 1+60x20
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[20m])
        eval_time: 20m
      - expr: ALERTS{alertname="ExactlyOneHolderLabelFailing"}
        eval_time: 30m
        exp_samples:
          - labels: ALERTS{alertname="ExactlyOneHolderLabelFailing",alertstate="firing",namespace="hippocampus",severity="critical"}
            value: 1

  - name: the replicas share a node during a short drain, and later for good
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="exactly-one-pod-hook",version="v1"}
        values: 1x50
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x50
      - series: webhook_replicas_share_node{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x10 0x10 1x30
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[30m])
        eval_time: 30m
      - expr: ALERTS{alertname="ExactlyOneReplicasShareNode"}
        eval_time: 45m
        exp_samples:
          - labels: ALERTS{alertname="ExactlyOneReplicasShareNode",alertstate="firing",namespace="hippocampus",severity="warning"}
            value: 1

  - name: a witness seems silent for a moment, and later dies with a holder
    interval: 30s
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="exactly-one-pod-hook",version="v1"}
        values: 1x40
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x40
      - series: locks_with_delayed_failover{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 0x4 3 0x14 1x20
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[10m])
        eval_time: 10m
      - expr: ALERTS{alertname="ExactlyOneFailoverDelayed"}
        eval_time: 13m
        exp_samples:
          - labels: ALERTS{alertname="ExactlyOneFailoverDelayed",alertstate="firing",namespace="hippocampus",severity="critical"}
            value: 1

  - name: a holder has no witness, and a standby needs none
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="exactly-one-pod-hook",version="v1"}
        values: 1x30
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x30
      - series: controller_leader{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x30
      - series: lock_held{namespace="team-a",pod="holder",instance="10.3.0.1:65531"}
        values: 1x30
      - series: lock_witnessed{namespace="team-a",pod="holder",instance="10.3.0.1:65531"}
        values: 1x4 0x25
      - series: lock_held{namespace="team-b",pod="standby",instance="10.3.0.2:65531"}
        values: 0x30
      - series: lock_witnessed{namespace="team-b",pod="standby",instance="10.3.0.2:65531"}
        values: 0x30
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[15m])
        eval_time: 15m
      - expr: ALERTS{alertname="ExactlyOneLocksWithoutWitness"}
        eval_time: 25m
        exp_samples:
          - labels: ALERTS{alertname="ExactlyOneLocksWithoutWitness",alertstate="firing",namespace="team-a",severity="warning"}
            value: 1

  - name: a queue that moves, one that does not, and one of the other hook
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="exactly-one-pod-hook",version="v1"}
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
          - labels: ALERTS{alertname="ExactlyOneQueueWaitTooLong",alertstate="firing",namespace="shop",key="stuck",severity="warning"}
            value: 1
