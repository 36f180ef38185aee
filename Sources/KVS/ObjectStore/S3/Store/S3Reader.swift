import HTTPClient
import NIOCore
import NIOHTTP1

/// Reads values, applying ranges, preconditions and expiry.
struct S3Reader: Sendable {
  /// How often a read begins anew because the value changed between its two requests.
  private static let maximumTurns = 8

  let bucket: S3Bucket
  let metadata: S3MetadataReader

  func head(
    _ key: ObjectKey, _ request: ReadRequest
  ) async throws(ObjectStoreError) -> HeadAnswer {
    guard try await mayExist(key) else { return request.answer(to: nil) }
    return request.answer(to: try await metadata.live(key)?.info)
  }

  func read<Result: Sendable>(
    _ key: ObjectKey, _ request: ReadRequest, _ use: (ReadAnswer) async throws -> Result
  ) async throws -> Result {
    guard try await mayExist(key) else {
      return try await use(ReadAnswer(withoutContent: request.answer(to: nil)))
    }
    for _ in 0..<Self.maximumTurns {
      guard let answer = try await open(key, request) else { continue }
      guard case .content(_, _, let content as S3Content) = answer else {
        return try await use(answer)
      }
      defer { content.close() }
      return try await use(answer)
    }
    throw ObjectStoreError(.busy, "the value changes faster than it can be read")
  }

  /// Refuses an ambiguous key. One that ends in a slash is only missing: clients request such paths
  /// to look for directories.
  private func mayExist(_ key: ObjectKey) async throws(ObjectStoreError) -> Bool {
    guard let restriction = try await metadata.ambiguity(of: key) else { return true }
    guard restriction == .trailingSlash else { throw restriction.error }
    return false
  }

  /// Nil if the value changed meanwhile: ask again.
  private func open(
    _ key: ObjectKey, _ request: ReadRequest
  ) async throws(ObjectStoreError) -> ReadAnswer? {
    if request.conditions != ReadConditions() { return try await openByHead(key, request) }
    var range = request.range
    var pin: ETag?
    switch request.rangeValidator {
    case .etag(let tag)?: pin = range == nil ? nil : tag
    case .modified?: return try await openByHead(key, request)
    case .never?: range = nil
    case nil: break
    }
    let (call, answer) = try await get(key, range?.field, pin: pin)
    switch answer.status {
    case 206 where answer.header("content-range")?.hasSuffix("/0") == true:
      // MinIO responds so to a suffix range of an empty value.
      answer.response?.close()
      return try await openByHead(key, request)
    case 200..<300:
      let found = try await content(of: key, answer) ?? .missing
      // Some servers take a range that the value has nothing of for none, or for all.
      guard range != nil, case .content(let info, _, let content as S3Content) = found,
        case .unsatisfiable = request.range(of: info)
      else { return found }
      content.close()
      return .unsatisfiable(info)
    case 412 where pin != nil:
      // Another version: the whole of it is wanted.
      return try await open(key, ReadRequest())
    case 416: return try await openByHead(key, request)
    default:
      guard try await bucket.isMissing(call, answer) else { throw bucket.refusal(call, answer) }
      return .missing
    }
  }

  /// Decides by the object's head, then reads that very version.
  private func openByHead(
    _ key: ObjectKey, _ request: ReadRequest
  ) async throws(ObjectStoreError) -> ReadAnswer? {
    let result = request.answer(to: try await metadata.live(key)?.info)
    guard case .content(let info, let part) = result else {
      return ReadAnswer(withoutContent: result)
    }
    var field: String?
    if case .range(let range) = part { field = range.field }
    let (call, answer) = try await get(key, field, pin: info.etag)
    if answer.isSuccess { return try await content(of: key, answer) }
    if answer.status == 412 || answer.status == 416 { return nil }
    guard try await bucket.isMissing(call, answer) else { throw bucket.refusal(call, answer) }
    return nil
  }

  private func get(
    _ key: ObjectKey, _ range: String?, pin: ETag?
  ) async throws(ObjectStoreError) -> (S3Call, S3Answer) {
    var call = S3Call(.GET, key)
    call.streams = true
    if let range { call.headers.append(("range", range)) }
    if let pin { call.headers.append(("if-match", pin.description)) }
    let answer = try await bucket.client.perform(call)
    // SeaweedFS serves a value that has keys below it only as a whole.
    if answer.status == 404, range != nil, await bucket.readCapabilities.hasDirectories {
      return try await get(key, nil, pin: pin)
    }
    return (call, answer)
  }

  /// Nil if the value has expired, or the object is only a directory.
  private func content(
    of key: ObjectKey, _ answer: S3Answer
  ) async throws(ObjectStoreError) -> ReadAnswer? {
    guard let response = answer.response else { return nil }
    let range: ContentRange? =
      answer.status == 206 ? answer.header("content-range").flatMap { ContentRange($0) } : nil
    if answer.status == 206, range == nil {
      throw ObjectStoreError(.corrupt, "S3 sent a part of a value without saying which")
    }
    let record = try S3Record(answer, size: range?.size)
    guard metadata.isLive(record, key) else {
      response.close()
      return nil
    }
    // SeaweedFS responds to a GET of a directory as if it were an empty object, but not to a HEAD.
    if !record.isCertainlyValue, await bucket.readCapabilities != .standard {
      guard try await metadata.record(key) != nil else {
        response.close()
        return nil
      }
    }
    let bytes = range?.range ?? 0..<record.info.size
    let content = S3Content(response, of: key, etag: record.info.etag, bytes: bytes, from: self)
    return .content(record.info, range.map { .range($0.range) } ?? .whole, content)
  }

  /// The rest of a value whose connection broke.
  func resume(
    _ key: ObjectKey, _ bytes: Range<Int>, of etag: ETag
  ) async throws(ObjectStoreError) -> S3Answer {
    let (call, answer) = try await get(key, bytes.field, pin: etag)
    switch answer.status {
    case 206: break
    case 404, 412, 416:
      throw ObjectStoreError(.unavailable, "the value was replaced while it was read")
    default:
      answer.response?.close()
      throw bucket.refusal(call, answer)
    }
    guard answer.header("content-range").flatMap({ ContentRange($0) })?.range == bytes,
      answer.header("etag").flatMap({ ETag(header: $0) }) == etag
    else {
      answer.response?.close()
      throw ObjectStoreError(.corrupt, "S3 sent another part of a value than it was asked for")
    }
    return answer
  }
}

extension ByteRangeRequest {
  /// As `Range` has it.
  fileprivate var field: String {
    switch self {
    case .from(let start): "bytes=\(start)-"
    case .closed(let range): "bytes=\(range.lowerBound)-\(range.upperBound)"
    case .suffix(let count): "bytes=-\(count)"
    }
  }
}

extension Range<Int> {
  fileprivate var field: String { "bytes=\(lowerBound)-\(upperBound - 1)" }
}
