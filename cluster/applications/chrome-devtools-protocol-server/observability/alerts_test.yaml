# promtool test rules alerts_test.yaml
rule_files:
  - alerts.yaml
evaluation_interval: 1m
tests:
  - name: an ordinary day, with a queue now and then, and a browser that crashes
    interval: 1m
    input_series:
      - series: chromium_sessions{namespace="shop",pod="chrome-1"}
        values: 8x60
      - series: chromium_queue_length{namespace="shop",pod="chrome-1"}
        values: 0x10 3x4 0x10 1x4 0x30
      - series: chromium_crashes_total{namespace="shop",pod="chrome-1"}
        values: 0x20 1x40
      - series: chromium_start_seconds_count{namespace="shop",pod="chrome-1"}
        values: 0+3x60
      - series: chromium_sessions_total{namespace="shop",pod="chrome-1",end="left"}
        values: 0+3x60
      - series: chromium_sessions_total{namespace="shop",pod="chrome-1",end="crashed"}
        values: 0x20 1x40
      - series: chromium_leaked_processes{namespace="shop",pod="chrome-1"}
        values: "0x60"
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[1h])
        eval_time: 1h

  - name: all Pods end
    interval: 1m
    input_series:
      - series: chromium_sessions{namespace="shop",pod="chrome-1"}
        values: 8x20 stale
    promql_expr_test:
      - expr: ALERTS{alertname="ChromiumGone"}
        eval_time: 30m
        exp_samples:
          - labels: ALERTS{alertname="ChromiumGone",alertstate="firing",namespace="shop",severity="critical"}
            value: 1

  - name: nodes refuse the sandbox
    interval: 1m
    input_series:
      - series: chromium_crashes_total{namespace="shop",pod="chrome-1"}
        values: 0+2x30
      - series: chromium_start_seconds_count{namespace="shop",pod="chrome-1"}
        values: "0x30"
    promql_expr_test:
      - expr: ALERTS
        eval_time: 10m
        exp_samples:
          - labels: ALERTS{alertname="ChromiumDoesNotStart",alertstate="firing",namespace="shop",severity="critical"}
            value: 1

  - name: beside cortex-api, only a browser that has started before is missed
    interval: 1m
    input_series:
      - series: chromium_crashes_total{namespace="default",pod="cortex-1"}
        values: 0+2x30
      - series: chromium_start_seconds_count{namespace="default",pod="cortex-1"}
        values: "0x30"
      - series: hippocampus_build_info{namespace="default",pod="cortex-1",instance="a",component="cortex-api"}
        values: "1x30"
      - series: process_ready{namespace="default",pod="cortex-1",instance="a"}
        values: "0x30"
      - series: hippocampus_build_info{namespace="default",pod="cortex-1",instance="a",component="chrome-devtools-protocol-server"}
        values: "1x30"
      - series: chromium_crashes_total{namespace="shop",pod="cortex-1"}
        values: 0+2x30
      - series: chromium_start_seconds_count{namespace="shop",pod="cortex-1"}
        values: "7x30"
      - series: hippocampus_build_info{namespace="shop",pod="cortex-1",instance="a",component="cortex-api"}
        values: "1x30"
    promql_expr_test:
      - expr: ALERTS
        eval_time: 10m
        exp_samples:
          - labels: ALERTS{alertname="ChromiumDoesNotStart",alertstate="firing",namespace="shop",severity="critical"}
            value: 1

  - name: more clients than sessions
    interval: 1m
    input_series:
      - series: chromium_queue_length{namespace="shop",pod="chrome-1"}
        values: 0x10 4x20
      - series: chromium_queue_length{namespace="shop",pod="chrome-2"}
        values: "0x30"
    promql_expr_test:
      - expr: ALERTS
        eval_time: 25m
        exp_samples:
          - labels: ALERTS{alertname="ChromiumFull",alertstate="firing",namespace="shop",severity="critical"}
            value: 1

  - name: more clients than sessions, and no queue; elsewhere one is turned away now and then
    interval: 1m
    input_series:
      - series: chromium_queue_length{namespace="shop",pod="chrome-1"}
        values: "0x30"
      - series: chromium_refused_clients_total{namespace="shop",pod="chrome-1",reason="queue_full"}
        values: 0x10 0+5x20
      - series: chromium_sessions_total{namespace="shop",pod="chrome-1",end="left"}
        values: 0+10x30
      - series: chromium_refused_clients_total{namespace="bank",pod="chrome-1",reason="queue_full"}
        values: 0x4 1x4 2x4 3x4 4x4 5x10
      - series: chromium_refused_clients_total{namespace="bank",pod="chrome-1",reason="unauthorized"}
        values: 0+50x30
      - series: chromium_sessions_total{namespace="bank",pod="chrome-1",end="left"}
        values: 0+10x30
    promql_expr_test:
      - expr: ALERTS
        eval_time: 25m
        exp_samples:
          - labels: ALERTS{alertname="ChromiumFull",alertstate="firing",namespace="shop",severity="critical"}
            value: 1

  - name: pages need more memory than there is
    interval: 1m
    input_series:
      - series: chromium_sessions_total{namespace="shop",pod="chrome-1",end="left"}
        values: 0+3x40
      - series: chromium_sessions_total{namespace="shop",pod="chrome-1",end="crashed"}
        values: 0+1x40
      - series: chromium_crashes_total{namespace="shop",pod="chrome-1"}
        values: 0+1x40
      - series: chromium_start_seconds_count{namespace="shop",pod="chrome-1"}
        values: 0+4x40
    promql_expr_test:
      - expr: ALERTS
        eval_time: 30m
        exp_samples:
          - labels: ALERTS{alertname="ChromiumCrashes",alertstate="firing",namespace="shop",severity="warning"}
            value: 1

  - name: a process hangs in the kernel
    interval: 1m
    input_series:
      - series: chromium_leaked_processes{namespace="shop",pod="chrome-1"}
        values: 0x10 1x20
    promql_expr_test:
      - expr: ALERTS
        eval_time: 25m
        exp_samples:
          - labels: ALERTS{alertname="ChromiumLeaks",alertstate="firing",namespace="shop",pod="chrome-1",severity="warning"}
            value: 1

  - name: one of two Pods is not ready for half an hour, the other for a moment, and a Pod of another component never
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="chrome-devtools-protocol-server",version="v1"}
        values: 1x40
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x10 0x30
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-2",instance="10.2.0.2:8080",component="chrome-devtools-protocol-server",version="v1"}
        values: 1x40
      - series: process_ready{namespace="hippocampus",pod="ours-2",instance="10.2.0.2:8080"}
        values: 1x10 0x3 1x27
      - series: hippocampus_build_info{namespace="hippocampus",pod="other-1",instance="10.2.0.3:8080",component="another",version="v1"}
        values: 1x40
      - series: process_ready{namespace="hippocampus",pod="other-1",instance="10.2.0.3:8080"}
        values: "0x40"
    promql_expr_test:
      - expr: ALERTS{alertname="ChromiumNotReady",alertstate="firing"}
        eval_time: 15m
      - expr: ALERTS{alertname="ChromiumNotReady"}
        eval_time: 17m
        exp_samples:
          - labels: ALERTS{alertname="ChromiumNotReady",alertstate="firing",namespace="hippocampus",pod="ours-1",severity="warning"}
            value: 1
