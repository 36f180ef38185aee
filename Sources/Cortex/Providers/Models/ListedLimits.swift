import Core
import LLMProtocols
import Synchronization

/// Caches the limits in one provider's list of models.
final class ListedLimits: Sendable {
  /// A local server may be restarted with another model or context size.
  private static let lifetime = Duration.seconds(300)
  private static let timeout = Duration.seconds(3)

  private let state = Mutex((limits: [String: ModelLimits](), expiry: Duration.zero))

  /// Returns nil if the list lacks the model, or has never been available.
  ///
  /// - Parameters:
  ///   - model: The provider's name for it. A server with one model responds to any name.
  ///   - fetch: Requests the list.
  func limits(of model: String?, fetch: @escaping @Sendable () async throws -> [ModelList.Model])
    async -> ModelLimits?
  {
    if state.withLock({ $0.expiry <= SystemTime().now }) {
      let models = try? await withDeadline(.now + Self.timeout, fetch)
      let limits = models.map { Dictionary($0.map { ($0.id, $0.limits) }) { first, _ in first } }
      if !Task.isCancelled {
        state.withLock { $0 = (limits ?? $0.limits, SystemTime().now + Self.lifetime) }
      }
    }
    let limits = state.withLock { $0.limits }
    return limits[model ?? ""] ?? (limits.count == 1 ? limits.first?.value : nil)
  }
}
