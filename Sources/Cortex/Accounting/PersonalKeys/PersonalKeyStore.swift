/// Keeps the personal keys by their hashes.
protocol PersonalKeyStore: Sendable {
  /// Returns what has changed since a revision, or all keys if the store does not know that revision.
  func changes(since revision: String?) async throws -> PersonalKeyChanges

  /// Adds a key. Returns false if its owner already has `limit` keys.
  func add(_ key: PersonalKey, limit: Int) async throws -> Bool

  /// Removes keys. It can be repeated.
  func remove(_ hashes: [SHA256Hash]) async throws

  /// Returns once neither a restart of the gateway nor a failover of the store can undo the earlier removals,
  /// which include `hashes`.
  func confirmRemoval(of hashes: [SHA256Hash]) async throws
}

/// The difference between two revisions of a ``PersonalKeyStore``.
struct PersonalKeyChanges: Sendable {
  let revision: String
  /// Whether `keys` has all keys, and not only the new ones.
  let isComplete: Bool
  var keys: [SHA256Hash: PersonalKey] = [:]
  var removed: [SHA256Hash] = []
}
