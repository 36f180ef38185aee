import Coordination
import Core
import JSON
import Kubernetes
import Logging
import PodContract
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookAdmission
@testable import PodInjection

/// The semaphore webhook without HTTP, with in-memory stores and a manual clock.
struct PermitAdmissionFixture: WebhookFixture {
  let time: ManualTime
  let queue: ScriptedQueue
  let locks: ScriptedStore
  let hook: PodAdmission
  let identity: HookIdentity

  static let template = SidecarTemplate(image: "hook:1", probePort: 65530)

  /// - Parameter locks: A shared lock store; `nil` creates one.
  init(
    _ template: SidecarTemplate = Self.template, variant: String? = nil,
    claimTTL: Duration = .seconds(120), heartbeatInterval: Duration = .seconds(30),
    staleAfter: Duration = .seconds(120),
    time: ManualTime = ManualTime(unixSeconds: Example.today),
    locks: ScriptedStore? = nil, traits: StoreTraits = .external
  ) {
    self.time = time
    self.locks = locks ?? ScriptedStore(time: time)
    identity = .atLeastSemaphore(variant: variant)
    queue = ScriptedQueue(staleAfter: staleAfter, traits: traits, time: time)
    let permits = Hook(
      permits: queue, locks: self.locks, name: "at-least", heartbeatInterval: heartbeatInterval,
      time: time,
      logger: Logger(label: "gauges") { _ in SwiftLogNoOpLogHandler() })
    let claims = ClaimProvider(hook: permits, claimTTL: claimTTL, time: time)
    hook = PodAdmission(
      identity: identity, template: template, claims: claims, time: time)
  }

  /// Expects the lock on the permit queue to be free.
  func expectNoLock(_ key: NamespacedKey = Example.key) async throws {
    #expect(try await locks.owner(key) == nil)
  }
}
