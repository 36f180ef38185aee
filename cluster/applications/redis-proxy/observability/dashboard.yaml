about: Redis commands and connections that pass through redis-proxy.
variables:
  namespace: redis_pinned_clients
rows:
  - title: Commands
    panels:
      - title: Traffic
        about: Commands by the server that handles them.
        unit: ops
        stack: true
        queries:
          "{{upstream}}": sum by (upstream) (rate(redis_commands_total{namespace=~"$namespace"}[$__rate_interval]))
      - title: Errors
        about: Commands that got no connection in time, and commands whose connection was lost before the reply.
        unit: ops
        queries:
          "refused: {{reason}}": sum by (reason) (rate(redis_commands_refused_total{namespace=~"$namespace"}[$__rate_interval])) > 0
          lost: sum(rate(redis_commands_lost_total{namespace=~"$namespace"}[$__rate_interval]))
      - title: Latency
        about: The median and 99th percentile of the time from receiving a command to the server's reply.
        unit: s
        queries:
          "median: {{upstream}}": histogram_quantile(0.5, sum by (le, upstream) (rate(redis_command_duration_seconds_bucket{namespace=~"$namespace"}[$__rate_interval])))
          "p99: {{upstream}}": histogram_quantile(0.99, sum by (le, upstream) (rate(redis_command_duration_seconds_bucket{namespace=~"$namespace"}[$__rate_interval])))
      - title: Saturation
        about: Connected clients, and commands waiting for a reply. --max-connections limits the clients per Pod.
        unit: short
        queries:
          clients: sum(tcp_connections{namespace=~"$namespace",peer="client"})
          "waiting: {{upstream}}": sum by (upstream) (redis_pending_commands{namespace=~"$namespace"})
      - title: Ready
        about: Ready and unready processes, as reported by `/readyz`.
        unit: short
        stack: true
        queries:
          ready: sum(process_ready{namespace=~"$namespace"} and on (instance, merger_url) hippocampus_build_info{component="redis-proxy"})
          not ready: count((process_ready{namespace=~"$namespace"} and on (instance, merger_url) hippocampus_build_info{component="redis-proxy"}) == 0)
  - title: Connections to Redis
    panels:
      - title: Connections
        about: Connections to the primary and to replicas, and how many are dedicated to one client.
        unit: short
        queries:
          "{{peer}}": sum by (peer) (tcp_connections{namespace=~"$namespace",peer!="client"})
          dedicated: sum(redis_pinned_clients{namespace=~"$namespace"})
      - title: Waiting clients
        about: Clients waiting for a slot under --max-connections, for a shared or dedicated connection, or for their session.
        unit: short
        stack: true
        queries:
          "{{for}}": sum by (for) (redis_waiting_clients{namespace=~"$namespace"})
      - title: Refused clients
        about: Clients whose connection or login was refused, by reason.
        unit: cps
        stack: true
        queries:
          "{{reason}}": sum by (reason) (rate(redis_clients_refused_total{namespace=~"$namespace"}[$__rate_interval])) > 0
      - title: Connection attempts
        about: Successful and failed connections to Redis, and role lookups. These rise during a failover.
        unit: cps
        queries:
          opened: sum(rate(redis_connects_total{namespace=~"$namespace"}[$__rate_interval]))
          failed: sum(rate(redis_connect_failures_total{namespace=~"$namespace"}[$__rate_interval]))
          role lookups: sum(rate(redis_role_lookups_total{namespace=~"$namespace"}[$__rate_interval]))
      - title: Reads without a replica
        about: The share of all commands that are reads sent to the primary because no replica was available.
        unit: percentunit
        queries:
          "{{namespace}}": sum by (namespace) (rate(redis_replica_fallbacks_total{namespace=~"$namespace"}[$__rate_interval])) / sum by (namespace) (rate(redis_commands_total{namespace=~"$namespace"}[$__rate_interval]))
      - title: Commands by name
        about: The ten most frequent commands.
        unit: ops
        queries:
          "{{cmd}}": topk(10, sum by (cmd) (rate(redis_commands_total{namespace=~"$namespace"}[$__rate_interval])))
