# promtool test rules alerts_test.yaml
rule_files:
  - alerts.yaml
evaluation_interval: 1m
tests:
  - name: an ordinary day, with a store that hiccups, clients that ask for what is not there, and a quiet hour
    interval: 1m
    input_series:
      - series: kvs_connections{namespace="shop",pod="kvs-1"}
        values: 3x120
      - series: kvs_requests_total{namespace="shop",pod="kvs-1",method="GET",status="2xx"}
        values: 0+600x60 36000x60
      - series: kvs_requests_total{namespace="shop",pod="kvs-1",method="GET",status="4xx"}
        values: 0+300x60 18000x60
      - series: kvs_requests_total{namespace="shop",pod="kvs-1",method="GET",status="5xx"}
        values: 0x50 4x70
      - series: kvs_store_errors_total{namespace="shop",pod="kvs-1",kind="unavailable"}
        values: 0x50 4x70
      - series: kvs_store_errors_total{namespace="shop",pod="kvs-1",kind="cancelled"}
        values: 0x50 40x70
      - series: kvs_store_errors_total{namespace="shop",pod="kvs-1",kind="full"}
        values: "0x120"
      - series: kvs_store_errors_total{namespace="shop",pod="kvs-1",kind="corrupt"}
        values: "0x120"
    promql_expr_test:
      - expr: count_over_time(ALERTS[2h])
        eval_time: 2h

  - name: all Pods of one namespace end, those of another do not
    interval: 1m
    input_series:
      - series: kvs_connections{namespace="shop",pod="kvs-1"}
        values: 3x20 stale
      - series: kvs_connections{namespace="bank",pod="kvs-1"}
        values: 3x40
    promql_expr_test:
      - expr: ALERTS
        eval_time: 30m
        exp_samples:
          - labels: ALERTS{alertname="HttpKvsGone",alertstate="firing",namespace="shop",severity="critical"}
            value: 1

  - name: the S3 server goes away for half an hour, and requests stop a minute later
    interval: 1m
    input_series:
      - series: kvs_connections{namespace="shop",pod="kvs-1"}
        values: 3x60
      - series: kvs_requests_total{namespace="shop",pod="kvs-1",method="GET",status="2xx"}
        values: 0+600x10 6000x29 6000+600x20
      - series: kvs_requests_total{namespace="shop",pod="kvs-1",method="GET",status="5xx"}
        values: 0x10 400x50
      - series: kvs_store_errors_total{namespace="shop",pod="kvs-1",kind="unavailable"}
        values: 0x10 400x50
    promql_expr_test:
      - expr: ALERTS{alertname="HttpKvsStoreAway"}
        eval_time: 18m
        exp_samples:
          - labels: ALERTS{alertname="HttpKvsStoreAway",alertstate="firing",namespace="shop",severity="critical"}
            value: 1
      - expr: ALERTS
        eval_time: 39m
        exp_samples:
          - labels: ALERTS{alertname="HttpKvsStoreAway",alertstate="firing",namespace="shop",severity="critical"}
            value: 1
      - expr: ALERTS
        eval_time: 45m

  - name: one request in ten fails
    interval: 1m
    input_series:
      - series: kvs_requests_total{namespace="shop",pod="kvs-1",method="GET",status="2xx"}
        values: 0+540x30
      - series: kvs_requests_total{namespace="shop",pod="kvs-1",method="GET",status="5xx"}
        values: 0+60x30
    promql_expr_test:
      - expr: ALERTS
        eval_time: 20m
        exp_samples:
          - labels: ALERTS{alertname="HttpKvsErrors",alertstate="firing",namespace="shop",severity="critical"}
            value: 1

  - name: the volume is full, and there are few writes
    interval: 1m
    input_series:
      - series: kvs_requests_total{namespace="shop",pod="kvs-1",method="GET",status="2xx"}
        values: 0+600x30
      - series: kvs_requests_total{namespace="shop",pod="kvs-1",method="PUT",status="5xx"}
        values: 0+1x30
      - series: kvs_store_errors_total{namespace="shop",pod="kvs-1",kind="full"}
        values: 0+1x30
    promql_expr_test:
      - expr: ALERTS
        eval_time: 20m
        exp_samples:
          - labels: ALERTS{alertname="HttpKvsStoreFull",alertstate="firing",namespace="shop",severity="critical"}
            value: 1

  - name: somebody reads a damaged value, once
    interval: 1m
    input_series:
      - series: kvs_store_errors_total{namespace="shop",pod="kvs-1",kind="corrupt"}
        values: 0x10 1x50
    promql_expr_test:
      - expr: ALERTS
        eval_time: 20m
        exp_samples:
          - labels: ALERTS{alertname="HttpKvsValueDamaged",alertstate="firing",namespace="shop",severity="warning"}
            value: 1

  - name: one of two Pods is not ready for half an hour, the other for a moment, and a Pod of another component never
    interval: 1m
    input_series:
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080",component="http-kvs",version="v1"}
        values: 1x40
      - series: process_ready{namespace="hippocampus",pod="ours-1",instance="10.2.0.1:8080"}
        values: 1x10 0x30
      - series: hippocampus_build_info{namespace="hippocampus",pod="ours-2",instance="10.2.0.2:8080",component="http-kvs",version="v1"}
        values: 1x40
      - series: process_ready{namespace="hippocampus",pod="ours-2",instance="10.2.0.2:8080"}
        values: 1x10 0x3 1x27
      - series: hippocampus_build_info{namespace="hippocampus",pod="other-1",instance="10.2.0.3:8080",component="another",version="v1"}
        values: 1x40
      - series: process_ready{namespace="hippocampus",pod="other-1",instance="10.2.0.3:8080"}
        values: "0x40"
    promql_expr_test:
      - expr: ALERTS{alertname="HttpKvsNotReady",alertstate="firing"}
        eval_time: 15m
      - expr: ALERTS{alertname="HttpKvsNotReady"}
        eval_time: 17m
        exp_samples:
          - labels: ALERTS{alertname="HttpKvsNotReady",alertstate="firing",namespace="hippocampus",pod="ours-1",severity="warning"}
            value: 1

  - name: the cache of one Pod keeps failing, and that of another fails once
    interval: 1m
    input_series:
      - series: kvs_cache_errors_total{namespace="shop",pod="kvs-1"}
        values: 0+2x30
      - series: kvs_cache_errors_total{namespace="shop",pod="kvs-2"}
        values: 0 1x30
    promql_expr_test:
      - expr: ALERTS
        eval_time: 20m
        exp_samples:
          - labels: ALERTS{alertname="HttpKvsCacheFailing",alertstate="firing",namespace="shop",pod="kvs-1",severity="warning"}
            value: 1
