import Coordination
import Core
import Logging
import PodContract
import ServiceKit
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

/// A lock sidecar with an in-memory store, in-memory supervisors and a clock that starts at 1000 s.
struct LockSidecarFixture: SidecarFixture {
  static let key = NamespacedKey(namespace: "demo", key: "k")
  static let today = 1_795_251_600
  static let uid = "uid-0"

  let time: ManualTime
  let store: ScriptedStore
  let logs = LogCapture()
  let supervisors: MemorySupervisors
  /// Stays empty, because no test reads the metrics of a lock.
  let registry = PrometheusRegistry()
  let configuration: SidecarConfiguration
  let sidecar: PodSidecar

  /// - Parameters:
  ///   - token: The claim; `nil` uses a token that the store does not know.
  ///   - hedges: Whether overdue requests are hedged. That needs a `SteppedSidecar`.
  ///   - podInfo: The Pod's metadata; empty outside Kubernetes.
  ///   - other: A fixture whose store and clock to share, and also its Pod if the UID is the same.
  init(
    token: Token? = nil, expiration: Duration = .seconds(60),
    margin: Duration = .seconds(5),
    grace: Duration = .seconds(10), uid: String = Self.uid,
    prerequisites: [String] = [], compensatesForDrift: Bool = false, hedges: Bool = false,
    podInfo: Observed<[PodInfoFile: String]> = Observed([:]), isWithdrawable: Bool = false,
    hasUnguardedContainers: Bool = false, isInitOnly: Bool = false,
    beside other: LockSidecarFixture? = nil,
    time: ManualTime = ManualTime(unixSeconds: LockSidecarFixture.today),
    store: ScriptedStore? = nil
  ) {
    self.time = other?.time ?? time
    self.store = other?.store ?? store ?? ScriptedStore(time: self.time)
    configuration = SidecarConfiguration(
      key: Self.key, token: token ?? Token("never-taken"),
      gracePeriod: grace, sharedDirectory: "", prerequisiteDirectories: prerequisites,
      isWithdrawable: isWithdrawable, hasUnguardedContainers: hasUnguardedContainers,
      isInitOnly: isInitOnly,
      holder: Holder(pod: "app-0", podUID: uid, node: "node-1", since: Self.today))
    let capture = logs
    let samePod = other?.configuration.podUID == uid ? other : nil
    supervisors = samePod?.supervisors ?? MemorySupervisors()
    let effects = SidecarEffects(
      supervisors: supervisors, notices: LockNoticeBoard(self.store.memory),
      readPodInfo: { podInfo.current[$0] })
    sidecar = PodSidecar(
      configuration: configuration,
      timing: LockTiming(
        expiration: expiration, fenceMargin: margin,
        compensatesForDrift: compensatesForDrift),
      store: self.store, time: self.time,
      hedgeTime: hedges ? nil : TimeWithoutHedges(base: self.time), effects: effects,
      logger: Logger(label: "test") { _ in capture.handler })
  }

  /// A sidecar whose claim the webhook has just taken.
  static func claimed(
    expiration: Duration = .seconds(60), margin: Duration = .seconds(5),
    grace: Duration = .seconds(10)
  ) async throws -> LockSidecarFixture {
    let time = ManualTime(unixSeconds: LockSidecarFixture.today)
    let store = ScriptedStore(time: time)
    let holder = Holder(pod: "app-0", owner: "ReplicaSet/app", since: today - 5)
    let result = try await store.memory.acquire(
      key, as: holder, ttl: .seconds(120), deadline: .zero)
    guard case .granted(let grant) = result else { throw UnexpectedStoreResult() }
    return LockSidecarFixture(
      token: grant.token, expiration: expiration, margin: margin,
      grace: grace, time: time, store: store)
  }

  // MARK: - Observations

  var status: SidecarStatus { sidecar.status }

  func owner() async throws -> LockOwnership? { try await store.owner(Self.key) }

  /// Makes another Pod hold the lock, releasing it first if necessary.
  @discardableResult
  func occupy(ttl: Duration = .seconds(30)) async throws -> Token {
    if let record = try await owner()?.record {
      store.memory.releaseInBackground(Self.key, token: record.token, podUID: record.holder?.podUID)
    }
    let holder = Holder(pod: "other-1", podUID: "other-uid", since: Self.today)
    let result = try await store.memory.acquire(Self.key, as: holder, ttl: ttl, deadline: .zero)
    guard case .granted(let grant) = result else { throw UnexpectedStoreResult() }
    return grant.token
  }
}
