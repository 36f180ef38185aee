# promtool test rules alerts_test.yaml
rule_files:
  - alerts.yaml
evaluation_interval: 1m
tests:
  - name: an ordinary day, with clients that leave, spent budgets, and a provider that stumbles
    interval: 1m
    input_series:
      - series: cortex_connections{namespace="shop",pod="cortex-1"}
        values: 30x180
      - series: cortex_requests_total{namespace="shop",pod="cortex-1",endpoint="chat",status="2xx"}
        values: 0+200x180
      - series: cortex_requests_total{namespace="shop",pod="cortex-1",endpoint="chat",status="4xx"}
        values: 0+50x180
      - series: cortex_requests_total{namespace="shop",pod="cortex-1",endpoint="chat",status="499"}
        values: 0+50x180
      - series: cortex_requests_total{namespace="shop",pod="cortex-1",endpoint="chat",status="5xx"}
        values: 0+2x180
      - series: gen_ai_server_request_duration_seconds_count{namespace="shop",pod="cortex-1",gen_ai_request_model="gpt-4.1",error_type=""}
        values: 0+200x180
      - series: gen_ai_server_request_duration_seconds_count{namespace="shop",pod="cortex-1",gen_ai_request_model="gpt-4.1",error_type="failed"}
        values: 0+2x180
      - series: cortex_provider_answers_total{namespace="shop",pod="cortex-1",provider="openai",outcome="200"}
        values: 0+200x180
      - series: cortex_provider_answers_total{namespace="shop",pod="cortex-1",provider="openai",outcome="503"}
        values: 0+20x180
      - series: cortex_provider_answers_total{namespace="shop",pod="cortex-1",provider="openai",outcome="cancelled"}
        values: 0+50x180
      - series: cortex_unshared_requests_total{namespace="shop",pod="cortex-1"}
        values: 0x60 15x120
      - series: cortex_limited_requests_total{namespace="shop",pod="cortex-1"}
        values: 0+50x180
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[3h])
        eval_time: 3h

  - name: all Pods end
    interval: 1m
    input_series:
      - series: cortex_connections{namespace="shop",pod="cortex-1"}
        values: 30x20 stale
    promql_expr_test:
      - expr: ALERTS{alertname="CortexGone"}
        eval_time: 30m
        exp_samples:
          - labels: ALERTS{alertname="CortexGone",alertstate="firing",namespace="shop",severity="critical"}
            value: 1

  - name: the only provider breaks off one stream in ten
    interval: 1m
    input_series:
      - series: cortex_requests_total{namespace="shop",pod="cortex-1",endpoint="chat",status="2xx"}
        values: 0+200x30
      - series: gen_ai_server_request_duration_seconds_count{namespace="shop",pod="cortex-1",gen_ai_request_model="gpt-4.1",error_type=""}
        values: 0+180x30
      - series: gen_ai_server_request_duration_seconds_count{namespace="shop",pod="cortex-1",gen_ai_request_model="gpt-4.1",error_type="failed"}
        values: 0+20x30
    promql_expr_test:
      - expr: ALERTS
        eval_time: 20m
        exp_samples:
          - labels: ALERTS{alertname="CortexErrors",alertstate="firing",namespace="shop",severity="critical"}
            value: 1

  - name: requests are refused before any provider is asked
    interval: 1m
    input_series:
      - series: cortex_requests_total{namespace="shop",pod="cortex-1",endpoint="chat",status="2xx"}
        values: 0+200x30
      - series: cortex_requests_total{namespace="shop",pod="cortex-1",endpoint="chat",status="5xx"}
        values: 0+20x30
      - series: gen_ai_server_request_duration_seconds_count{namespace="shop",pod="cortex-1",gen_ai_request_model="gpt-4.1",error_type=""}
        values: 0+200x30
    promql_expr_test:
      - expr: ALERTS
        eval_time: 20m
        exp_samples:
          - labels: ALERTS{alertname="CortexErrors",alertstate="firing",namespace="shop",severity="critical"}
            value: 1

  - name: the first of two providers refuses the key
    interval: 1m
    input_series:
      - series: cortex_provider_answers_total{namespace="shop",pod="cortex-1",provider="openai",outcome="200"}
        values: 0+200x10 2000x20
      - series: cortex_provider_answers_total{namespace="shop",pod="cortex-1",provider="openai",outcome="401"}
        values: _x10 0+200x20
      - series: cortex_provider_answers_total{namespace="shop",pod="cortex-1",provider="local",outcome="200"}
        values: _x10 0+200x20
    promql_expr_test:
      - expr: ALERTS
        eval_time: 28m
        exp_samples:
          - labels: ALERTS{alertname="CortexProviderAway",alertstate="firing",namespace="shop",provider="openai",severity="warning"}
            value: 1

  - name: Redis is unavailable while there are no requests
    interval: 1m
    input_series:
      - series: cortex_budgets_shared{namespace="shop",pod="cortex-1"}
        values: 1x10 0x20
    promql_expr_test:
      - expr: ALERTS
        eval_time: 15m
        exp_samples:
          - labels: ALERTS{alertname="CortexBudgetsNotShared",alertstate="firing",namespace="shop",severity="warning"}
            value: 1

  - name: Redis is unavailable
    interval: 1m
    input_series:
      - series: cortex_unshared_requests_total{namespace="shop",pod="cortex-1"}
        values: 0x10 0+200x20
    promql_expr_test:
      - expr: ALERTS
        eval_time: 25m
        exp_samples:
          - labels: ALERTS{alertname="CortexBudgetsNotShared",alertstate="firing",namespace="shop",severity="warning"}
            value: 1

  - name: The catalog cannot be downloaded for more than an hour
    interval: 1m
    input_series:
      - series: cortex_prices_outdated{namespace="shop",pod="cortex-1",source="catalog"}
        values: 0x10 1x70
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 60m
        exp_samples: []
      - expr: ALERTS
        eval_time: 75m
        exp_samples:
          - labels: ALERTS{alertname="CortexPricesOutdated",alertstate="firing",namespace="shop",severity="warning",source="catalog"}
            value: 1

  - name: The keys file is deleted
    interval: 1m
    input_series:
      - series: cortex_keys_outdated{namespace="shop",pod="cortex-1"}
        values: 0x10 1x10
    promql_expr_test:
      - expr: ALERTS
        eval_time: 20m
        exp_samples:
          - labels: ALERTS{alertname="CortexKeysOutdated",alertstate="firing",namespace="shop",severity="warning"}
            value: 1

  - name: The token issuer is down
    interval: 1m
    input_series:
      - series: cortex_issuer_keys_outdated{namespace="shop",pod="cortex-1"}
        values: 0x10 1x10
    promql_expr_test:
      - expr: ALERTS
        eval_time: 20m
        exp_samples:
          - labels: ALERTS{alertname="CortexIssuerKeysOutdated",alertstate="firing",namespace="shop",severity="warning"}
            value: 1

  - name: Two replicas report a budget that is running out
    interval: 1m
    input_series:
      - series: cortex_budget_used_ratio{namespace="shop",pod="cortex-1",name="Team search",scope="team",team="search"}
        values: 0.7x10 0.85x10
      - series: cortex_budget_used_ratio{namespace="shop",pod="cortex-2",name="Team search",scope="team",team="search"}
        values: 0.7x10 0.85x10
    promql_expr_test:
      - expr: ALERTS
        eval_time: 10m
        exp_samples: []
      - expr: ALERTS
        eval_time: 13m
        exp_samples:
          - labels: ALERTS{alertname="CortexBudgetNearlySpent",alertstate="firing",name="Team search",namespace="shop",scope="team",severity="warning",team="search"}
            value: 1

  - name: A person's budget is running out, and the metrics name nobody
    interval: 1m
    input_series:
      - series: cortex_budget_used_ratio{namespace="shop",pod="cortex-1",scope="user",team="search"}
        values: 0.9x10
    promql_expr_test:
      - expr: ALERTS
        eval_time: 3m
        exp_samples:
          - labels: ALERTS{alertname="CortexBudgetNearlySpent",alertstate="firing",namespace="shop",scope="user",severity="warning",team="search"}
            value: 1

  - name: Redis comes back empty
    interval: 1m
    input_series:
      - series: cortex_redis_losses_total{namespace="shop",pod="cortex-1"}
        values: 0x10 1x50
    promql_expr_test:
      - expr: ALERTS
        eval_time: 10m
        exp_samples: []
      - expr: ALERTS
        eval_time: 13m
        exp_samples:
          - labels: ALERTS{alertname="CortexRedisLostData",alertstate="firing",namespace="shop",severity="warning"}
            value: 1
      - expr: ALERTS
        eval_time: 50m
        exp_samples: []

  - name: The disk of the state file is full
    interval: 1m
    input_series:
      - series: cortex_state_unsaved{namespace="shop",pod="cortex-1"}
        values: 0x10 1x10
    promql_expr_test:
      - expr: ALERTS
        eval_time: 10m
        exp_samples: []
      - expr: ALERTS
        eval_time: 13m
        exp_samples:
          - labels: ALERTS{alertname="CortexStateUnsaved",alertstate="firing",namespace="shop",severity="warning"}
            value: 1
