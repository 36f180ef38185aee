# Prometheus alerting rules. See docs/how-to/monitoring.md for setup and prerequisites.
groups:
  - name: redis-proxy
    rules:
      - alert: RedisProxyNoPrimary
        # Roles are rediscovered once per second while a server rejects writes or is loading.
        expr: |
          count by (namespace) (
            sum by (namespace, pod) (tcp_connections{peer="primary"}) == 0
            or
            sum by (namespace, pod) (rate(redis_role_lookups_total[3m])) > 0.1
          )
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Pods in {{ $labels.namespace }} whose redis-proxy has no primary: {{ $value }}"
          description: >-
            Their applications cannot write to Redis, and may not be able to read. Look whether Redis has a
            primary, then at what is between it and these Pods.
          runbook: cluster/applications/redis-proxy/README.md#alerts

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
          summary: "{{ $value | humanizePercentage }} of commands to Redis in {{ $labels.namespace }} fail"
          description: >-
            Applications get errors, as connections to Redis end or cannot be made. Look at Redis: does it
            restart, has it reached maxclients?
          runbook: cluster/applications/redis-proxy/README.md#alerts

      - alert: RedisProxyReplicasAway
        expr: |
          sum by (namespace) (rate(redis_replica_fallbacks_total[5m]))
          / sum by (namespace) (rate(redis_commands_total[5m])) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The primary of Redis answers the reads of {{ $labels.namespace }}, as no replica does
          description: >-
            Nobody notices as long as it can bear them. Look at the replicas: are they there, and do they
            follow the primary?
          runbook: cluster/applications/redis-proxy/README.md#alerts

      - alert: RedisProxyFull
        expr: |
          sum by (namespace) (increase(redis_clients_refused_total{reason="client_limit"}[5m])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Clients in {{ $labels.namespace }} are turned away, as their redis-proxy has too many
          description: >-
            They get "max number of clients reached". Look whether the application forgets to close
            connections; else raise --max-connections.
          runbook: cluster/applications/redis-proxy/README.md#alerts
