import Core

/// Limits how many operations run at once. Waiters are not served in order.
final class ConcurrencyLimiter: Sendable {
  private let free: Observed<Int>

  init(_ count: Int) { free = Observed(count) }

  /// Waits for a slot and runs `body`. Throws `CancellationError` if cancelled while waiting.
  func run<Result>(_ body: () async throws -> Result) async throws -> Result {
    while !take() { _ = try await free.first { $0 > 0 ? true : nil } }
    defer { free.update { $0 += 1 } }
    return try await body()
  }

  private func take() -> Bool {
    free.update { free in
      guard free > 0 else { return false }
      free -= 1
      return true
    }
  }
}

/// Limits how many PDFs and images the process handles at once, to bound its memory.
package struct DocumentLimiter: Sendable {
  /// A slot is held from the start of a download until extraction ends, so slow servers occupy it.
  let downloads = ConcurrencyLimiter(8)
  let extractions = ConcurrencyLimiter(2)

  package init() {}
}
