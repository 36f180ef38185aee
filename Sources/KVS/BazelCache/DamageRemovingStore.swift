package import Logging
import NIOCore
package import ObjectStore
import ServiceLifecycle

/// Wraps a store, and removes the values of build caches that cannot be read, so that they are misses.
///
/// Build tools replace an entry only after a miss. A read that has already begun still fails.
package struct DamageRemovingStore: ObjectStore {
  private let base: any ObjectStore
  private let rebuildableKeys: KeyPrefixes
  private let verifiesBlobs: Bool
  private let logger: Logger
  private let onRemoval: @Sendable (ObjectStoreError) -> Void

  /// - Parameters:
  ///   - rebuildableKeys: The keys of build caches.
  ///   - verifiesBlobs: Whether to compare Bazel's blobs with their digests, for a store that does not
  ///     have a checksum of each value.
  ///   - onRemoval: Called with the reason for each value that is removed.
  package init(
    _ base: any ObjectStore, rebuildableKeys: KeyPrefixes, verifiesBlobs: Bool, logger: Logger,
    onRemoval: @escaping @Sendable (ObjectStoreError) -> Void = { _ in }
  ) {
    self.base = base
    self.rebuildableKeys = rebuildableKeys
    self.verifiesBlobs = verifiesBlobs
    self.logger = logger
    self.onRemoval = onRemoval
  }

  package func read<Result: Sendable>(
    _ key: ObjectKey, _ request: ReadRequest, _ use: (ReadResult) async throws -> Result
  ) async throws -> Result {
    guard rebuildableKeys.contains(key) else { return try await base.read(key, request, use) }
    var hasBegun = false
    do {
      return try await base.read(key, request) { result in
        hasBegun = true
        return try await use(verified(result, of: key))
      }
    } catch let error as ObjectStoreError where error.isUnreadableValue {
      guard await removeIfDamaged(key), !hasBegun else { throw error }
      return try await use(ReadResult(withoutContent: request.evaluate(against: nil)))
    }
  }

  package func head(
    _ key: ObjectKey, _ request: ReadRequest
  ) async throws(ObjectStoreError) -> HeadResult {
    do throws(ObjectStoreError) {
      return try await base.head(key, request)
    } catch {
      guard error.isUnreadableValue, rebuildableKeys.contains(key), await removeIfDamaged(key)
      else { throw error }
      return request.evaluate(against: nil)
    }
  }

  private func verified(_ result: ReadResult, of key: ObjectKey) -> ReadResult {
    guard verifiesBlobs, case .content(let info, let part, let content) = result,
      part.range(of: info).count == info.size, let blob = BazelKey(key, as: .blob)
    else { return result }
    return .content(info, part, VerifiedBlobContent(content, size: info.size, as: blob))
  }

  /// Removes a value if a second read fails too. The first may have been damaged on its way, and the
  /// value may have been replaced since.
  ///
  /// - Returns: Whether the key has no value now.
  private func removeIfDamaged(_ key: ObjectKey) async -> Bool {
    do {
      return try await base.read(key, ReadRequest()) { result in
        guard case .content(_, _, let content) = verified(result, of: key) else { return true }
        while try await content.next() != nil {}
        return false
      }
    } catch {
      guard let error = error as? ObjectStoreError, error.isUnreadableValue,
        (try? await base.delete(key, if: .none)) != nil
      else { return false }
      logger.error(
        "a value of a build cache could not be read, and was removed",
        metadata: ["key": "\(key)", "reason": "\(error)"])
      onRemoval(error)
      return true
    }
  }

  package func write(
    _ key: ObjectKey, _ request: WriteRequest, from source: any ObjectSource
  ) async throws(ObjectStoreError) -> ObjectInfo {
    try await base.write(key, request, from: source)
  }

  package func delete(
    _ key: ObjectKey, if condition: WriteCondition
  ) async throws(ObjectStoreError) {
    try await base.delete(key, if: condition)
  }

  package func dropCopies(below prefix: String) async { await base.dropCopies(below: prefix) }

  package func list(_ request: ListRequest) async throws(ObjectStoreError) -> ListPage {
    try await base.list(request)
  }

  package func collectKeys(
    below directory: String, into keys: KeyCollector
  ) async throws(ObjectStoreError) -> KeyCollector {
    try await base.collectKeys(below: directory, into: keys)
  }

  package func check() async throws(ObjectStoreError) { try await base.check() }

  package func run() async throws { try await base.run() }
}
