import Coordination
import PodContract
import Testing

extension PermitHolderStore {
  func reconcile(_ key: NamespacedKey, _ length: Int) async throws -> SemaphoreCounts {
    try await reconcile(key, length: length, deadline: later)
  }

  func acquire(
    _ key: NamespacedKey, _ length: Int, ahead: Int? = nil, as holder: Holder = .pod("a"),
    lifetime: Duration? = nil
  ) async throws -> Token? {
    try await acquire(
      key, length: length, ahead: ahead, as: holder, lifetime: lifetime ?? staleAfter,
      deadline: later)
  }

  /// Takes a permit that has to be free.
  func permit(
    _ key: NamespacedKey, of length: Int, as holder: Holder = .pod("a"),
    sourceLocation: SourceLocation = #_sourceLocation
  ) async throws -> Token {
    _ = try await reconcile(key, length)
    return try #require(try await acquire(key, length, as: holder), sourceLocation: sourceLocation)
  }

  func renew(_ key: NamespacedKey, _ token: Token, as holder: Holder) async throws
    -> PermitRenewal
  {
    try await renew(key, token: token, as: holder, deadline: later)
  }

  func release(_ key: NamespacedKey, _ token: Token, _ podUID: String? = nil) async throws -> Bool {
    try await release(key, token: token, podUID: podUID, deadline: later)
  }

  func counts(_ key: NamespacedKey) async throws -> SemaphoreCounts {
    try await counts(key, deadline: later)
  }

  func permits(_ key: NamespacedKey) async throws -> [Permit] {
    try await permits(key, deadline: later)
  }

  func isInFlight(_ key: NamespacedKey, _ token: Token) async throws -> Bool {
    try await permit(key, token: token, deadline: later) != nil
  }
}

extension SemaphoreCounts {
  /// The counts that most tests check.
  var numbers: [Int?] { [length, free, inFlight] }
}

extension PermitRenewal {
  var isLost: Bool { if case .lost = self { true } else { false } }
  var overLength: Duration? { if case .lost(let overLength) = self { overLength } else { nil } }
}

extension Semaphore.Acquisition {
  var token: Token? { if case .granted(let token) = self { token } else { nil } }
  var counts: SemaphoreCounts? { if case .exhausted(let counts) = self { counts } else { nil } }
}
