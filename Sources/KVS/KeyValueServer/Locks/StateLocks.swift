import Core
import Crypto
import NIOCore
import NIOHTTP1
import ObjectStore

/// The state locks of OpenTofu and Terraform: exclusive locks on keys. Each is kept as two small
/// objects ("records") in the storage backend, so that all replicas share them.
///
/// | record | content |
/// | --- | --- |
/// | `.kvslocks/key-<SHA-256 of the key>` | the holder's ``LockInfo`` |
/// | `.kvslocks/id-<SHA-256 of the lock ID>` | the locked key |
///
/// A lock is acquired by a conditional write. It is released by a conditional delete, which also
/// works on a full disk. The second record serves clients whose `lock_address` is not the URL of
/// their state.
struct StateLocks: Sendable {
  /// The first segment of the records' keys. Clients cannot use keys that begin with it.
  static let directory = ".kvslocks"
  /// How often a change is tried when other clients change the same lock.
  private static let maximumAttempts = 8

  let store: any ObjectStore
  /// The keys of build caches, which cannot be locked.
  private let rebuildableKeys: KeyPrefixes
  /// Nil for a local store, where looking for a lock costs no request.
  private let announcement: LockAnnouncement?
  private let isUnlockPossible = Observed(false)

  init(store: any ObjectStore, _ configuration: StoreConfiguration, clock: any TimeSource) {
    self.store = store
    rebuildableKeys = configuration.rebuildableKeys
    announcement = configuration.location.bucket.map { _ in
      LockAnnouncement(store: store, clock: clock)
    }
  }

  /// Returns whether a key or prefix is reserved for lock records.
  static func isReserved(_ name: String) -> Bool { name.utf8.starts(with: directory.utf8) }

  /// Locks a key. The holder may repeat the call, as it does after a lost response.
  ///
  /// - Throws: An ``ErrorResponse`` (423) if another client holds the lock.
  func acquire(_ key: ObjectKey, for info: LockInfo) async throws {
    if rebuildableKeys.contains(key) {
      throw ErrorResponse.badRequest(
        "a key below a --build-cache-prefix cannot be locked: keep state under another prefix")
    }
    try await checkUnlockIsPossible()
    try await announcement?.announce()
    try await changeRecord(of: key) { name, record in
      if let holder = record?.holder {
        guard holder.id == info.id else { throw ErrorResponse.locked(by: holder) }
        return
      }
      try await write(info.json, to: name, if: record.map(\.isUnchanged) ?? .isMissing)
    }
    do {
      // If one ID locks several keys, the record stays with the first.
      guard try await lockedKey(id: info.id) == nil else { return }
      try await write(Array(key.text.utf8), to: Self.record("id", info.id), if: .none)
    } catch {
      // A client that gets an error does not unlock.
      try? await release(key, id: info.id)
      throw error
    }
  }

  /// Throws unless the store's credentials can delete a record. A lock would otherwise last
  /// forever.
  private func checkUnlockIsPossible() async throws {
    if isUnlockPossible.current { return }
    let unused = try Self.record("check", "")
    try await store.checkConditionalDelete(of: unused)
    try await write([], to: unused, if: .none)
    try await store.delete(unused, if: .none)
    isUnlockPossible.update { $0 = true }
  }

  /// Unlocks a key. Succeeds if the key is not locked.
  ///
  /// - Throws: An ``ErrorResponse`` (423) if the lock has another ID.
  func release(_ key: ObjectKey, id: String) async throws {
    try await changeRecord(of: key) { name, record in
      guard let record, let holder = record.holder else { return }
      guard holder.id == id else { throw ErrorResponse.locked(by: holder) }
      try await store.delete(name, if: record.isUnchanged)
    }
    try await deleteIDRecord(id: id)
  }

  /// Unlocks a key regardless of its holder, even if its record is corrupt.
  func forceRelease(_ key: ObjectKey) async throws {
    var holder: LockInfo?
    do {
      holder = try await self.holder(of: key)
      if holder == nil { return }
    } catch let error as ObjectStoreError where error.isUnreadableValue {
      // The record is deleted below.
    }
    try await store.delete(Self.record("key", key.text), if: .none)
    if let holder { try await deleteIDRecord(id: holder.id) }
  }

  /// Deletes the record of an ID, unless the ID still locks another key.
  private func deleteIDRecord(id: String) async throws {
    guard try await lockedKey(id: id) == nil else { return }
    try await store.delete(Self.record("id", id), if: .none)
  }

  /// Checks that a client may write or delete a key.
  ///
  /// - Parameter id: The ID of the lock that the client believes it holds, if any.
  /// - Throws: An ``ErrorResponse``: 423 if another client holds the lock, 409 if `id` holds no
  ///   lock.
  func checkChange(of key: ObjectKey, id: String?) async throws {
    let current: LockInfo?
    do {
      if id == nil, try await !mayBeLocked(key) { return }
      current = try await holder(of: key)
    } catch let error as ObjectStoreError where error.kind == .denied && id == nil {
      // A bucket's credentials that cannot read lock records cannot take locks either.
      if error.isUnreadableValue { throw error }
      return
    }
    if let current {
      guard current.id == id else { throw ErrorResponse.locked(by: current) }
    } else if let id, try await lockedKey(id: id) == nil {
      throw ErrorResponse(.conflict, "the lock with this ID is no longer held: nothing was changed")
    }
  }

  private func mayBeLocked(_ key: ObjectKey) async throws -> Bool {
    rebuildableKeys.contains(key) ? false : try await announcement?.mayHaveLocks() ?? true
  }

  /// Checks that none of the keys is locked.
  ///
  /// - Throws: An ``ErrorResponse`` (423) for the first one that is.
  func checkChanges(of keys: [ObjectKey]) async throws {
    var candidates = keys
    // One listing is cheaper than a read for each of many keys, unless there are as many locks.
    if keys.count > 2 {
      let page = try await store.list(
        ListRequest(prefix: "\(Self.directory)/key-", limit: ListRequest.maximumLimit))
      let records = Set(page.entries.map(\.name))
      if page.next == nil {
        candidates = try keys.filter { records.contains(try Self.record("key", $0.text).text) }
      }
    }
    for key in candidates { try await checkChange(of: key, id: nil) }
  }

  /// Returns the holder of a key's lock, or nil if the key is not locked.
  func holder(of key: ObjectKey) async throws -> LockInfo? {
    try await read(Self.record("key", key.text))?.holder
  }

  /// Returns the key that is locked with an ID, if there is one.
  func lockedKey(id: String) async throws -> ObjectKey? {
    guard let record = try await read(Self.record("id", id)), let key = try? ObjectKey(record.bytes)
    else { return nil }
    return try await holder(of: key)?.id == id ? key : nil
  }

  /// Calls `change` with the name and the content of a key's record, and again whenever the
  /// condition of its change fails.
  private func changeRecord(
    of key: ObjectKey, _ change: (ObjectKey, Record?) async throws -> Void
  ) async throws {
    let name = try Self.record("key", key.text)
    for _ in 0..<Self.maximumAttempts {
      do {
        return try await change(name, try await read(name))
      } catch let error as ObjectStoreError where error.kind == .conditionFailed {
        continue
      }
    }
    throw ObjectStoreError(.busy, "the lock is contended")
  }

  private func read(_ name: ObjectKey) async throws -> Record? {
    try await store.read(name, .uncached) { (result) async throws -> Record? in
      guard case .content(let info, _, let content) = result else { return nil }
      guard info.size <= LockInfo.maximumBytes else {
        throw ObjectStoreError(.corrupt, "\(name) is too large for a lock record")
      }
      return Record(bytes: Array(try await content.collect().readableBytesView), info: info)
    }
  }

  private func write(
    _ bytes: [UInt8], to name: ObjectKey, if condition: WriteCondition
  ) async throws(ObjectStoreError) {
    let request = WriteRequest(length: bytes.count, condition: condition)
    _ = try await store.write(name, request, from: RecordSource(bytes))
  }

  private static func record(_ kind: String, _ name: String) throws -> ObjectKey {
    let digest = SHA256.hash(data: Array(name.utf8)).hexString
    return try ObjectKey("\(directory)/\(kind)-\(digest)")
  }

  private struct Record: Sendable {
    let bytes: [UInt8]
    let info: ObjectInfo

    var holder: LockInfo? { LockInfo(bytes) }
    var isUnchanged: WriteCondition { .matches(.oneOf([info.etag])) }
  }
}

/// The content of a lock record, as the source of a write.
final class RecordSource: ObjectSource {
  private var bytes: ByteBuffer?

  init(_ bytes: [UInt8]) { self.bytes = ByteBuffer(bytes: bytes) }

  func next() async throws -> ByteBuffer? {
    defer { bytes = nil }
    return bytes
  }
}

extension ErrorResponse {
  /// OpenTofu reads the holder from the body of this response.
  fileprivate static func locked(by holder: LockInfo) -> ErrorResponse {
    var response = ErrorResponse(.locked, "the key is locked")
    response.json = holder.json
    return response
  }
}
