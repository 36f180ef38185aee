import Core

/// Limits how many operations run at once. Waiters are not served in order.
final class ConcurrencyLimiter: Sendable {
  private let permits: Observed<Int>

  init(_ count: Int) { permits = Observed(count) }

  /// Waits for a permit and runs `body`. Throws `CancellationError` if cancelled while waiting.
  func run<Result>(_ body: () async throws -> Result) async throws -> Result {
    while !tryAcquire() { _ = try await permits.first { $0 > 0 ? true : nil } }
    defer { permits.update { $0 += 1 } }
    return try await body()
  }

  private func tryAcquire() -> Bool {
    permits.update { permits in
      guard permits > 0 else { return false }
      permits -= 1
      return true
    }
  }
}

/// Limits how many PDFs and images the process handles at once, to bound its memory.
package struct DocumentLimiter: Sendable {
  /// A permit is held from the start of a download until extraction ends, even if a server is slow.
  let downloads = ConcurrencyLimiter(8)
  let extractions = ConcurrencyLimiter(2)

  package init() {}
}
