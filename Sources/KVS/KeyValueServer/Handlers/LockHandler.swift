import HTTPServer
import NIOHTTP1
import ObjectStore

/// Serves the lock protocol of the HTTP backend of OpenTofu and Terraform.
struct LockHandler {
  let locks: StateLocks
  let access: AccessControl

  /// Serves `LOCK` and `UNLOCK`.
  func respond(_ key: ObjectKey, _ context: inout RequestContext) async throws {
    try access.check(.write, key.text, for: context)
    let body = RequestBody(context.exchange)
    defer { context.bytesReceived = body.received }
    let document = try await body.peek(LockInfo.maximumBytes + 1)
    let isUnlock = context.exchange.request.method == .UNLOCK
    let info = LockInfo(document)
    guard info != nil || (isUnlock && document.isEmpty) else {
      throw ErrorResponse.badRequest(
        #"the body must be a JSON object with a string "ID", "#
          + "of at most \(LockInfo.maximumBytes) bytes; WebDAV locks are not supported")
    }
    if let info, !isUnlock {
      try await lock(key, info, &context)
    } else {
      try await unlock(key, info, &context)
    }
  }

  /// Serves a `PUT`, `POST` or `DELETE` that is a lock request, as clients send it when their
  /// `lock_method` or `unlock_method` is changed. Treating it as an ordinary change would grant the
  /// lock to every client, and could overwrite or delete the state.
  ///
  /// The caller has checked the write permission for the key.
  ///
  /// - Returns: False if the request is an ordinary change; `body` can then still be read in full.
  func respondIfLockRequest(
    _ key: ObjectKey, _ body: RequestBody, _ context: inout RequestContext
  ) async throws -> Bool {
    let headers = context.headers
    guard headers.contentMD5 != nil, headers.contentType == "application/json",
      let length = Int(headers.contentLength ?? "0"), length <= LockInfo.maximumBytes
    else { return false }
    let document = try await body.peek(LockInfo.maximumBytes + 1)
    let info = LockInfo(document)
    if context.exchange.request.method == .DELETE {
      guard document.isEmpty || info?.hasStandardMembers == true else { return false }
      try await unlock(key, info, &context)
    } else {
      guard let info, info.hasStandardMembers else { return false }
      // With one method for both, only the address tells an unlock request from a lock request.
      if let locked = try await locks.lockedKey(id: info.id), locked != key {
        try access.check(.write, locked.text, for: context)
        try await unlock(locked, info, &context)
      } else {
        try await lock(key, info, &context)
      }
    }
    return true
  }

  private func lock(
    _ key: ObjectKey, _ info: LockInfo, _ context: inout RequestContext
  ) async throws {
    try await locks.acquire(key, for: info)
    try await context.send(text: "OK")
  }

  /// - Parameter info: Nil for an empty body, which some versions send for `force-unlock`.
  private func unlock(
    _ key: ObjectKey, _ info: LockInfo?, _ context: inout RequestContext
  ) async throws {
    if let info {
      var locked = key
      // The client's unlock address may differ from its lock address.
      if try await locks.holder(of: key) == nil, let other = try await locks.lockedKey(id: info.id)
      {
        try access.check(.write, other.text, for: context)
        locked = other
      }
      try await locks.release(locked, id: info.id)
    } else {
      try await locks.forceRelease(key)
    }
    try await context.send(text: "OK")
  }
}
