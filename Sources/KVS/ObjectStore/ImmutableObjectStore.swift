import Crypto
import NIOCore
import ServiceLifecycle

/// Wraps a storage backend, and keeps the content of some keys from changing.
///
/// Such a key can be created, written again with the same bytes, and deleted. A repeated write
/// keeps the stored metadata, except that it can postpone the expiry.
package struct ImmutableObjectStore: ObjectStore {
  private static let maximumAttempts = 8

  private let base: any ObjectStore
  private let keys: KeyPrefixes

  package init(_ base: any ObjectStore, keys: KeyPrefixes) {
    self.base = base
    self.keys = keys
  }

  /// - Throws: `conflict` if an immutable key has a different value.
  package func write(
    _ key: ObjectKey, _ request: WriteRequest, from source: any ObjectSource
  ) async throws(ObjectStoreError) -> ObjectInfo {
    guard keys.contains(key), request.condition != .isMissing else {
      return try await base.write(key, request, from: source)
    }
    let body = DigestingSource(source)
    if request.condition == .none, try await base.head(key, ReadRequest()) == .missing {
      var creation = request
      creation.condition = .isMissing
      do throws(ObjectStoreError) {
        return try await base.write(key, creation, from: body)
      } catch {
        guard error.kind == .conditionFailed else { throw error }
      }
    }
    let digest = try await body.finish(limit: request.length ?? request.maximumLength)
    do {
      for _ in 0..<Self.maximumAttempts {
        let stored = try await verify(key, hasDigest: digest, request.condition)
        guard let expires = stored.expires, (request.expires ?? .max) > expires else {
          return stored
        }
        if let info = try await postpone(key, stored, until: request.expires) { return info }
      }
    } catch {
      throw error as? ObjectStoreError ?? .cancelled
    }
    throw Self.changed
  }

  /// Returns the metadata of the stored value, if its content has the digest.
  private func verify(
    _ key: ObjectKey, hasDigest digest: SHA256Digest, _ condition: WriteCondition
  ) async throws -> ObjectInfo {
    try await base.read(key, ReadRequest()) { result in
      guard case .content(let info, _, let content) = result else {
        throw condition == .none ? Self.changed : .conditionFailed(condition)
      }
      guard condition.holds(for: info) else { throw ObjectStoreError.conditionFailed(condition) }
      var stored = SHA256()
      while let chunk = try await content.next() { stored.update(chunk) }
      guard stored.finalize() == digest else {
        throw ObjectStoreError(.conflict, "the key is immutable, and has a different value")
      }
      return info
    }
  }

  /// Rewrites a value with a new expiry. Returns nil if another write came first.
  private func postpone(
    _ key: ObjectKey, _ stored: ObjectInfo, until expires: Int64?
  ) async throws -> ObjectInfo? {
    var request = WriteRequest(copying: stored, if: .isVersion(stored))
    request.expires = expires
    return try await base.read(key, ReadRequest()) { result in
      guard case .content(stored, _, let content) = result else { return nil }
      do throws(ObjectStoreError) {
        return try await base.write(key, request, from: content.source)
      } catch {
        if error.kind == .conditionFailed { return nil }
        throw error.kind == .sourceFailed ? error.cause ?? error : error
      }
    }
  }

  private static let changed = ObjectStoreError(.busy, "the key changed during the write")

  package func read<Result: Sendable>(
    _ key: ObjectKey, _ request: ReadRequest, _ use: (ReadResult) async throws -> Result
  ) async throws -> Result {
    try await base.read(key, request, use)
  }

  package func head(
    _ key: ObjectKey, _ request: ReadRequest
  ) async throws(ObjectStoreError) -> HeadResult {
    try await base.head(key, request)
  }

  package func delete(
    _ key: ObjectKey, if condition: WriteCondition
  ) async throws(ObjectStoreError) {
    try await base.delete(key, if: condition)
  }

  package func list(_ request: ListRequest) async throws(ObjectStoreError) -> ListPage {
    try await base.list(request)
  }

  package func check() async throws(ObjectStoreError) { try await base.check() }

  package func run() async throws { try await base.run() }
}

/// Passes a body on, and computes its SHA-256 digest.
private final class DigestingSource: ObjectSource {
  private let source: any ObjectSource
  private var hasher = SHA256()
  private var isAtEnd = false

  init(_ source: any ObjectSource) { self.source = source }

  func next() async throws -> ByteBuffer? {
    if isAtEnd { return nil }
    let chunk = try await source.next()
    if let chunk { hasher.update(chunk) } else { isAtEnd = true }
    return chunk
  }

  /// Reads the rest of the body, of at most `limit` bytes, and returns the digest of all of it.
  func finish(limit: Int) async throws(ObjectStoreError) -> SHA256Digest {
    var rest = LengthCheckedSource(self, WriteRequest(length: nil, maximumLength: limit))
    while try await rest.next() != nil {}
    return hasher.finalize()
  }
}
