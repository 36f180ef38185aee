import HTTPServer
import NIOHTTP1
import ObjectStore

/// Serves the lock protocol of the HTTP backend of OpenTofu and Terraform.
struct LockHandler {
  let locks: StateLocks
  let access: AccessControl

  /// Serves `LOCK` and `UNLOCK`.
  func respond(_ key: ObjectKey, _ visit: inout Visit) async throws {
    try access.check(.write, key.text, for: visit)
    let body = RequestBody(visit.exchange)
    defer { visit.bytesReceived = body.received }
    let document = try await body.start(LockInfo.maximumBytes + 1)
    let isUnlock = visit.exchange.request.method == .UNLOCK
    let info = LockInfo(document)
    guard info != nil || (isUnlock && document.isEmpty) else {
      throw Refusal.badRequest(
        #"the body must be a JSON object with a string "ID", "#
          + "of at most \(LockInfo.maximumBytes) bytes; WebDAV locks are not supported")
    }
    if let info, !isUnlock {
      try await lock(key, info, &visit)
    } else {
      try await unlock(key, info, &visit)
    }
  }

  /// Serves a `PUT`, `POST` or `DELETE` that is a lock request, as clients send it when their
  /// `lock_method` or `unlock_method` is changed. Treating it as an ordinary change would grant the
  /// lock to every client, and could overwrite or delete the state.
  ///
  /// The caller has checked the right to write the key.
  ///
  /// - Returns: False if the request is an ordinary change; `body` can then still be read in full.
  func respondIfLockRequest(
    _ key: ObjectKey, _ body: RequestBody, _ visit: inout Visit
  ) async throws -> Bool {
    let fields = visit.fields
    guard fields.contentMD5 != nil, fields.contentType == "application/json",
      let length = Int(fields.contentLength ?? "0"), length <= LockInfo.maximumBytes
    else { return false }
    let document = try await body.start(LockInfo.maximumBytes + 1)
    let info = LockInfo(document)
    if visit.exchange.request.method == .DELETE {
      guard document.isEmpty || info?.hasStandardMembers == true else { return false }
      try await unlock(key, info, &visit)
    } else {
      guard let info, info.hasStandardMembers else { return false }
      // With one method for both, only the address tells an unlock request from a lock request.
      if let locked = try await locks.lockedKey(id: info.id), locked != key {
        try access.check(.write, locked.text, for: visit)
        try await unlock(locked, info, &visit)
      } else {
        try await lock(key, info, &visit)
      }
    }
    return true
  }

  private func lock(_ key: ObjectKey, _ info: LockInfo, _ visit: inout Visit) async throws {
    try await locks.acquire(key, for: info)
    try await visit.send(text: "OK")
  }

  /// - Parameter info: Nil for an empty body, which some versions send for `force-unlock`.
  private func unlock(_ key: ObjectKey, _ info: LockInfo?, _ visit: inout Visit) async throws {
    if let info {
      var locked = key
      // The client's unlock address may differ from its lock address.
      if try await locks.holder(of: key) == nil, let other = try await locks.lockedKey(id: info.id)
      {
        try access.check(.write, other.text, for: visit)
        locked = other
      }
      try await locks.release(locked, id: info.id)
    } else {
      try await locks.forceRelease(key)
    }
    try await visit.send(text: "OK")
  }
}
