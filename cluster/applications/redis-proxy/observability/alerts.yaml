# Prometheus alerting rules. See docs/how-to/monitoring.md for setup and prerequisites.
groups:
  - name: redis-proxy
    rules:
      - alert: RedisProxyNoPrimary
        # Roles are rediscovered once per second while a server rejects writes or is loading.
        # A proxy that has no clients and has never refused a command or a login is not in use.
        expr: |
          count by (namespace) (
            sum by (namespace, pod) (tcp_connections{peer="primary"}) == 0
            unless
            sum by (namespace, pod) (tcp_connections{peer="client"})
              + sum by (namespace, pod) (redis_commands_refused_total)
              + sum by (namespace, pod) (redis_clients_refused_total) == 0
            or
            sum by (namespace, pod) (rate(redis_role_lookups_total[3m])) > 0.1
          )
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Pods in {{ $labels.namespace }} whose redis-proxy has no primary: {{ $value }}"
          description: >-
            Their applications cannot write to Redis, and may be unable to read. Check that Redis has a
            primary and that these Pods can reach it.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#cannot-connect-to-the-server

      - alert: RedisProxyCommandsFail
        expr: |
          (
            sum by (namespace) (rate(redis_commands_refused_total[5m]))
            + sum by (namespace) (rate(redis_commands_lost_total[5m]))
          )
          / sum by (namespace) (rate(redis_commands_total[5m])) > 0.01
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value | humanizePercentage }} of Redis commands in {{ $labels.namespace }} fail"
          description: >-
            Connections to Redis are lost or cannot be opened, so applications get errors. Check whether
            Redis is restarting or has reached maxclients.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#redisproxycommandsfail

      - alert: RedisProxyReplicasAway
        expr: |
          sum by (namespace) (rate(redis_replica_fallbacks_total[5m]))
          / sum by (namespace) (rate(redis_commands_total[5m])) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Reads in {{ $labels.namespace }} go to the Redis primary because no replica is available
          description: >-
            Reads still succeed, but the primary has more load. Check that the replicas are running and
            connected to the primary.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#redisproxyreplicasaway

      - alert: RedisProxyFull
        expr: |
          sum by (namespace) (increase(redis_clients_refused_total{reason="client_limit"}[5m])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: redis-proxy in {{ $labels.namespace }} is refusing clients at its connection limit
          description: >-
            Clients get "max number of clients reached". Check whether the application leaks connections. If
            it does not, raise --max-connections.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#err-max-number-of-clients-reached
