import NIOCore
import Prometheus
import RedisTopology
import RedisUpstream

/// The Prometheus metrics of one worker. A scrape adds up the reports of all workers.
struct MetricsReport: Sendable {
  private(set) var families: [MetricFamily] = []

  /// Call it on the worker's event loop.
  init(_ worker: ProxyWorker) {
    appendConnections(of: worker)
    appendCommands(of: worker.manager)
    appendRefusals(worker.manager.metrics)
    appendCounters(worker.manager.metrics)
  }

  /// Adds another worker's values. It has the same families, but may have run other commands.
  mutating func add(_ other: MetricsReport) {
    for index in families.indices {
      for sample in other.families[index].samples {
        let position = families[index].samples.firstIndex {
          $0.name == sample.name && $0.labels == sample.labels
        }
        if let position {
          families[index].samples[position].value += sample.value
        } else {
          families[index].samples.append(sample)
        }
      }
    }
  }

  private mutating func appendConnections(of worker: ProxyWorker) {
    let clients = worker.clients.values
    let nodes = worker.monitor.cluster?.nodes
    let idleClients = clients.count(where: { $0.writer.queue.isEmpty && $0.router.wait == .none })
    var all = ["client": clients.count]
    var idle = ["client": idleClients]
    var pending: [String: Int] = [:]
    for role in UpstreamRole.allCases {
      let pools = worker.manager.pools(for: role)
      let toNodes: [RequestConnection] = nodes?.connections.filter { $0.key.role == role } ?? []
      let idleToNodes: Int = nodes?.idle.count(where: { $0.key.role == role }) ?? 0
      let shared = worker.manager.sharedConnections(role)
      let replies: [Int] = shared.map(\.pendingReplies) + toNodes.map(\.pendingReplies)
      all[role.name] = pools.flatMap(\.connections).count + toNodes.count
      idle[role.name] = pools.flatMap(\.dedicated.idle).count + idleToNodes
      pending[role.name] = replies.reduce(0, +)
    }
    var waiting: [String: Int] = [:]
    for reason in WaitReason.allCases where reason != .none {
      waiting[reason.rawValue] = clients.count(where: { $0.router.wait == reason })
    }
    let pinned = clients.count(where: { $0.router.dedicated != nil })
    append("tcp_connections", .gauge, "Open connections, by peer.", all, by: "peer")
    append(
      "tcp_idle_connections", .gauge,
      "Clients without a command in flight, and idle dedicated connections.", idle, by: "peer")
    append(
      "redis_pending_commands", .gauge, "Commands on shared connections without a reply.", pending,
      by: "upstream")
    append(
      "redis_waiting_clients", .gauge, "Waiting clients, by what they wait for.", waiting, by: "for"
    )
    append("redis_pinned_clients", .gauge, "Clients with a dedicated connection.", pinned)
  }

  private mutating func appendCommands(of manager: UpstreamManager) {
    var commands = MetricFamily(
      MetricName(sanitizing: "redis_commands_total"), .counter,
      help: "Commands by name and by where they ran.")
    for (name, count) in manager.commandCounts.sorted(by: { $0.key < $1.key }) {
      let places = [("primary", count.primary), ("replica", count.reader), ("proxy", count.local)]
      for (upstream, number) in places where number > 0 {
        let labels = [
          MetricLabel(sanitizing: "cmd", name), MetricLabel(sanitizing: "upstream", upstream),
        ]
        commands.samples.append(Sample(commands.name, labels: labels, value: Double(number)))
      }
    }
    var latency = MetricFamily(
      MetricName(sanitizing: "redis_command_duration_seconds"), .histogram,
      help: "Time from a command's arrival to its server's reply.")
    for role in UpstreamRole.allCases {
      let histogram =
        role == .primary ? manager.metrics.primaryLatency : manager.metrics.readerLatency
      latency.appendHistogram(
        labels: [MetricLabel(sanitizing: "upstream", role.name)], bounds: LatencyHistogram.bounds,
        counts: histogram.counts, sum: histogram.sumSeconds)
    }
    families += [commands, latency]
  }

  private mutating func appendRefusals(_ metrics: WorkerMetrics) {
    var clients: [String: Int] = [:]
    var commands: [String: Int] = [:]
    for reason in RefusalReason.allCases {
      clients[reason.rawValue] = metrics.refusedClients[reason] ?? 0
      if reason != .clientLimit { commands[reason.rawValue] = metrics.refusedCommands[reason] ?? 0 }
    }
    append(
      "redis_clients_refused_total", .counter,
      "Clients that were rejected or failed to log in, by reason.", clients, by: "reason")
    append(
      "redis_commands_refused_total", .counter,
      "Commands that got no connection in time, by reason.", commands, by: "reason")
  }

  private mutating func appendCounters(_ metrics: WorkerMetrics) {
    append("redis_pins_total", .counter, "Times a client got a dedicated connection.", metrics.pins)
    append(
      "redis_pool_waits_total", .counter, "Times a client waited for a shared connection.",
      metrics.waits)
    append("redis_connects_total", .counter, "Server connections opened.", metrics.connects)
    append(
      "redis_connect_failures_total", .counter, "Failed attempts to connect to a server.",
      metrics.connectFailures)
    append(
      "redis_commands_lost_total", .counter,
      "Commands whose connection was lost before the reply; they may have been executed.",
      metrics.lostCommands)
    append(
      "redis_replica_fallbacks_total", .counter,
      "Reads sent to the primary because no replica was available.", metrics.replicaFallbacks)
    append(
      "redis_role_lookups_total", .counter,
      "Times the servers' roles were refreshed after an error reply.", metrics.roleLookups)
    append(
      "redis_primary_changes_total", .counter, "Times the proxy switched to another primary.",
      metrics.primaryChanges)
    append(
      "redis_reads_retried_total", .counter, "Reads sent again after their replica was lost.",
      metrics.retriedReads)
    append(
      "redis_slow_clients_total", .counter,
      "Clients closed because they did not read their replies.", metrics.slowClients)
  }

  private mutating func append(
    _ text: String, _ kind: MetricFamily.Kind, _ help: String, _ value: Int
  ) {
    let name = MetricName(sanitizing: text)
    let sample = Sample(name, value: Double(value))
    families.append(MetricFamily(name, kind, help: help, samples: [sample]))
  }

  /// Appends a family with one series for each value of `label`.
  private mutating func append(
    _ text: String, _ kind: MetricFamily.Kind, _ help: String, _ values: [String: Int],
    by label: String
  ) {
    let name = MetricName(sanitizing: text)
    let samples = values.sorted { $0.key < $1.key }.map {
      Sample(name, labels: [MetricLabel(sanitizing: label, $0.key)], value: Double($0.value))
    }
    families.append(MetricFamily(name, kind, help: help, samples: samples))
  }
}
