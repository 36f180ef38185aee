import NIOCore
import RedisTopology
import RedisUpstream

/// Runs one client's requests for one slot, in order and at most once, through redirections and
/// failovers.
///
/// Requests are pipelined while they go to the same connection. When a node returns one without
/// running it, no more are sent until those in flight have ended. The returned ones are then
/// repeated one at a time.
final class SlotQueue {
  /// The reply to a write whose connection was lost.
  ///
  /// Closing the client instead would make its library repeat the writes to the other shards too.
  static let lostError =
    "ERR redis-proxy: the connection to the slot's node was lost; the command may have run"

  /// Enough for a `MOVED` that is followed by an `ASK`. Further attempts are delayed.
  private static let immediateAttempts = 2
  private static let retryDelay = TimeAmount.milliseconds(50)

  private let slot: Int
  private let cluster: Cluster
  private let client: ClientHandler
  private var waiting: ArraySlice<SlotRequest> = []
  private var returned: [SlotRequest] = []
  private var inFlight = 0
  /// The latest request in flight.
  private var latest: (request: SlotRequest, connection: RequestConnection)?
  /// Whether a returned request is in flight again, or waits for its delay to pass.
  private var isRepeating = false

  init(slot: Int, cluster: Cluster, client: ClientHandler) {
    self.slot = slot
    self.cluster = cluster
    self.client = client
  }

  func append(_ request: SlotRequest) {
    // Most requests are alone in their queue, which then needs no storage.
    if inFlight == 0, waiting.isEmpty, returned.isEmpty, !isRepeating {
      send(request, on: connection(for: request))
    } else {
      waiting.append(request)
    }
    advance()
  }

  /// Ends a blocking command, so that it takes nothing for a client that has gone.
  func cancel() {
    if let latest, !latest.request.isShared { latest.connection.close() }
  }

  private func advance() {
    while client.isActive, !isRepeating {
      if !returned.isEmpty {
        if inFlight == 0 { repeatFirst() }
        return
      }
      guard let next = waiting.first else {
        if inFlight == 0 { client.router.cluster?.removeQueue(of: slot) }
        return
      }
      let connection = connection(for: next)
      if let latest {
        // In a migration, a node returns a command with several keys but may run one with fewer.
        let keys = latest.request.part.keys
        guard connection === latest.connection, keys.count <= 1 || keys == next.part.keys else {
          return
        }
      }
      send(waiting.removeFirst(), on: connection)
    }
  }

  private func repeatFirst() {
    let request = returned.removeFirst()
    let isDelayed =
      request.failedAttempts > Self.immediateAttempts && request.redirect?.isAsking != true
    isRepeating = true
    client.manager.eventLoop.assumeIsolated().scheduleTask(in: isDelayed ? Self.retryDelay : .zero)
    {
      [self] in
      guard client.isActive else { return }
      send(request, on: connection(for: request))
      advance()
    }
  }

  private func connection(for request: SlotRequest) -> RequestConnection? {
    let key = client.router.session.key
    if case .read(mayUseReplica: true) = request.mode, request.failedAttempts == 0 {
      if let replica = cluster.replica(of: slot, client: client.id) {
        return cluster.nodes.sharedConnection(to: replica, key.with(.reader))
      }
      client.manager.metrics.replicaFallbacks += 1
    }
    guard let node = request.redirect?.node ?? cluster.map.shard(of: slot)?.primary else {
      return nil
    }
    if request.isShared { return cluster.nodes.sharedConnection(to: node, key) }
    return inFlight == 0 ? cluster.nodes.lease(to: node, key) : nil
  }

  private func send(_ request: SlotRequest, on connection: RequestConnection?) {
    guard let connection else { return takeBack(request, .tryAgain) }
    request.send(on: connection, expect(request, on: connection, since: client.manager.cachedNow))
  }

  /// Counts a request as in flight, and returns the function that must get its outcome.
  func expect(_ request: SlotRequest, on connection: RequestConnection, since start: NIODeadline)
    -> (RequestConnection.Outcome) -> Void
  {
    inFlight += 1
    latest = (request, connection)
    let manager = client.manager
    return { [self] outcome in
      inFlight -= 1
      if inFlight == 0 { latest = nil }
      let duration = manager.cachedNow - start
      manager.metrics.replied(connection.key.role, after: duration)
      // A command that has blocked was not failing in the meantime.
      if case .reply = outcome, duration > .seconds(1) { request.failingSince = nil }
      if !request.isShared { endLease(of: connection, for: request, outcome) }
      if client.isActive { handle(outcome, of: request, from: connection.node) }
      advance()
    }
  }

  private func endLease(
    of connection: RequestConnection, for request: SlotRequest, _ outcome: RequestConnection.Outcome
  ) {
    guard case .reply(let reply) = outcome else { return }
    switch request.mode {
    case .pinning(let keep) where reply.errorText == nil:
      keep(connection, request.redirect?.isAsking == true)
    // The transaction may still be open.
    case .transaction where reply.errorText != nil: connection.close()
    default: cluster.nodes.release(connection)
    }
  }

  private func handle(
    _ outcome: RequestConnection.Outcome, of request: SlotRequest, from node: NodeAddress
  ) {
    switch outcome {
    case .reply(let reply):
      guard let redirection = request.redirection(in: reply, from: node) else {
        return complete(request, with: reply)
      }
      takeBack(request, redirection)
    case .unsent(let failure) where failure.rejectsPassword:
      fail([request], "\(failure.reason) (redis-proxy: at the node \(node))")
      isRepeating = false
      // If the password has changed everywhere, the client has to log in again.
      let key = client.router.session.key
      guard key.identity != .proxy else { return }
      client.manager.logins.check(key) { [client] result in
        if case .failure(let failure) = result, failure.rejectsPassword { client.discardInput() }
      }
    case .unsent(.refused(let error)) where !error.hasPrefix("LOADING"):
      complete(request, with: ByteBuffer(error: error))
    case .lost where !request.isRead:
      client.manager.metrics.lostCommands += 1
      request.onFailure?()
      complete(request, with: ByteBuffer(error: Self.lostError))
    case .unsent, .lost: takeBack(request, .tryAgain)
    }
  }

  /// Ends a request that has run, or may have.
  private func complete(_ request: SlotRequest, with reply: ByteBuffer) {
    if !exchange(&isRepeating, with: false), !returned.isEmpty {
      let overtaken = returned.filter(request.conflicts)
      returned.removeAll(where: request.conflicts)
      fail(
        overtaken, "TRYAGAIN redis-proxy: a later command on the same key has overtaken this one")
    }
    request.completion(reply)
  }

  /// Queues a request that has not run for another attempt, until the connect timeout has passed.
  private func takeBack(_ request: SlotRequest, _ redirection: Redirection) {
    let manager = client.manager
    let isAsking = if case .ask = redirection { true } else { false }
    // Two nodes can send a command back and forth, so only the slot's owner may say where to ask.
    let isLoop = isAsking && request.redirect?.isAsking == true
    request.redirect = isLoop ? nil : cluster.follow(redirection).map { ($0, isAsking) }
    request.failedAttempts += 1
    let since = request.failingSince ?? manager.now
    request.failingSince = since
    returned.insert(request, at: exchange(&isRepeating, with: false) ? 0 : returned.count)
    // A shard that stays down must not delay every client's commands for the other shards.
    let owner = cluster.map.shard(of: slot)?.primary
    let downtime = owner.map { cluster.nodes.downtime(of: $0, client.router.session.key) } ?? .zero
    guard max(manager.now - since, downtime) >= manager.options.connectTimeout else { return }
    let expired = exchange(&returned, with: []) + exchange(&waiting, with: [])
    manager.metrics.refusedCommands[.unreachable, default: 0] += expired.count
    fail(expired, "CLUSTERDOWN redis-proxy: slot \(slot) was unavailable for --connect-timeout")
  }

  private func fail(_ requests: [SlotRequest], _ error: String) {
    for request in requests {
      request.onFailure?()
      request.completion(ByteBuffer(error: "\(error); \(ClusterPlan.notRun)"))
    }
  }
}
