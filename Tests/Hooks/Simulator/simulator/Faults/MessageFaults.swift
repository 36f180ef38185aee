/// Delays, repeats and drops messages.
///
/// Most messages are polls, so faults at random would seldom meet a release. A *trap* therefore
/// waits for the next message of one kind, and a rare kind is as likely to be chosen as a common
/// one. In the same way, a late message often arrives just after a chosen kind of event.
// Confined to the scheduler's thread.
final class MessageFaults: @unchecked Sendable {
  private enum Effect {
    case late, repeated, lost, reset
    /// The message is on time, but its client is paused and the client's other requests are late.
    case stalled
  }

  /// What happens to the client while it waits.
  private enum Strike {
    case none, pause, crash
  }

  private struct Trap {
    let kind: Network.MessageKind
    var effect = oneOf(Effect.late, .late, .late, .stalled, .repeated, oneOf(.lost, .reset))
    let strike = oneOf(Strike.none, .pause, .crash)
    /// The probability that it also affects each copy of a request that goes to several servers.
    let spread = oneOf(0, 0.5, 1)
    /// The probability that a message of its kind springs it.
    var eagerness = oneOf(0.25, 0.7)
    /// Whether it springs only while an application runs, when a grant is at best a minority's.
    var needsHolder = false
    var isSet = false
  }

  /// Drops one kind of a machine's messages until an instant.
  struct Filter {
    let operation: String
    let isReply: Bool
    let client: Machine
    let end: Duration
    /// Whether it only delays the next such message until then.
    let delaysOne: Bool
  }

  /// When a late message goes on: after an event, or at the latest at an instant.
  private struct Arrival {
    let event: Network.MessageKind?
    let deadline: Duration
  }

  /// Makes a holder leave, so that a late message need not wait long for its event.
  var provokeHandover: () -> Void = {}
  var hasHolder: () -> Bool = { false }
  private(set) var pausedClients = 0
  private var scope: FaultScope?
  private let lifetime: Duration
  private let world: World
  private let statistics: Statistics
  private var kinds: [Network.MessageKind] = []
  private var seen: Set<Network.MessageKind> = []
  private var traps: [Trap] = []
  private var lastSprung: (trap: Trap, client: SimulatedProcess, at: Duration, arrival: Arrival)?
  private var triggers: [(event: Network.MessageKind, host: Host?, hold: Network.Hold)] = []
  private var slowClient: (machine: Machine?, delay: Duration, end: Duration)?
  private var filters: [Filter] = []
  private var unreliable: [(host: Host, probability: Double, end: Duration)] = []

  /// - Parameter lifetime: How long a lock or permit lasts. Delays of about that length matter
  ///   most.
  init(lifetime: Duration, _ statistics: Statistics, in world: World) {
    self.lifetime = lifetime
    self.statistics = statistics
    self.world = world
  }

  /// Chooses a few new traps, most of them for sidecars. None is set yet.
  func chooseTraps(in scope: FaultScope) {
    self.scope = scope
    let ofSidecars = kinds.filter { $0.client == .sidecar }
    traps = (0..<oneOf(1, 2, 3, 8)).compactMap { _ in
      oneOf(ofSidecars, ofSidecars, kinds).randomElement().map { Trap(kind: $0) }
    }
  }

  /// Chooses one trap, which pauses a client just after a server has granted it something. That is
  /// the best known hazard of a lock.
  func aimAtGrants(in scope: FaultScope) {
    self.scope = scope
    traps = [
      Trap(kind: .grant, effect: .stalled, eagerness: 0.4, needsHolder: .random(probability: 0.7))
    ]
  }

  func setTrap() {
    if let index = traps.indices.randomElement() { traps[index].isSet = true }
  }

  /// Affects a share of all messages to and from a server.
  func makeUnreliable(_ host: Host, for duration: Duration) {
    unreliable.removeAll { $0.end <= world.now }
    unreliable.append((host, oneOf(0.05, 0.2, 0.5), world.now + duration))
  }

  /// Delays every reply to one machine, or with nil to all.
  func delayReplies(to machine: Machine?, by delay: Duration, for duration: Duration) {
    slowClient = (machine, delay, world.now + duration)
  }

  func add(_ filter: Filter) { filters = filters.filter { world.now < $0.end } + [filter] }

  func removeTraps() { traps = [] }

  // MARK: Messages

  /// Call this when a message is sent.
  func fate(of kind: Network.MessageKind, on connection: Connection) -> Network.Fate {
    if seen.insert(kind).inserted { kinds.append(kind) }
    didHappen(kind, at: connection.host)
    if let index = filters.firstIndex(where: {
      world.now < $0.end && $0.client === connection.client.machine
        && $0.operation == kind.operation && $0.isReply == kind.isReply
    }) {
      guard filters[index].delaysOne else { return .lost }
      let arrival = Arrival(event: nil, deadline: filters.remove(at: index).end)
      return apply(.late, to: kind, on: connection, arrival)
    }
    if let (machine, delay, end) = slowClient, world.now < end, kind.isReply,
      machine == nil || connection.client.machine === machine
    {
      statistics.affectedMessages += 1
      return .late(hold(until: Arrival(event: nil, deadline: world.now + delay), at: nil))
    }
    guard let scope, world.now < scope.end, scope.includes(connection) else { return .delivered }
    if let (trap, client, instant, arrival) = lastSprung, client === connection.client,
      instant == world.now, trap.kind == kind, .random(probability: trap.spread)
    {
      return apply(trap.effect, to: kind, on: connection, arrival)
    }
    // While a client is paused, the others must get on, so that it resumes in a changed world.
    if pausedClients == 0,
      let index = traps.firstIndex(where: { $0.isSet && kind.matches($0.kind) }),
      !traps[index].needsHolder || hasHolder(), .random(probability: traps[index].eagerness)
    {
      traps[index].isSet = false
      return spring(traps[index], on: connection, scope)
    }
    for (host, probability, end) in unreliable where host === connection.host && world.now < end {
      guard .random(probability: probability) else { continue }
      let arrival = Arrival(
        event: nil, deadline: world.now + scope.limit(.random(seconds: 0.01...60)))
      return apply(oneOf(.late, .late, .repeated, .lost, .reset), to: kind, on: connection, arrival)
    }
    return .delivered
  }

  /// Call this when a request is about to arrive. Returns its hold if its client has just stalled.
  func stall(_ kind: Network.MessageKind, on connection: Connection) -> Network.Hold? {
    guard let (trap, client, instant, arrival) = lastSprung, trap.effect == .stalled,
      client === connection.client, client.isPaused, world.now - instant < .milliseconds(50),
      case .late(let hold) = apply(.late, to: kind, on: connection, arrival)
    else { return nil }
    return hold
  }

  /// - Parameter host: The server of a message, or nil for an event that concerns all.
  func didHappen(_ event: Network.MessageKind, at host: Host?) {
    if triggers.isEmpty { return }
    triggers.removeAll { $0.hold.isReleased }
    for trigger in triggers where event.matches(trigger.event) {
      guard host == nil || trigger.host == nil || host === trigger.host else { continue }
      world.after(.random(seconds: 0.000_001...oneOf(0.001, 1))) { trigger.hold.release() }
    }
  }

  private func spring(_ trap: Trap, on connection: Connection, _ scope: FaultScope) -> Network.Fate
  {
    let anyEvent = oneOf(nil, nil, .applicationStart, .release, kinds.randomElement())
    let event = trap.kind == .grant ? oneOf(.release, anyEvent) : anyEvent
    let delay =
      event == nil
      ? oneOf(.random(seconds: 0.01...60), lifetime * .random(in: 0...1.5)) : lifetime * 1.5
    let arrival = Arrival(event: event, deadline: world.now + scope.limit(delay))
    if event == .release, scope.spared.isEmpty, trap.kind == .grant || .random(probability: 0.3) {
      let delay = lifetime * .random(in: 0.3...1)
      if world.now + delay < scope.end { world.after(delay, provokeHandover) }
    }
    let client = connection.client
    lastSprung = (trap, client, world.now, arrival)
    if trap.effect != .stalled { statistics.faults += 1 }
    if client.role != .server, scope.includes(client) {
      strike(client, trap.effect == .stalled ? .pause : trap.strike, until: arrival, scope)
    }
    return apply(trap.effect, to: trap.kind, on: connection, arrival)
  }

  private func apply(
    _ effect: Effect, to kind: Network.MessageKind, on connection: Connection, _ arrival: Arrival
  ) -> Network.Fate {
    if effect == .stalled { return .delivered }
    statistics.affectedMessages += 1
    let route = [connection.client.name, connection.host.name]
    let subject =
      "\(kind) from \((kind.isReply ? route.reversed() : route).joined(separator: " to "))"
    world.timeline.record("fault", "\(subject) is \(effect)")
    if effect == .lost { return .lost }
    if effect == .reset { return .reset }
    let hold = hold(until: arrival, at: connection.host)
    hold.onRelease { [world] in world.timeline.record("network", "\(subject) goes on") }
    return effect == .late ? .late(hold) : .repeated(hold)
  }

  private func hold(until arrival: Arrival, at host: Host?) -> Network.Hold {
    let hold = Network.Hold()
    if let event = arrival.event { triggers.append((event, host, hold)) }
    world.after(arrival.deadline - world.now) { hold.release() }
    return hold
  }

  /// Acts a moment later, when the client has sent the other requests of its step.
  private func strike(
    _ client: SimulatedProcess, _ strike: Strike, until arrival: Arrival, _ scope: FaultScope
  ) {
    guard strike != .none else { return }
    statistics.faults += 1
    world.after(.microseconds(1)) { [self] in
      world.timeline.record("fault", "\(client.name) \(strike == .crash ? "crashes" : "is paused")")
      if strike == .crash { return client.kill() }
      client.pause()
      pausedClients += 1
      hold(until: arrival, at: nil).onRelease { [self] in
        world.after(scope.limit(.random(seconds: 0.005...3))) { [self] in
          pausedClients -= 1
          world.timeline.record(client.name, "resumes")
          client.resume()
        }
      }
    }
  }
}

extension Network.MessageKind {
  static let applicationStart = Self(operation: "an application's start")
  /// Stands for the replies with which the stores confirm that they have given out a lock or
  /// permit.
  fileprivate static let grant = Self(operation: "a grant")
  /// Stands for the replies with which they confirm that they have freed one.
  fileprivate static let release = Self(operation: "a release")

  fileprivate func matches(_ other: Self) -> Bool {
    guard other == .grant || other == .release else { return self == other }
    guard outcome == "1" || outcome == "true" || outcome == "200" else { return false }
    let operations =
      other == .grant
      ? ["acquire", "pop", "Txn(if: put, delete)", "Txn(if: delete, put)", "/v1/permits/pop"]
      : [
        "release", "Txn(if: delete)", "Txn(if: delete, put)", "/v1/locks/release",
        "/v1/permits/release",
      ]
    return operations.contains(operation)
  }
}
