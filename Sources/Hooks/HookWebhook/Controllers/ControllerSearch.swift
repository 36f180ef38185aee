import Core
import Kubernetes
import Logging
import PodContract

/// Finds the controllers that lack guarded Pods, whose refusals this replica cannot have seen: those
/// during an outage, by another leader, or by an earlier admission step.
struct ControllerSearch: Sendable {
  /// The least time between two searches that wake controllers.
  private static let minimumInterval = Duration.seconds(30)
  /// How often the leader only reports them.
  private static let reportInterval = Duration.seconds(600)

  let queries: QueryResolver
  let cache: ClusterCache
  let time: any TimeSource
  let logger: Logger

  /// The pause after a number of failed searches in a row. It stays short during an outage, because
  /// the controllers that were refused before it wait for the first search after it.
  static func delay(after error: KubernetesError, retry: Int) -> Duration {
    let isLasting = [.configuration, .forbidden, .malformed, .tooLarge].contains(error.kind)
    return Backoff(.seconds(1) ... .seconds(isLasting ? 300 : 10)).delay(forRetry: retry)
  }

  /// Searches at the start and after each of the cache's gaps, until the task is cancelled.
  func run() async throws {
    var searchedAt = -1
    while true {
      let gapCount = try? await time.withDeadline(time.now + Self.reportInterval) { [searchedAt] in
        try await cache.gaps.first { $0 > searchedAt ? $0 : nil }
      }
      try Task.checkCancellation()
      if let gapCount {
        searchedAt = gapCount
        try await searchUntilDone()
        try await time.sleep(for: Self.minimumInterval)
      } else if cache.leaderSince != nil {
        try? await search(wakes: false)
      }
    }
  }

  private func searchUntilDone() async throws {
    var retry = 0
    var lastKind: KubernetesError.Kind?
    while true {
      do {
        return try await search(wakes: true)
      } catch {
        try Task.checkCancellation()
        logger.warning("controllers could not be listed", metadata: ["reason": "\(error)"])
        // An API server that is starting can refuse requests for a moment.
        retry = exchange(&lastKind, with: error.kind) == error.kind ? retry + 1 : 0
        try await time.sleep(for: Self.delay(after: error, retry: retry))
      }
    }
  }

  private func search(wakes: Bool) async throws(KubernetesError) {
    try await WorkloadClient(queries.client).list { controller in
      guard case .lacksPods(let key, _?) = queries.state(of: controller) else { return }
      queries.controllerReads.record(
        byteCount: controller.byteCount, of: controller.reference, now: time.now)
      cache.updateSuspects(of: key) {
        $0.add(controller.reference, for: key, waitingFor: wakes ? .zero : nil, now: time.now)
      }
    }
  }
}
