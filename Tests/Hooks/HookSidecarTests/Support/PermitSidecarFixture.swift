import Coordination
import Core
import CoreMetrics
import GrantFile
import Logging
import PodContract
import ServiceKit
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

/// A permit sidecar with in-memory stores and a manual clock.
struct PermitSidecarFixture: SidecarFixture, CustomTestStringConvertible {
  static let key = LockSidecarFixture.key
  static let uid = LockSidecarFixture.uid
  /// What the sidecar publishes while it holds a permit.
  static let unlimitedGrant = LocalGrant(term: 0)

  let time: ManualTime
  let queue: ScriptedQueue
  let locks: ScriptedStore
  let logs = LogCapture()
  let supervisors: MemorySupervisors
  let registry = PrometheusRegistry()
  let configuration: SidecarConfiguration
  let sidecar: PodSidecar

  /// - Parameters:
  ///   - token: The claim; `nil` uses a token that the store does not know.
  ///   - other: A fixture whose stores and clock to share, and also its Pod if the UID is the same.
  init(
    token: Token? = nil, length: Int = 2, uid: String = Self.uid,
    podInfo: Observed<[PodInfoFile: String]> = Observed([:]), isWithdrawable: Bool = false,
    beside other: PermitSidecarFixture? = nil,
    time: ManualTime = ManualTime(unixSeconds: LockSidecarFixture.today),
    queue: ScriptedQueue? = nil
  ) {
    self.time = other?.time ?? time
    self.queue = other?.queue ?? queue ?? ScriptedQueue(time: self.time)
    locks = other?.locks ?? ScriptedStore(time: self.time)
    configuration = SidecarConfiguration(
      key: Self.key, token: token ?? Token("never-taken"),
      gracePeriod: .seconds(10), sharedDirectory: "", isWithdrawable: isWithdrawable,
      holder: Holder(pod: "app-0", podUID: uid, node: "node-1", since: LockSidecarFixture.today))
    let capture = logs
    let samePod = other?.configuration.podUID == uid ? other : nil
    supervisors = samePod?.supervisors ?? MemorySupervisors()
    let effects = SidecarEffects(
      supervisors: supervisors, notices: LockNoticeBoard(locks.memory),
      readPodInfo: { podInfo.current[$0] })
    let configuration = configuration
    let queue = self.queue
    let locks = locks
    let clock = self.time
    sidecar = withMetricsFactory(registry) {
      PodSidecar(
        configuration: configuration,
        settings: PermitSettings(
          length: length, lockTTL: .seconds(10), heartbeatInterval: .seconds(30)),
        semaphore: Semaphore(store: queue, locks: locks, name: "at-least", time: clock),
        time: clock, hedgeTime: TimeWithoutHedges(base: clock), effects: effects,
        logger: Logger(label: "test") { _ in capture.handler })
    }
  }

  /// A sidecar whose claim the webhook has just taken.
  static func claimed(length: Int = 2) async throws -> PermitSidecarFixture {
    let time = ManualTime(unixSeconds: LockSidecarFixture.today)
    let queue = ScriptedQueue(time: time)
    let holder = Holder(pod: "app-0", owner: "ReplicaSet/app", since: LockSidecarFixture.today - 5)
    try await queue.settleNow(length: length)
    let permit = try await queue.memory.acquire(
      key, length: length, ahead: nil, as: holder, lifetime: .seconds(120), deadline: .zero)
    let token: Token = try #require(permit)
    return PermitSidecarFixture(token: token, length: length, time: time, queue: queue)
  }

  // MARK: - Observations

  var testDescription: String { "the sidecar of \(configuration.podUID)" }

  var status: SidecarStatus { sidecar.status }

  /// The permits that are bound to this Pod.
  func own() async throws -> [Permit] {
    try await queue.inFlight().filter { $0.holder?.podUID == configuration.podUID }
  }

  /// Whether the metrics contain this line.
  func exposes(_ line: String) -> Bool {
    String(decoding: registry.expose(), as: UTF8.self).split(separator: "\n")
      .contains { $0 == line }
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
