/// Delays, repeats and drops messages.
///
/// Most messages are polls, so faults at random would seldom meet a release. A *trap* therefore waits
/// for the next message of one kind, and every kind that has been seen is equally likely. In the same
/// way, a late message often arrives just after a chosen kind of event.
// Confined to the scheduler's thread.
final class MessageFaults: @unchecked Sendable {
  enum Effect: CaseIterable {
    case late, repeated, lost, reset
  }

  private struct Trigger {
    let kind: Network.MessageKind
    let host: Host
    let hold: Network.Hold
  }

  private static let maximumTraps = 6

  /// Nil between periods of faults.
  var scope: FaultScope? {
    didSet { traps = [] }
  }
  private let world: World
  private let statistics: Statistics
  private var messageKinds: [Network.MessageKind] = []
  private var eventKinds: [Network.MessageKind] = []
  private var seen: Set<Network.MessageKind> = []
  private var traps: [(kind: Network.MessageKind, effect: Effect)] = []
  /// The last trap that was sprung. It also affects what its victim sends to other servers at once.
  private var burst: (kind: Network.MessageKind, client: SimulatedProcess, at: Int, effect: Effect)?
  private var triggers: [Trigger] = []
  private var unreliable: [(host: Host, probability: Double, end: Duration)] = []

  init(_ statistics: Statistics, in world: World) {
    self.statistics = statistics
    self.world = world
  }

  func setTrap(_ effect: Effect) {
    guard let kind = messageKinds.randomElement() else { return }
    if traps.count == Self.maximumTraps { traps.removeFirst() }
    traps.append((kind, effect))
  }

  /// Affects a share of all messages to and from a server.
  func makeUnreliable(_ host: Host, for duration: Duration) {
    unreliable.removeAll { $0.end <= world.now }
    unreliable.append((host, oneOf(0.05, 0.2, 0.5), world.now + duration))
  }

  func fate(of kind: Network.MessageKind, on connection: Connection) -> Network.Fate {
    if seen.insert(kind).inserted {
      messageKinds.append(kind)
      if !kind.isReply { eventKinds.append(kind) }
    }
    guard let scope, world.now < scope.end, scope.includes(connection) else { return .delivered }
    let instant = world.scheduler.microseconds
    if let burst, burst.at == instant, burst.kind == kind, burst.client === connection.client {
      return .random() ? apply(burst.effect, to: kind, on: connection, scope) : .delivered
    }
    if let index = traps.firstIndex(where: { $0.kind == kind }), .random() {
      let effect = traps.remove(at: index).effect
      burst = (kind, connection.client, instant, effect)
      statistics.faults += 1
      let fate = apply(effect, to: kind, on: connection, scope)
      strikeClient(of: connection, after: fate, scope)
      return fate
    }
    for (host, probability, end) in unreliable where host === connection.host && world.now < end {
      guard .random(probability: probability) else { continue }
      return apply(oneOf(.late, .late, .repeated, .lost, .reset), to: kind, on: connection, scope)
    }
    return .delivered
  }

  /// - Parameter host: The server of a message, or nil for an event that concerns all.
  func didHappen(_ kind: Network.MessageKind, at host: Host?) {
    if host == nil, seen.insert(kind).inserted { eventKinds.append(kind) }
    if triggers.isEmpty { return }
    for trigger in triggers where trigger.kind == kind && (host ?? trigger.host) === trigger.host {
      world.after(.random(seconds: 0.000_001...0.05)) { trigger.hold.release() }
    }
    triggers.removeAll { $0.hold.isReleased }
  }

  private func apply(
    _ effect: Effect, to kind: Network.MessageKind, on connection: Connection, _ scope: FaultScope
  ) -> Network.Fate {
    statistics.affectedMessages += 1
    let route = [connection.client.name, connection.host.name]
    let subject =
      "\(kind) from \((kind.isReply ? route.reversed() : route).joined(separator: " to "))"
    world.timeline.record("fault", "\(subject) is \(effect)")
    switch effect {
    case .lost: return .lost
    case .reset: return .reset
    case .late, .repeated:
      let hold = Network.Hold()
      var delay = Duration.random(seconds: 0.01...60)
      if .random(), let trigger = eventKinds.randomElement() {
        triggers.append(Trigger(kind: trigger, host: connection.host, hold: hold))
        delay = .random(seconds: 5...120)
      }
      world.after(scope.limit(delay)) { hold.release() }
      hold.onRelease { [world] in world.timeline.record("network", "\(subject) goes on") }
      return effect == .late ? .late(hold) : .repeated(hold)
    }
  }

  /// Sometimes pauses or kills the client while its request is open.
  private func strikeClient(
    of connection: Connection, after fate: Network.Fate, _ scope: FaultScope
  ) {
    let client = connection.client
    guard client.role != .server, scope.includes(client), .random() else { return }
    statistics.faults += 1
    world.after(.microseconds(1)) { [world] in
      guard case .late(let hold) = fate, .random(probability: 0.7) else {
        world.timeline.record("fault", "\(client.name) crashes")
        return client.kill()
      }
      world.timeline.record("fault", "\(client.name) is paused")
      client.pause()
      hold.onRelease {
        world.after(scope.limit(.random(seconds: 0.005...10))) {
          world.timeline.record(client.name, "resumes")
          client.resume()
        }
      }
    }
  }
}
