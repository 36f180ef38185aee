import Coordination
import Core
import CoreMetrics
import Logging
import ServiceKit
import ServiceLifecycle
import TestSupport
import Testing

@testable import PodHook

/// A permit sidecar with in-memory stores and a manual clock.
struct PermitSidecarFixture: CustomTestStringConvertible {
  static let key = LockSidecarFixture.key
  static let uid = LockSidecarFixture.uid

  let time: ManualTime
  let queue: ScriptedQueue
  let locks: ScriptedStore
  let logs = LogCapture()
  let marker: MemoryMarker
  let supervisors: MemorySupervisors
  /// The exit codes that the sidecar requested.
  let exits = MemoryExits()
  let registry = PrometheusRegistry()
  let configuration: SidecarConfiguration
  let sidecar: PermitSidecar

  /// - Parameters:
  ///   - token: The claim; `nil` uses a token that the store does not know.
  ///   - other: A fixture whose stores and clock to share, and also its Pod if the UID is the same.
  init(
    token: Token? = nil, length: Int = 2, fence: Fence = .restartAll,
    usesNativeSidecar: Bool = true,
    grace: Duration = .seconds(10), uid: String = Self.uid,
    beside other: PermitSidecarFixture? = nil,
    time: ManualTime = ManualTime(), queue: ScriptedQueue? = nil,
    wallClock: @escaping @Sendable () -> Int = { LockSidecarFixture.today }
  ) {
    self.time = other?.time ?? time
    self.queue = other?.queue ?? queue ?? ScriptedQueue(time: self.time)
    locks = other?.locks ?? ScriptedStore(time: self.time)
    configuration = SidecarConfiguration(
      key: Self.key, token: token ?? Token("never-taken"), fence: fence,
      usesNativeSidecar: usesNativeSidecar,
      gracePeriod: grace,
      holder: Holder(pod: "app-0", podUID: uid, node: "node-1", since: LockSidecarFixture.today))
    let capture = logs
    let samePod = other?.configuration.podUID == uid ? other : nil
    marker = samePod?.marker ?? MemoryMarker()
    supervisors = samePod?.supervisors ?? MemorySupervisors()
    var effects = SidecarEffects()
    if fence == .supervisor {
      effects.supervisors = supervisors
    } else {
      effects.marker = usesNativeSidecar ? marker : nil
    }
    effects.exit = { [exits] in exits.note($0) }
    let (configuration, queue, locks) = (configuration, self.queue, locks)
    let clock = self.time
    let settled = effects
    sidecar = withMetricsFactory(registry) {
      PermitSidecar(
        configuration: configuration,
        settings: PermitSettings(
          length: length, lockTTL: .seconds(10), heartbeatInterval: .seconds(30)),
        semaphore: Semaphore(store: queue, locks: locks, name: "at-least", time: clock),
        time: clock, wallClock: wallClock, effects: settled,
        logger: Logger(label: "test") { _ in capture.handler })
    }
  }

  /// A sidecar whose claim the webhook has just taken.
  static func claimed(
    length: Int = 2, fence: Fence = .restartAll, usesNativeSidecar: Bool = true,
    grace: Duration = .seconds(10)
  ) async throws -> PermitSidecarFixture {
    let time = ManualTime()
    let queue = ScriptedQueue(time: time)
    let holder = Holder(pod: "app-0", owner: "ReplicaSet/app", since: LockSidecarFixture.today - 5)
    try await queue.settleNow(length: length)
    let permit = try await queue.memory.pop(
      key, length: length, ahead: nil, as: holder, lifetime: .seconds(120), deadline: .zero)
    let token: Token = try #require(permit)
    return PermitSidecarFixture(
      token: token, length: length, fence: fence, usesNativeSidecar: usesNativeSidecar,
      grace: grace, time: time,
      queue: queue)
  }

  /// Runs the sidecar until it ends by itself or `body` has triggered the shutdown.
  func run(_ body: (ServiceGroup) async throws -> Void) async throws -> ServiceOutcome {
    try await ServiceOutcome.of(sidecar, during: body)
  }

  /// Runs the sidecar until it sleeps, then cancels it without a release.
  func crash() async {
    await withTaskGroup(of: Void.self) { group in
      group.addTask { try? await sidecar.run() }
      await time.settle()
      group.cancelAll()
    }
  }

  // MARK: - Observations

  var testDescription: String { "the sidecar of \(configuration.podUID)" }

  var isHeld: Bool { sidecar.status.lease(at: time.now) != nil }
  var isReady: Bool { isHeld && sidecar.status.isGateOpen }

  /// The permits that are bound to this Pod.
  func own() async throws -> [Permit] {
    try await queue.inFlight().filter { $0.holder?.podUID == configuration.podUID }
  }

  /// Whether the metrics contain this line.
  func exposes(_ line: String) -> Bool {
    String(decoding: registry.expose(), as: UTF8.self).split(separator: "\n")
      .contains { $0 == line }
  }

  /// The value of a metric without labels.
  func value(_ metric: String) -> Double? {
    String(decoding: registry.expose(), as: UTF8.self).split(separator: "\n")
      .first { $0.hasPrefix(metric + " ") }
      .flatMap { Double($0.dropFirst(metric.count + 1)) }
  }

  // MARK: - Faults

  /// Fails heartbeats until the permit is reclaimed, and then recovers. If `isTaken`, other Pods
  /// acquire all free permits.
  @discardableResult
  func expirePermit(length: Int = 2, isTaken: Bool) async throws -> [Token] {
    await time.settle()
    queue.fail(.heartbeat)
    time.advance(by: queue.staleAfter + .seconds(1))
    await time.settle()
    let others = isTaken ? try await queue.occupy(length: length) : []
    if !isTaken { try await queue.settleNow(length: length) }
    queue.recover()
    return others
  }
}
