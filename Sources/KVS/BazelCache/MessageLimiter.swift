import Core
import ObjectStore

/// Bounds the memory of parsed messages, by letting only a few requests hold a large one.
struct MessageLimiter: Sendable {
  /// The size of the largest message that needs no permit, in bytes.
  static let smallBytes = 64 << 10
  private static let timeout = Duration.seconds(30)

  private let permits = AsyncSemaphore(concurrency: 2)

  /// Runs `body`, which holds a message of `size` bytes.
  ///
  /// - Throws: `busy` if other large messages take too long, or the error of `body`.
  func withMessage<Value>(ofSize size: Int, _ body: () async throws -> Value) async throws -> Value
  {
    if size <= Self.smallBytes { return try await body() }
    do {
      try await permits.acquire(until: .now + Self.timeout)
    } catch {
      if Task.isCancelled { throw ObjectStoreError.cancelled }
      throw ObjectStoreError(.busy, "the outputs of other large actions are being checked")
    }
    defer { permits.release() }
    return try await body()
  }
}
