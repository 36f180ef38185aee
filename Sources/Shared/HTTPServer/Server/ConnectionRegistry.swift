import NIOCore
import Synchronization

/// Tracks an HTTP server's open connections and shuts them down. At the connection limit it evicts
/// (closes) idle or stalled connections to make room for new ones.
final class ConnectionRegistry: Sendable {
  /// One connection's activity. Its event loop writes it, and any thread may read it.
  final class Entry: Sendable {
    let channel: any Channel
    private let evictionTime: TimeAmount
    /// When the connection became idle, in uptime nanoseconds; 0 during a request.
    fileprivate let idleSince = Atomic<UInt64>(NIODeadline.now().uptimeNanoseconds)
    /// Since when a body or response has been waiting for the client; 0 if it is not.
    fileprivate let stalledSince = Atomic<UInt64>(0)

    init(_ channel: any Channel, evictionTime: TimeAmount) {
      self.channel = channel
      self.evictionTime = evictionTime
    }

    func markIdle(since time: NIODeadline) {
      clearStalled()
      idleSince.store(time.uptimeNanoseconds, ordering: .relaxed)
    }

    func markBusy() {
      idleSince.store(0, ordering: .relaxed)
      clearStalled()
    }

    func markStalled(since time: NIODeadline) {
      stalledSince.store(time.uptimeNanoseconds, ordering: .relaxed)
    }

    func clearStalled() { stalledSince.store(0, ordering: .relaxed) }

    /// Whether the connection is idle, or its client has stalled for the eviction time.
    ///
    /// - Parameter headStart: When the first byte of an incomplete request head arrived.
    func isEvictable(headStart: NIODeadline?) -> Bool {
      let cutoff = NIODeadline.now() - evictionTime
      if let headStart { return headStart <= cutoff }
      if idleSince.load(ordering: .relaxed) != 0 { return true }
      let since = stalledSince.load(ordering: .relaxed)
      return since != 0 && since <= cutoff.uptimeNanoseconds
    }
  }

  /// Tells a connection to close.
  struct Eviction: Sendable {
    /// If set, a busy connection declines: only its event loop knows whether a request has just
    /// begun.
    var decline: (@Sendable () -> Void)?
  }

  private struct State {
    var entries: [ObjectIdentifier: Entry] = [:]
    /// Both are `nil` unless clients authenticate. Each entry is then in one of them.
    var anonymous: ConnectionPool<Entry>?
    var authenticated: ConnectionPool<Entry>?
    var isStopping = false
  }

  private let state: Mutex<State>
  private let hasPools: Bool
  private let limit: Int
  private let evictionTime: TimeAmount

  init(_ limits: HTTPServerLimits) {
    limit = limits.connections
    evictionTime = limits.evictionTime
    var state = State()
    if let shares = limits.authentication {
      state.anonymous = ConnectionPool(limit: shares.anonymousConnections)
      state.authenticated = ConnectionPool(
        limit: limits.connections - shares.anonymousConnections,
        limitPerClient: shares.connectionsPerClient)
    }
    self.state = Mutex(state)
    hasPools = limits.authentication != nil
  }

  /// Registers a connection. Returns `nil` if the server is stopping or all connections are busy.
  ///
  /// The limit can be exceeded briefly, by evicted connections that decline or have not closed yet.
  func add(_ channel: any Channel) -> Entry? {
    let entry = Entry(channel, evictionTime: evictionTime)
    if hasPools { return addAnonymous(entry) ? entry : nil }
    let (isAdded, evicted) = state.withLock { state -> (Bool, [Entry]) in
      if state.isStopping { return (false, []) }
      var evicted: [Entry] = []
      let excess = state.entries.count + 1 - limit
      if excess > 0 {
        evicted = evictionCandidates(state.entries.values, atMost: max(excess, limit / 32))
        if evicted.isEmpty { return (false, []) }
        for entry in evicted { state.entries[ObjectIdentifier(entry.channel)] = nil }
      }
      state.entries[ObjectIdentifier(channel)] = entry
      return (true, evicted)
    }
    for entry in evicted {
      let eviction = Eviction(decline: { [self] in restore(entry) })
      entry.channel.pipeline.fireUserInboundEventTriggered(eviction)
    }
    return isAdded ? entry : nil
  }

  /// Evicts the oldest connection of the address that has most, whatever it is doing. Clients that
  /// share an address with a flood then still have time to authenticate.
  private func addAnonymous(_ entry: Entry) -> Bool {
    let address = entry.channel.remoteAddress?.ipAddress ?? ""
    return changePools { state in
      if state.isStopping { return (false, nil) }
      state.entries[ObjectIdentifier(entry.channel)] = entry
      return (true, state.anonymous?.add(entry, to: address))
    }
  }

  /// Counts a connection toward a tenant. Returns `false` if it has been evicted or closed.
  func authenticate(_ entry: Entry, client: String, tenant: String) -> Bool {
    changePools { state in
      guard state.entries[ObjectIdentifier(entry.channel)] != nil else { return (false, nil) }
      state.anonymous?.remove(entry)
      state.authenticated?.remove(entry)
      // The connection that has been idle longest goes first, and busy ones go last.
      let evicted = state.authenticated?.add(entry, to: tenant, client: client) {
        $0.idleSince.load(ordering: .relaxed) &- 1
      }
      return (true, evicted)
    }
  }

  /// Runs `change` under the lock, and closes the connection that it has evicted.
  private func changePools(_ change: (inout State) -> (isAdded: Bool, evicted: Entry?)) -> Bool {
    let (isAdded, evicted) = state.withLock { state in
      let result = change(&state)
      if let evicted = result.evicted { state.entries[ObjectIdentifier(evicted.channel)] = nil }
      return result
    }
    evicted?.channel.pipeline.fireUserInboundEventTriggered(Eviction())
    return isAdded
  }

  /// Registers a connection again that declined its eviction. Runs on its event loop.
  private func restore(_ entry: Entry) {
    let isStopping = state.withLock { state in
      state.entries[ObjectIdentifier(entry.channel)] = entry
      return state.isStopping
    }
    if isStopping {
      entry.channel.pipeline.fireUserInboundEventTriggered(ChannelShouldQuiesceEvent())
    }
  }

  func remove(_ channel: any Channel) {
    state.withLock { state in
      guard let entry = state.entries.removeValue(forKey: ObjectIdentifier(channel)) else { return }
      state.anonymous?.remove(entry)
      state.authenticated?.remove(entry)
    }
  }

  /// Returns a batch, so that a burst of new connections does not scan all entries for each one.
  private func evictionCandidates(
    _ entries: some Sequence<Entry>, atMost count: Int
  ) -> [Entry] {
    let cutoff = (NIODeadline.now() - evictionTime).uptimeNanoseconds
    var idle: [(since: UInt64, entry: Entry)] = []
    var stalled: [(since: UInt64, entry: Entry)] = []
    for entry in entries {
      let since = entry.idleSince.load(ordering: .relaxed)
      if since != 0 {
        idle.append((since, entry))
        continue
      }
      let waiting = entry.stalledSince.load(ordering: .relaxed)
      if waiting != 0, waiting <= cutoff { stalled.append((waiting, entry)) }
    }
    let chosen = idle.isEmpty ? stalled : idle
    return chosen.sorted { $0.since < $1.since }.prefix(count).map(\.entry)
  }

  /// Closes idle connections now and the others after their current response. Idempotent.
  func stop() {
    let channels = state.withLock { state -> [any Channel] in
      if state.isStopping { return [] }
      state.isStopping = true
      return state.entries.values.map(\.channel)
    }
    for channel in channels {
      channel.pipeline.fireUserInboundEventTriggered(ChannelShouldQuiesceEvent())
    }
  }

  func closeAll() {
    let channels = state.withLock { $0.entries.values.map(\.channel) }
    for channel in channels { channel.close(promise: nil) }
  }
}
