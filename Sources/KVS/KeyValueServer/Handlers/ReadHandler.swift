import Core
import HTTPServer
import NIOCore
import NIOHTTP1
import ObjectStore

/// Serves `GET` and `HEAD` of a key.
struct ReadHandler {
  let store: any ObjectStore
  let access: AccessControl
  let clock: WallClock
  /// Serves paths that have no value, or nil to respond with 404.
  let directoryIndex: DirectoryHandler?

  func get(_ key: ObjectKey, _ visit: inout Visit) async throws {
    try access.check(.read, key.text, for: visit)
    let request = try visit.fields.readRequest(hasRange: true, now: clock.now)
    try await store.read(key, request) { answer in
      guard case .content(let info, let part, let content) = answer else {
        return try await respondWithoutContent(key, answer, &visit)
      }
      let (head, range) = describe(info, part, &visit)
      try visit.exchange.begin(head, length: range.count)
      while let bytes = try await content.next() {
        visit.bytesSent += bytes.readableBytes
        try await visit.exchange.write(bytes)
      }
      try await visit.exchange.finish()
    }
  }

  func head(_ key: ObjectKey, _ visit: inout Visit) async throws {
    try access.check(.read, key.text, for: visit)
    let request = try visit.fields.readRequest(hasRange: false, now: clock.now)
    let answer = try await store.head(key, request)
    guard case .content(let info, let part) = answer else {
      return try await respondWithoutContent(key, ReadAnswer(withoutContent: answer), &visit)
    }
    let (head, range) = describe(info, part, &visit)
    try visit.exchange.begin(head, length: range.count)
    try await visit.exchange.finish()
  }

  /// The head of an answer about a value, and the bytes of it that are meant.
  private func describe(
    _ info: ObjectInfo, _ part: ReadPart, _ visit: inout Visit
  ) -> (HTTPAnswerHead, Range<Int>) {
    var head: HTTPAnswerHead
    let range = part.range(of: info)
    switch part {
    case .whole: head = visit.makeHead(.ok)
    case .range:
      head = visit.makeHead(.partialContent)
      head.add("content-range", "bytes \(range.lowerBound)-\(range.upperBound - 1)/\(info.size)")
    }
    head.add("content-type", info.contentType ?? "application/octet-stream")
    // The type is known: nothing is left to guess.
    head.add("x-content-type-options", "nosniff")
    // A browser remembers credentials, so a stored page could use those of its reader (XSS).
    if !access.isOpen { head.add("content-security-policy", "sandbox") }
    head.add("accept-ranges", "bytes")
    addVersion(of: info, to: &head)
    return (head, range)
  }

  private func addVersion(of info: ObjectInfo, to head: inout HTTPAnswerHead) {
    head.add("etag", info.etag.description)
    head.add("last-modified", HTTPDate.text(info.modified))
    if let expires = info.expires { head.add("x-kvs-ttl", Int(max(0, expires - clock.now))) }
  }

  private func respondWithoutContent(_ key: ObjectKey, _ answer: ReadAnswer, _ visit: inout Visit)
    async throws
  {
    switch answer {
    case .notModified(let info):
      var head = visit.makeHead(.notModified)
      addVersion(of: info, to: &head)
      try await visit.exchange.answer(head)
    case .conditionFailed: try await visit.send(.preconditionFailed)
    case .unsatisfiable(let info):
      var refusal = Refusal(.rangeNotSatisfiable, "the value has \(info.size) bytes")
      refusal.contentRange = "bytes */\(info.size)"
      try await visit.send(refusal)
    case .missing, .content:
      guard let directoryIndex else { return try await visit.send(.missing) }
      try await directoryIndex.index(key.text, &visit)
    }
  }
}
