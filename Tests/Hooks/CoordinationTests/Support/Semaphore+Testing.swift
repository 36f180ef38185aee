import Coordination
import PodContract
import Testing

extension Semaphore {
  func take(
    _ key: NamespacedKey, _ length: Int, as holder: Holder = .pod("a"), deadline: Duration? = nil
  ) async throws(SemaphoreError) -> Acquisition {
    try await acquire(
      key, length: length, lockTTL: .seconds(30), as: holder, lifetime: .seconds(60),
      deadline: deadline ?? later)
  }

  func result(
    _ key: NamespacedKey, _ length: Int, as holder: Holder = .pod("a"), deadline: Duration? = nil
  ) async -> Result<Acquisition, SemaphoreError> {
    do throws(SemaphoreError) {
      return .success(try await take(key, length, as: holder, deadline: deadline))
    } catch {
      return .failure(error)
    }
  }
}

extension Array where Element == Semaphore {
  /// Lets `callers` Pods ask for a permit at once, spread over these replicas.
  func burst(
    of callers: Int, _ key: NamespacedKey, length: Int
  ) async -> [Result<Semaphore.Acquisition, SemaphoreError>] {
    await withTaskGroup { group in
      for pod in 0..<callers {
        let replica = self[pod % count]
        group.addTask { await replica.result(key, length, as: .pod("p\(pod)")) }
      }
      return await group.reduce(into: []) { $0.append($1) }
    }
  }
}

/// Expects `body` to throw a `SemaphoreError`, and returns it.
func semaphoreError(
  _ body: () async throws -> some Any, sourceLocation: SourceLocation = #_sourceLocation
) async throws -> SemaphoreError {
  try #require(
    await #expect(throws: SemaphoreError.self, sourceLocation: sourceLocation) {
      _ = try await body()
    })
}

extension SemaphoreError {
  var isCancelled: Bool {
    if case .store(let error) = self { error.kind == .cancelled } else { false }
  }
  var isBusy: Bool { if case .busy = self { true } else { false } }
  var isLockHeld: Bool { if case .lockHeld = self { true } else { false } }
}

extension Result where Success == Semaphore.Acquisition, Failure == SemaphoreError {
  var token: Token? { try? get().token }
  var error: SemaphoreError? { if case .failure(let error) = self { error } else { nil } }
}
