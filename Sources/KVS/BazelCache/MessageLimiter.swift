import Core

/// Bounds the memory of parsed messages, by letting fewer requests hold one the larger it is.
struct MessageLimiter: Sendable {
  /// The size of the largest message that needs no permit, in bytes.
  static let smallBytes = 64 << 10

  private let upToOneMebibyte = AsyncSemaphore(concurrency: 16)
  private let larger = AsyncSemaphore(concurrency: 2)

  /// Runs `body`, which holds a message of `size` bytes. It waits only for other such calls.
  func withMessage<Value>(ofSize size: Int, _ body: () async throws -> Value) async throws -> Value
  {
    if size <= Self.smallBytes { return try await body() }
    return try await (size <= 1 << 20 ? upToOneMebibyte : larger).withPermit(body)
  }
}
