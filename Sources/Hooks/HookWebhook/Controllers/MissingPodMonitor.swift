import Core
import JSON
import Kubernetes
import PodContract
import PodInjection
import Synchronization

/// Exports the keys whose controllers lack Pods, with the outcome of their last admission.
///
/// Each replica follows the controllers that it has heard of, until they have all their Pods.
final class MissingPodMonitor: Sendable {
  private struct Suspect {
    /// Nil if the annotations are invalid.
    var key: NamespacedKey?
    /// Nil if this replica has seen no admission.
    var outcome: AdmissionOutcome?
    var dueAt: Duration
    /// Set once the controller is known to lack Pods.
    var series: KeyGauges.Series?
  }

  /// How often a suspect is read. The first delay lets its status show a Pod that was admitted.
  private static let interval = Duration.seconds(20)
  private static let tick = Duration.seconds(5)
  private static let readsPerTick = 100
  private static let maximumPerNamespace = 200

  private let identity: HookIdentity
  private let read: @Sendable (ControllerReference) async throws -> PodController?
  private let isHeldElsewhere: @Sendable (NamespacedKey) async -> Bool
  private let time: any TimeSource
  private let gauges = KeyGauges("key_controllers_lacking_pods")
  /// By namespace.
  private let suspects = Mutex<[String: [ControllerReference: Suspect]]>([:])

  /// - Parameters:
  ///   - read: Returns nil for a controller that is gone or of an unknown kind.
  ///   - isHeldElsewhere: Whether another cluster runs the application, so that no Pod is missed.
  init(
    _ identity: HookIdentity, time: any TimeSource,
    read: @escaping @Sendable (ControllerReference) async throws -> PodController?,
    isHeldElsewhere: @escaping @Sendable (NamespacedKey) async -> Bool
  ) {
    self.identity = identity
    self.time = time
    self.read = read
    self.isHeldElsewhere = isHeldElsewhere
  }

  /// Follows a controller that may lack Pods, unless too many of its namespace are followed.
  func follow(_ controller: ControllerReference, key: NamespacedKey?, outcome: AdmissionOutcome?) {
    // Jobs come and go too fast to be read for nothing.
    guard !controller.kind.isEmpty, controller.kind != "Job" || outcome?.isAllowed != true else {
      return
    }
    suspects.withLock { suspects in
      let known = suspects[controller.namespace]?[controller]
      guard known != nil || suspects[controller.namespace]?.count ?? 0 < Self.maximumPerNamespace
      else { return }
      suspects[controller.namespace, default: [:]][controller] = Suspect(
        key: key, outcome: outcome ?? known?.outcome,
        dueAt: known?.dueAt ?? time.now + Self.interval, series: known?.series)
    }
  }

  /// Runs until the task is cancelled.
  func run() async throws {
    while true {
      try await time.sleep(for: Self.tick)
      gauges.replace(with: await check())
    }
  }

  /// Reads the suspects that are due, and returns the number that lack Pods.
  func check() async -> [KeyGauges.Series: Int] {
    let now = time.now
    let due = suspects.withLock { $0.values.joined().filter { $0.value.dueAt <= now } }
      .sorted { $0.value.dueAt < $1.value.dueAt }.prefix(Self.readsPerTick)
    // After a failure, the suspect stays as it was.
    await concurrentForEach(due.map(\.key)) { try? await self.verify($0) }
    let series = suspects.withLock { $0.values.joined().compactMap(\.value.series) }
    return Dictionary(series.map { ($0, 1) }, uniquingKeysWith: +)
  }

  private func verify(_ reference: ControllerReference) async throws {
    let namespace = reference.namespace
    suspects.withLock { $0[namespace]?[reference]?.dueAt = time.now + Self.interval }
    let controller = try await read(reference)
    let annotations = controller?.lacksPods == true ? controller?.podAnnotations : nil
    let isGuarded = try annotations?.field(identity.guardAnnotation)?.string == "true"
    let key = NamespacedKey(
      namespace: namespace, key: try annotations?.field(identity.keyAnnotation)?.string ?? "")
    let isExcused = isGuarded ? await isHeldElsewhere(key) : false
    suspects.withLock { suspects in
      guard var suspect = suspects[namespace]?[reference] else { return }
      let outcome = suspect.outcome?.rawValue ?? "not_called"
      suspect.series = isExcused ? nil : .init(suspect.key ?? key, outcome: outcome)
      suspects[namespace]?[reference] = isGuarded ? suspect : nil
      if suspects[namespace]?.isEmpty == true { suspects[namespace] = nil }
    }
  }
}
