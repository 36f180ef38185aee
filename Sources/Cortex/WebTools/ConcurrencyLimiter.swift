import Core

/// Runs a few at a time, in any order.
final class ConcurrencyLimiter: Sendable {
  private let free: Observed<Int>

  init(_ count: Int) { free = Observed(count) }

  /// - Throws: what `body` throws; `CancellationError` while it waits.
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

/// How many PDFs and pictures all answers together read at one time: they take much memory.
package struct DocumentTurns: Sendable {
  /// For those that are not there yet, until they are read. Slow servers hold these.
  let downloads = ConcurrencyLimiter(8)
  let extractions = ConcurrencyLimiter(2)

  package init() {}
}
