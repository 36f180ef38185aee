import NIOCore
import Prometheus
import RedisUpstream

/// The proxy's Prometheus metrics, summed over its workers (one per event loop).
struct MetricsReport {
  let families: [MetricFamily]

  init(_ snapshots: [WorkerSnapshot]) {
    func sum(_ count: (WorkerSnapshot) -> Int) -> Double {
      Double(snapshots.reduce(0) { $0 + count($1) })
    }
    func counter(
      _ name: String, _ help: String, _ count: (WorkerMetrics) -> Int
    ) -> MetricFamily {
      Self.family(name, .counter, help, [([:], sum { count($0.metrics) })])
    }
    families = [
      Self.family(
        "tcp_connections", .gauge, "Open connections, by peer.",
        [(["peer": "client"], sum(\.clients))]
          + UpstreamRole.allCases.map { role in
            (["peer": role.name], sum { $0.connections[role] ?? 0 })
          }),
      Self.family(
        "tcp_idle_connections", .gauge,
        "Clients without a command in flight, and idle dedicated connections.",
        [(["peer": "client"], sum(\.idleClients))]
          + UpstreamRole.allCases.map { role in
            (["peer": role.name], sum { $0.idleConnections[role] ?? 0 })
          }),
      Self.commands(snapshots),
      Self.latency(snapshots),
      Self.family(
        "redis_pending_commands", .gauge, "Commands on shared connections without a reply.",
        UpstreamRole.allCases.map { role in
          (["upstream": role.name], sum { $0.pending[role] ?? 0 })
        }),
      Self.family(
        "redis_pinned_clients", .gauge, "Clients with a dedicated connection.",
        [([:], sum(\.pinnedClients))]),
      counter("redis_pins_total", "Times a client got a dedicated connection.", \.pins),
      counter(
        "redis_pool_waits_total", "Times a client waited for a shared connection.",
        \.waits),
      counter("redis_connects_total", "Server connections opened.", \.connects),
      counter(
        "redis_connect_failures_total", "Failed attempts to connect to a server.",
        \.connectFailures),
      Self.family(
        "redis_waiting_clients", .gauge, "Waiting clients, by what they wait for.",
        WaitReason.allCases.filter { $0 != .none }.map { wait in
          (["for": wait.rawValue], sum { $0.waitingClients[wait] ?? 0 })
        }),
      Self.family(
        "redis_clients_refused_total", .counter,
        "Clients that were rejected or failed to log in, by reason.",
        RefusalReason.allCases.map { reason in
          (["reason": reason.rawValue], sum { $0.metrics.refusedClients[reason] ?? 0 })
        }),
      Self.family(
        "redis_commands_refused_total", .counter,
        "Commands that got no connection in time, by reason.",
        RefusalReason.allCases.filter { $0 != .clientLimit }.map { reason in
          (["reason": reason.rawValue], sum { $0.metrics.refusedCommands[reason] ?? 0 })
        }),
      counter(
        "redis_commands_lost_total",
        "Commands whose connection was lost before the reply; they may have been executed.",
        \.lostCommands),
      counter(
        "redis_replica_fallbacks_total",
        "Reads sent to the primary because no replica was available.",
        \.replicaFallbacks),
      counter(
        "redis_role_lookups_total", "Times the servers' roles were refreshed after an error reply.",
        \.roleLookups),
      counter(
        "redis_primary_changes_total", "Times the proxy switched to another primary.",
        \.primaryChanges),
      counter(
        "redis_reads_retried_total", "Reads sent again after their replica was lost.",
        \.retriedReads),
      counter(
        "redis_slow_clients_total", "Clients closed because they did not read their replies.",
        \.slowClients),
    ]
  }

  private static func commands(_ snapshots: [WorkerSnapshot]) -> MetricFamily {
    var all: [String: WorkerMetrics.Commands] = [:]
    for snapshot in snapshots {
      for (name, count) in snapshot.commands { all[name, default: .init()].add(count) }
    }
    var samples: [([String: String], Double)] = []
    for (name, count) in all.sorted(by: { $0.key < $1.key }) {
      for (upstream, number) in [
        ("primary", count.primary), ("replica", count.reader), ("proxy", count.local),
      ] where number > 0 {
        samples.append((["cmd": name, "upstream": upstream], Double(number)))
      }
    }
    return family(
      "redis_commands_total", .counter,
      "Commands by name and by where they ran.",
      samples)
  }

  private static func latency(_ snapshots: [WorkerSnapshot]) -> MetricFamily {
    var family = MetricFamily(
      MetricName(sanitizing: "redis_command_duration_seconds"), .histogram,
      help: "Time from a command's arrival to its server's reply.")
    for role in UpstreamRole.allCases {
      var histogram = LatencyHistogram()
      for snapshot in snapshots {
        histogram.add(
          role == .primary ? snapshot.metrics.primaryLatency : snapshot.metrics.readerLatency)
      }
      family.appendHistogram(
        labels: [MetricLabel(sanitizing: "upstream", role.name)], bounds: LatencyHistogram.bounds,
        counts: histogram.counts, sum: histogram.sumSeconds)
    }
    return family
  }

  private static func family(
    _ name: String, _ kind: MetricFamily.Kind, _ help: String,
    _ samples: [(labels: [String: String], value: Double)]
  ) -> MetricFamily {
    let name = MetricName(sanitizing: name)
    return MetricFamily(
      name, kind, help: help,
      samples: samples.map { labels, value in
        Sample(
          name,
          labels: labels.sorted { $0.key < $1.key }.map {
            MetricLabel(sanitizing: $0.key, $0.value)
          }, value: value)
      })
  }
}
