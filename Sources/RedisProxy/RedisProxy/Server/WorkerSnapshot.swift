import NIOCore
import RedisTopology
import RedisUpstream

/// A copy of the proxy's counters and gauges on one event loop, taken for a Prometheus scrape.
struct WorkerSnapshot: Sendable {
  var metrics: WorkerMetrics
  var commands: [String: WorkerMetrics.Commands]
  var clients: Int
  var idleClients = 0
  /// Clients that have a server connection to themselves.
  var pinnedClients = 0
  var waitingClients: [WaitReason: Int] = [:]
  var connections: [UpstreamRole: Int] = [:]
  var idleConnections: [UpstreamRole: Int] = [:]
  /// Commands without a reply on shared connections.
  var pending: [UpstreamRole: Int] = [:]

  init(_ worker: ProxyWorker) {
    let manager = worker.manager
    metrics = manager.metrics
    commands = manager.commandCounts
    clients = worker.clients.count
    for client in worker.clients.values {
      let wait = client.router.wait
      if client.writer.queue.isEmpty, wait == .none { idleClients += 1 }
      if client.router.dedicated != nil { pinnedClients += 1 }
      waitingClients[wait, default: 0] += 1
    }
    for connection in worker.monitor.cluster?.nodes.connections ?? [] {
      connections[connection.key.role, default: 0] += 1
      pending[connection.key.role, default: 0] += connection.pendingReplies
    }
    idleConnections[.primary] = worker.monitor.cluster?.nodes.idle.count
    for (key, pool) in manager.pools {
      connections[key.role, default: 0] +=
        pool.connections.count
      idleConnections[key.role, default: 0] += pool.dedicated.idle.count
      pending[key.role, default: 0] += pool.shared.connections.reduce(0) { $0 + $1.pendingReplies }
    }
  }
}
