import HTTPServer
import NIOCore
import NIOHTTP1
import ObjectStore

/// Serves `PUT`, `POST` and `DELETE` of a key.
struct WriteHandler {
  let store: any ObjectStore
  let access: AccessControl
  let clock: WallClock
  let maximumValueBytes: Int
  let lockHandler: LockHandler

  func put(_ key: ObjectKey, _ visit: inout Visit) async throws {
    let fields = visit.fields
    try access.check(.write, key.text, for: visit)
    try fields.checkContent()
    var request = WriteRequest(length: nil, maximumLength: maximumValueBytes)
    request.condition = try fields.writeCondition()
    request.expires = try fields.expires(now: clock.now)
    request.contentType = try fields.chosenContentType()
    request.length = try length(visit)
    let lockID = try RequestTarget.lockID(in: visit.exchange.request.uri)
    if fields.expectsContinue { try await checkEarly(key, request.condition) }
    let body = RequestBody(visit.exchange)
    defer { visit.bytesReceived = body.received }
    if try await lockHandler.respondIfLockRequest(key, body, &visit) { return }
    // The lock is checked last, because it can be lost during a slow upload.
    let source = try VerifiedBody(body, contentMD5: fields.contentMD5) {
      try await lockHandler.locks.checkChange(of: key, id: lockID)
    }
    if request.contentType == nil {
      request.contentType = ContentSniffer.contentType(
        of: try await body.start(ContentSniffer.length))
    }
    let info: ObjectInfo
    do {
      info = try await store.write(key, request, from: source)
    } catch {
      if let rejection = source.rejection { throw rejection }
      throw error
    }
    try await visit.send(text: "OK", etag: info.etag)
  }

  func delete(_ key: ObjectKey, _ visit: inout Visit) async throws {
    try access.check(.write, key.text, for: visit)
    let condition = try visit.fields.writeCondition()
    if case .isMissing = condition {
      throw Refusal.badRequest("to delete only what is not there makes no sense: use If-Match")
    }
    if try await lockHandler.respondIfLockRequest(key, RequestBody(visit.exchange), &visit) {
      return
    }
    try await lockHandler.locks.checkChange(
      of: key, id: RequestTarget.lockID(in: visit.exchange.request.uri))
    try await store.delete(key, if: condition)
    try await visit.send(text: "OK")
  }

  /// The number of bytes that the body has, nil if it comes in chunks.
  private func length(_ visit: Visit) throws(Refusal) -> Int? {
    if visit.exchange.request.headers.contains(name: "transfer-encoding") { return nil }
    // Without either, there is no body (RFC 9112, section 6.3).
    guard let text = visit.fields.contentLength else { return 0 }
    // The parser has made sure that it is a number; one that is no Int is too large.
    guard let length = Int(text), length <= maximumValueBytes else {
      throw .tooLarge(limit: maximumValueBytes)
    }
    return length
  }

  /// Spares a client that waits for a word (`Expect: 100-continue`) the way of a body that will not
  /// be stored. Whether the condition holds when it counts, the store says.
  private func checkEarly(_ key: ObjectKey, _ condition: WriteCondition) async throws {
    if case .none = condition { return }
    let info: ObjectInfo? =
      switch try await store.head(key, ReadRequest()) {
      case .content(let info, _), .notModified(let info), .unsatisfiable(let info): info
      case .missing, .conditionFailed: nil
      }
    if !condition.holds(for: info) { throw Refusal.preconditionFailed }
  }
}
