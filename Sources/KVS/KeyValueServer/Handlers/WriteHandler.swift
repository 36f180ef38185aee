import Core
import HTTPServer
import NIOCore
import NIOHTTP1
import ObjectStore

/// Serves `PUT`, `POST` and `DELETE`, respecting OpenTofu and Terraform state locks.
struct WriteHandler {
  let store: any ObjectStore
  let access: AccessControl
  let clock: any TimeSource
  let maximumValueBytes: Int
  let lockHandler: LockHandler
  let listing: KeyListing
  /// The keys of build caches.
  let rebuildableKeys: KeyPrefixes

  func put(_ key: ObjectKey, _ context: inout RequestContext) async throws {
    let headers = context.headers
    try access.check(.write, key.text, for: context)
    try headers.checkContent()
    var request = WriteRequest(length: nil, maximumLength: maximumValueBytes)
    request.condition = try headers.writeCondition()
    request.expires = try headers.expires(now: clock.objectTime)
    request.fileTime = try headers.modificationTime()
    request.contentType = try headers.explicitContentType()
    request.artifactTag = try headers.checkedArtifactTag()
    request.length = try length(context)
    let lockID = try RequestTarget.lockID(in: context.exchange.request.uri)
    let digests = try BodyDigest.all(in: headers)
    if headers.expectsContinue { try await checkConditionBeforeBody(key, request.condition) }
    let body = RequestBody(context.exchange)
    defer { context.bytesReceived = body.received }
    if try await lockHandler.respondIfLockRequest(key, body, &context) { return }
    // The lock is checked last, because it can be lost during a slow upload.
    let source = VerifiedBody(body, digests: digests) {
      try await lockHandler.locks.checkChange(of: key, id: lockID)
    }
    let info: ObjectInfo
    do {
      info = try await store.write(key, request, from: source)
    } catch {
      if let rejection = source.rejection { throw rejection }
      throw error
    }
    try await context.send(text: "OK", etag: info.etag)
  }

  func delete(_ key: ObjectKey, _ context: inout RequestContext) async throws {
    try access.check(.write, key.text, for: context)
    let condition = try context.headers.writeCondition()
    if case .isMissing = condition {
      throw ErrorResponse.badRequest("If-None-Match is not supported for DELETE: use If-Match")
    }
    if try await lockHandler.respondIfLockRequest(key, RequestBody(context.exchange), &context) {
      return
    }
    if key.isDirectory, condition == .none, try await deleteDirectory(key, context) {
      return try await context.send(text: "OK")
    }
    // A corrupt or unreadable value can still be deleted.
    let current = try? await store.head(key, .uncached)
    try await lockHandler.locks.checkChange(
      of: key, id: RequestTarget.lockID(in: context.exchange.request.uri))
    let isNotFound = current == .missing && condition == .none
    // A 404 must not remove a value that was written meanwhile. In a build cache, the delete also makes
    // this replica forget what it knows of the key.
    if !isNotFound || rebuildableKeys.contains(key) { try await store.delete(key, if: condition) }
    if isNotFound { throw ErrorResponse.notFound }
    try await context.send(text: "OK")
  }

  /// Deletes every key below a directory (RFC 4918, section 9.6.1), unless one of them is locked.
  ///
  /// - Returns: False if the path can only mean a value, in which case nothing was deleted.
  private func deleteDirectory(_ directory: ObjectKey, _ context: RequestContext) async throws
    -> Bool
  {
    let value = try await store.listedInfo(of: directory, .uncached)
    if value != nil, !access.allows(.list, directory.text, for: context) { return false }
    try access.check(.list, directory.text, for: context)
    let keys = try await listing.allKeys(below: directory.text)
    // Another replica may have deleted the keys already.
    await store.dropCopies(below: directory.text)
    if keys.allSatisfy({ $0 == directory }) { return false }
    // An empty value with a trailing slash is how other tools mark a directory.
    guard (value?.size ?? 0) == 0 else {
      throw ErrorResponse(
        .conflict, "both a value and a directory have this name: delete the value with If-Match: *")
    }
    let depth = context.exchange.request.headers.first(name: "depth") ?? "infinity"
    guard "infinity".equalsIgnoringCase(depth) else {
      throw ErrorResponse.badRequest("to delete a directory, Depth must be infinity")
    }
    try await lockHandler.locks.checkChanges(of: keys)
    for key in keys.reversed() { try await store.delete(key, if: .none) }
    return true
  }

  /// Returns the length of the request body in bytes, or nil if it is chunked.
  private func length(_ context: RequestContext) throws(ErrorResponse) -> Int? {
    if context.exchange.request.headers.contains(name: "transfer-encoding") { return nil }
    // A request with neither header has no body (RFC 9112, section 6.3).
    guard let text = context.headers.contentLength else { return 0 }
    // The HTTP parser has validated the digits, so a failed conversion means an overflow.
    guard let length = Int(text), length <= maximumValueBytes else {
      throw .tooLarge(limit: maximumValueBytes)
    }
    return length
  }

  /// Fails a request with `Expect: 100-continue` before the client uploads the body. The
  /// storage backend checks the condition again when it commits the value.
  private func checkConditionBeforeBody(_ key: ObjectKey, _ condition: WriteCondition) async throws
  {
    if case .none = condition { return }
    let info = try await store.listedInfo(of: key, .uncached)
    if !condition.holds(for: info) { throw ErrorResponse.preconditionFailed }
  }
}
