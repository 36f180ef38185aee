# promtool test rules alerts_test.yaml
rule_files:
  - alerts.yaml
evaluation_interval: 1m
tests:
  - name: an ordinary day, with a failover of some seconds
    interval: 1m
    input_series:
      - series: tcp_connections{namespace="shop",pod="shop-1",peer="client"}
        values: 50x60
      - series: tcp_connections{namespace="shop",pod="shop-1",peer="primary"}
        values: 2x30 0 2x30
      - series: tcp_connections{namespace="shop",pod="shop-1",peer="replica"}
        values: "0x60"
      - series: redis_role_lookups_total{namespace="shop",pod="shop-1"}
        values: 0x30 6x30
      - series: redis_commands_total{namespace="shop",pod="shop-1",cmd="get",upstream="primary"}
        values: 0+6000x60
      - series: redis_commands_refused_total{namespace="shop",pod="shop-1"}
        values: 0x30 20x30
      - series: redis_commands_lost_total{namespace="shop",pod="shop-1"}
        values: 0x30 20x30
      - series: redis_replica_fallbacks_total{namespace="shop",pod="shop-1"}
        values: 0x30 300x30
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[1h])
        eval_time: 1h

  - name: the primary is gone, and one Pod knows an address that only a replica has
    interval: 1m
    input_series:
      - series: tcp_connections{namespace="shop",pod="shop-1",peer="primary"}
        values: 2x10 0x20
      - series: tcp_connections{namespace="shop",pod="shop-2",peer="primary"}
        values: 2x30
      - series: redis_role_lookups_total{namespace="shop",pod="shop-2"}
        values: 0x10 0+50x20
      - series: tcp_connections{namespace="bank",pod="bank-1",peer="primary"}
        values: 2x30
    promql_expr_test:
      - expr: ALERTS
        eval_time: 20m
        exp_samples:
          - labels: ALERTS{alertname="RedisProxyNoPrimary",alertstate="firing",namespace="shop",severity="critical"}
            value: 1

  - name: no server, with and without an application that needs one
    interval: 1m
    input_series:
      - series: tcp_connections{namespace="unused",pod="a",peer="primary"}
        values: "0x30"
      - series: tcp_connections{namespace="unused",pod="a",peer="client"}
        values: "0x30"
      - series: redis_commands_refused_total{namespace="unused",pod="a"}
        values: "0x30"
      - series: redis_clients_refused_total{namespace="unused",pod="a"}
        values: "0x30"
      - series: tcp_connections{namespace="waiting",pod="a",peer="primary"}
        values: "0x30"
      - series: tcp_connections{namespace="waiting",pod="a",peer="client"}
        values: 1x30
      - series: redis_commands_refused_total{namespace="waiting",pod="a"}
        values: "0x30"
      - series: redis_clients_refused_total{namespace="waiting",pod="a"}
        values: "0x30"
      - series: tcp_connections{namespace="commands",pod="a",peer="primary"}
        values: "0x30"
      - series: tcp_connections{namespace="commands",pod="a",peer="client"}
        values: "0x30"
      - series: redis_commands_refused_total{namespace="commands",pod="a"}
        values: 1x30
      - series: redis_clients_refused_total{namespace="commands",pod="a"}
        values: "0x30"
      - series: tcp_connections{namespace="logins",pod="a",peer="primary"}
        values: "0x30"
      - series: tcp_connections{namespace="logins",pod="a",peer="client"}
        values: "0x30"
      - series: redis_commands_refused_total{namespace="logins",pod="a"}
        values: "0x30"
      - series: redis_clients_refused_total{namespace="logins",pod="a"}
        values: 1x30
    promql_expr_test:
      - expr: ALERTS
        eval_time: 20m
        exp_samples:
          - labels: ALERTS{alertname="RedisProxyNoPrimary",alertstate="firing",namespace="waiting",severity="critical"}
            value: 1
          - labels: ALERTS{alertname="RedisProxyNoPrimary",alertstate="firing",namespace="commands",severity="critical"}
            value: 1
          - labels: ALERTS{alertname="RedisProxyNoPrimary",alertstate="firing",namespace="logins",severity="critical"}
            value: 1

  - name: Redis closes connections again and again
    interval: 1m
    input_series:
      - series: tcp_connections{namespace="shop",pod="shop-1",peer="primary"}
        values: 1x30
      - series: redis_commands_total{namespace="shop",pod="shop-1",cmd="get",upstream="primary"}
        values: 0+6000x30
      - series: redis_commands_refused_total{namespace="shop",pod="shop-1"}
        values: 0+10x30
      - series: redis_commands_lost_total{namespace="shop",pod="shop-1"}
        values: 0+100x30
    promql_expr_test:
      - expr: ALERTS
        eval_time: 20m
        exp_samples:
          - labels: ALERTS{alertname="RedisProxyCommandsFail",alertstate="firing",namespace="shop",severity="critical"}
            value: 1

  - name: no replica since the Pods started
    interval: 1m
    input_series:
      - series: redis_commands_total{namespace="shop",pod="shop-1",cmd="get",upstream="primary"}
        values: 0+6000x30
      - series: redis_replica_fallbacks_total{namespace="shop",pod="shop-1"}
        values: 0+5000x30
    promql_expr_test:
      - expr: ALERTS
        eval_time: 20m
        exp_samples:
          - labels: ALERTS{alertname="RedisProxyReplicasAway",alertstate="firing",namespace="shop",severity="warning"}
            value: 1

  - name: an application forgets to close its connections; another has a wrong password
    interval: 1m
    input_series:
      - series: redis_clients_refused_total{namespace="shop",pod="shop-1",reason="client_limit"}
        values: 0x10 0+3x20
      - series: redis_clients_refused_total{namespace="bank",pod="bank-1",reason="credentials"}
        values: 0+3x30
      - series: redis_clients_refused_total{namespace="bank",pod="bank-1",reason="client_limit"}
        values: 0x10 1x20
    promql_expr_test:
      - expr: ALERTS{alertname="RedisProxyFull",alertstate="firing"}
        eval_time: 10m
      - expr: ALERTS{alertname="RedisProxyFull"}
        eval_time: 20m
        exp_samples:
          - labels: ALERTS{alertname="RedisProxyFull",alertstate="firing",namespace="shop",severity="warning"}
            value: 1
