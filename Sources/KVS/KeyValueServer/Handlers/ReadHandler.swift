import Core
import HTTPServer
import NIOCore
import NIOHTTP1
import ObjectStore

/// Serves `GET` and `HEAD` of a key.
struct ReadHandler {
  let store: any ObjectStore
  let access: AccessControl
  let clock: any TimeSource
  /// Serves paths that have no value, or nil to respond with 404.
  let directoryIndex: DirectoryHandler?

  func get(_ key: ObjectKey, _ context: inout RequestContext) async throws {
    try access.check(.read, key.text, for: context)
    let request = try context.headers.readRequest(hasRange: true, now: clock.objectTime)
    try await store.read(key, request) { result in
      guard case .content(let info, let part, let content) = result else {
        return try await respondWithoutContent(key, result, &context)
      }
      let (head, range) = makeHead(info, part, &context)
      try context.exchange.begin(head, length: range.count)
      while let bytes = try await content.next() {
        context.bytesSent += bytes.readableBytes
        try await context.exchange.write(bytes)
      }
      try await context.exchange.finish()
    }
  }

  func head(_ key: ObjectKey, _ context: inout RequestContext) async throws {
    try access.check(.read, key.text, for: context)
    let request = try context.headers.readRequest(hasRange: false, now: clock.objectTime)
    let result = try await store.head(key, request)
    guard case .content(let info, let part) = result else {
      return try await respondWithoutContent(key, ReadResult(withoutContent: result), &context)
    }
    let (head, range) = makeHead(info, part, &context)
    try context.exchange.begin(head, length: range.count)
    try await context.exchange.finish()
  }

  /// Returns the response head for a value, and the byte range that the body contains.
  private func makeHead(
    _ info: ObjectInfo, _ part: ReadPart, _ context: inout RequestContext
  ) -> (HTTPServerResponseHead, Range<Int>) {
    var head: HTTPServerResponseHead
    let range = part.range(of: info)
    switch part {
    case .whole: head = context.makeHead(.ok)
    case .range:
      head = context.makeHead(.partialContent)
      head.add("content-range", "bytes \(range.lowerBound)-\(range.upperBound - 1)/\(info.size)")
    }
    head.add("content-type", info.contentType ?? "application/octet-stream")
    if let encoding = info.contentEncoding { head.add("content-encoding", encoding) }
    if let tag = info.artifactTag { head.add("x-artifact-tag", tag) }
    // Browsers must not sniff a different content type.
    head.add("x-content-type-options", "nosniff")
    // A browser remembers credentials, so a stored page could use those of its reader (XSS).
    if !access.isOpen { head.add("content-security-policy", "sandbox") }
    head.add("accept-ranges", "bytes")
    addValidators(of: info, to: &head)
    return (head, range)
  }

  private func addValidators(of info: ObjectInfo, to head: inout HTTPServerResponseHead) {
    head.add("etag", info.etag.description)
    head.add("last-modified", HTTPDate.text(info.modified))
    if let expires = info.expires { head.add("x-kvs-ttl", Int(max(0, expires - clock.objectTime))) }
  }

  private func respondWithoutContent(
    _ key: ObjectKey, _ result: ReadResult, _ context: inout RequestContext
  ) async throws {
    switch result {
    case .notModified(let info):
      var head = context.makeHead(.notModified)
      addValidators(of: info, to: &head)
      try await context.exchange.respond(head)
    case .conditionFailed: try await context.send(.preconditionFailed)
    case .unsatisfiable(let info):
      var response = ErrorResponse(.rangeNotSatisfiable, "the value has \(info.size) bytes")
      response.contentRange = "bytes */\(info.size)"
      try await context.send(response)
    case .missing, .content:
      guard let directoryIndex else { return try await context.send(.notFound) }
      try await directoryIndex.index(key.text, &context)
    }
  }
}
