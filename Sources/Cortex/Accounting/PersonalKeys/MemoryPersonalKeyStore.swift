import JSON
import ServiceKit
import Synchronization

/// Keeps personal keys in memory, for a single replica with a ``StateFile``.
final class MemoryPersonalKeyStore: PersonalKeyStore, SavedTable {
  private struct State {
    var keys: [SHA256Hash: PersonalKey] = [:]
    var revision = 0
    /// The keys whose addition or removal is not saved yet. Nil unless they are saved.
    var unsaved: Set<SHA256Hash>?
    var saveNow: (@Sendable () async -> Bool)?

    mutating func set(_ key: PersonalKey?, for hash: SHA256Hash) {
      keys[hash] = key
      revision += 1
      unsaved?.insert(hash)
    }
  }

  /// The table's name in the state file.
  static let name = "key"

  private let state = Mutex(State())

  func changes(since revision: String?) -> PersonalKeyChanges {
    state.withLock { state in
      let current = String(state.revision)
      return current == revision
        ? PersonalKeyChanges(revision: current, isComplete: false)
        : PersonalKeyChanges(revision: current, isComplete: true, keys: state.keys)
    }
  }

  func add(_ key: PersonalKey, limit: Int) async throws -> Bool {
    let isAdded = state.withLock { state in
      guard state.keys.values.count(where: { $0.owner == key.owner }) < limit else { return false }
      state.set(key, for: key.keyHash)
      return true
    }
    do {
      if isAdded { try await save() }
    } catch {
      remove([key.keyHash])
      throw error
    }
    return isAdded
  }

  func remove(_ hashes: [SHA256Hash]) {
    state.withLock { state in
      for hash in hashes where state.keys[hash] != nil { state.set(nil, for: hash) }
    }
  }

  func confirmRemoval(of hashes: [SHA256Hash]) async throws { try await save() }

  private func save() async throws {
    guard let saveNow = state.withLock({ $0.saveNow }) else { return }
    guard await saveNow() else { throw FatalError("the state file cannot be written") }
  }

  func setSaving(_ saveNow: @escaping @Sendable () async -> Bool) {
    state.withLock { $0.saveNow = saveNow }
  }

  func takeChanges(_ body: ([JSONValue]) -> Void) {
    let (hashes, keys) = state.withLock { (exchange(&$0.unsaved, with: []), $0.keys) }
    for hash in hashes ?? [] { body([.string(hash.text), keys[hash]?.record ?? .null]) }
  }

  /// A record has the hash, and the key or null for its removal.
  func forEachRecord(_ body: ([JSONValue]) -> Void) {
    for (hash, key) in state.withLock({ $0.keys }) { body([.string(hash.text), key.record]) }
  }

  func restore(_ fields: [JSONNode]) -> Bool {
    guard fields.count == 2, let hash = fields[0].string.flatMap(SHA256Hash.init(parsing:)) else {
      return false
    }
    let key = PersonalKey(keyHash: hash, record: fields[1])
    guard key != nil || fields[1].isNull else { return false }
    state.withLock { $0.set(key, for: hash) }
    return true
  }
}
