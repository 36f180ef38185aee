import Core
import LocalServers

/// A simulated controller that keeps at most one Pod of a Deployment or Job, and retries when
/// admission refuses it.
package final class Workload: Sendable {
  struct State: Sendable {
    var events: [Event] = []
    var isWanted = true
    var isOver = false
  }

  package enum Event: Sendable {
    case refused(PodRefusal, at: ContinuousClock.Instant)
    case created(RunningPod)
    /// The Pod of a Job has succeeded. A Pod that failed is replaced.
    case finished(at: ContinuousClock.Instant)
  }

  package let manifest: Manifest
  let state = Observed(State())
  private let kubelet: LocalKubelet

  init(_ manifest: Manifest, kubelet: LocalKubelet) {
    self.manifest = manifest
    self.kubelet = kubelet
  }

  package var name: String { manifest.name }

  /// The Pods created so far, oldest first.
  package var pods: [RunningPod] { state.current.pods }

  /// All refusals so far.
  package var refusals: [PodRefusal] {
    state.current.refusals
  }

  /// Waits until the `count`-th Pod has been admitted.
  package func pod(
    _ count: Int = 1, within limit: Duration = .seconds(120)
  ) async throws -> RunningPod {
    try await withDeadline(limit, "\(name) has a Pod") { [state] in
      try await state.first { $0.pods.count >= count ? $0.pods[count - 1] : nil }
    }
  }

  /// Waits for the first refusal after the first `count` ones.
  package func refusal(
    after count: Int = 0, within limit: Duration = .seconds(120)
  ) async throws -> PodRefusal {
    try await withDeadline(limit, "\(name) is refused a Pod") { [state] in
      try await state.first { $0.refusals.count > count ? $0.refusals[count] : nil }
    }
  }

  /// Waits until the Job is done.
  package func finish(within limit: Duration = .seconds(120)) async throws {
    try await withDeadline(limit, "\(name) is done") { [state] in
      try await state.first { state in
        if case .finished = state.events.last { true } else { nil }
      }
    }
  }

  /// Deletes the Pod gracefully without replacing it (`replicas: 0`).
  package func scaleDown() async throws {
    state.update { $0.isWanted = false }
    try await pods.last?.delete()
  }

  /// Resumes creating Pods.
  package func scaleUp() {
    state.update { $0.isWanted = true }
  }

  // MARK: The controller

  /// Creates a Pod whenever one is wanted and none exists. A Pod whose node died still exists: it
  /// takes minutes until Kubernetes evicts it.
  func control() async {
    while !Task.isCancelled {
      guard (try? await state.first(where: { $0.isWanted ? true : nil })) != nil else { return }
      guard let pod = await create() else { continue }
      guard (try? await pod.state.first(where: Self.isStopped)) != nil else { return }
      if pod.events.contains(where: { $0.event == .nodeDied }) || manifest.kind == .pod { return }
      if manifest.kind == .job, pod.phase == .succeeded {
        state.update { $0.events.append(.finished(at: .now)) }
        return
      }
    }
  }

  @Sendable private static func isStopped(_ state: PodState) -> Bool? {
    state.events.last?.event == .stopped ? true : nil
  }

  /// Retries until a Pod is admitted. Returns `nil` if the workload is scaled down first.
  private func create() async -> RunningPod? {
    var backoff = Backoff(initial: .milliseconds(10), maximum: kubelet.settings.creationBackoff)
    while state.current.isWanted, !Task.isCancelled {
      do {
        let pod = try await kubelet.create(manifest)
        state.update { $0.events.append(.created(pod)) }
        return pod
      } catch let refusal as PodRefusal {
        state.update { $0.events.append(.refused(refusal, at: .now)) }
      } catch {
        let refusal = PodRefusal(code: 500, message: "\(error)")
        state.update { $0.events.append(.refused(refusal, at: .now)) }
      }
      try? await Task.sleep(for: backoff.next())
    }
    return nil
  }
}

extension Workload.State {
  var refusals: [PodRefusal] {
    events.compactMap { if case .refused(let refusal, _) = $0 { refusal } else { nil } }
  }

  var pods: [RunningPod] {
    events.compactMap { if case .created(let pod) = $0 { pod } else { nil } }
  }
}
