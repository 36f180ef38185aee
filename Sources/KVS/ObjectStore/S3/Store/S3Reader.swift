import HTTPClient
import NIOCore
import NIOHTTP1

/// Reads values from S3, applying ranges, preconditions and expiry.
struct S3Reader: Sendable {
  /// The maximum number of attempts when the value changes between the `HEAD` and the `GET`.
  private static let maximumAttempts = 8

  let bucket: S3Bucket
  let metadata: S3MetadataReader

  func head(_ key: ObjectKey, _ request: ReadRequest) async throws(ObjectStoreError) -> HeadResult {
    guard try await mayExist(key) else { return request.evaluate(against: nil) }
    return request.evaluate(against: try await metadata.findLive(key)?.readableInfo(of: key))
  }

  func read<Result: Sendable>(
    _ key: ObjectKey, _ request: ReadRequest, _ use: (ReadResult) async throws -> Result
  ) async throws -> Result {
    guard try await mayExist(key) else {
      return try await use(ReadResult(withoutContent: request.evaluate(against: nil)))
    }
    for _ in 0..<Self.maximumAttempts {
      guard let response = try await tryRead(key, request) else { continue }
      guard case .content(_, _, let content as S3Content) = response else {
        return try await use(response)
      }
      defer { content.close() }
      return try await use(response)
    }
    throw ObjectStoreError(.busy, "the value changes faster than it can be read")
  }

  /// Throws for a key that the server might confuse with another one. Returns false instead if it
  /// ends in a slash, because clients request such paths to look for directories.
  private func mayExist(_ key: ObjectKey) async throws(ObjectStoreError) -> Bool {
    guard let restriction = try await metadata.ambiguousKeyRestriction(of: key) else { return true }
    guard restriction == .trailingSlash else { throw restriction.error }
    return false
  }

  /// Starts a read. Returns nil if the value changed meanwhile, in which case the caller retries.
  private func tryRead(
    _ key: ObjectKey, _ request: ReadRequest
  ) async throws(ObjectStoreError) -> ReadResult? {
    if request.conditions != ReadConditions() { return try await tryReadAfterHead(key, request) }
    var range = request.range
    var precondition: ETag?
    switch request.rangeValidator {
    case .etag(let tag)?: precondition = range == nil ? nil : tag
    case .never?: range = nil
    case nil: break
    }
    let (call, response) = try await get(key, range?.rangeHeader, precondition: precondition)
    switch response.status {
    case 200..<300 where response.header("content-range")?.hasSuffix("/0") == true:
      // This is MinIO's response to a suffix range of an empty value.
      response.stream?.close()
      return try await tryReadAfterHead(key, request)
    case 200..<300:
      let found = try await content(of: key, response) ?? .missing
      // Some servers respond to an unsatisfiable range with an empty or a complete body.
      guard range != nil, case .content(let info, _, let content as S3Content) = found,
        case .unsatisfiable = request.range(of: info)
      else { return found }
      content.close()
      return .unsatisfiable(info)
    case 412 where precondition != nil:
      // `If-Range` did not match, so read the whole value.
      return try await tryRead(key, ReadRequest())
    case 416: return try await tryReadAfterHead(key, request)
    default:
      try await bucket.checkIsMissing(key, call, response)
      return .missing
    }
  }

  /// Evaluates the request against the result of a `HEAD`, and then reads exactly that version.
  private func tryReadAfterHead(
    _ key: ObjectKey, _ request: ReadRequest
  ) async throws(ObjectStoreError) -> ReadResult? {
    let result = request.evaluate(against: try await metadata.findLive(key)?.readableInfo(of: key))
    guard case .content(let info, let part) = result else {
      return ReadResult(withoutContent: result)
    }
    var rangeHeader: String?
    if case .range(let range) = part { rangeHeader = range.rangeHeader }
    let (call, response) = try await get(key, rangeHeader, precondition: info.etag)
    if response.isSuccess { return try await content(of: key, response) }
    if response.status == 412 || response.status == 416 { return nil }
    try await bucket.checkIsMissing(key, call, response)
    return nil
  }

  /// - Parameter hasChecksum: Whether the object is known to have an ``S3Checksum``.
  private func get(
    _ key: ObjectKey, _ range: String?, precondition: ETag?, hasChecksum: Bool = false
  ) async throws(ObjectStoreError) -> (call: S3Call, response: S3Response) {
    var call = S3Call(.GET, key)
    call.streamsResponse = true
    let capabilities = await bucket.readCapabilities
    let mayHaveChecksum = hasChecksum || capabilities.fullChecksums
    let asksForChecksum = range == nil && mayHaveChecksum
    if let range { call.headers.append(("range", range)) }
    if asksForChecksum { call.headers.append(S3Checksum.readHeader) }
    if let precondition { call.headers.append(("if-match", precondition.description)) }
    var response: S3Response
    do throws(ObjectStoreError) {
      response = try await bucket.client.perform(call)
    } catch {
      if let refusal = S3Refusal(error) {
        try await bucket.readRefusals.checkIsMissing(key, after: refusal, in: bucket)
      }
      throw error
    }
    // Some servers ignore `If-Match`.
    if response.isSuccess, let precondition, response.etag != precondition {
      response.stream.take()?.close()
      response.status = 412
    }
    // SeaweedFS serves a value that has keys below it only as a whole.
    if response.status == 404, range != nil, capabilities.hasDirectories {
      return try await get(key, nil, precondition: precondition)
    }
    // A range that covers the whole value is served and cached as that value, so it needs the checksum.
    // So does a replica that may not probe the server, for the objects of one that may.
    let header = response.header("content-range")
    let sent = header.flatMap { ContentRange($0) }
    let isWhole = sent.map { $0.range.count == $0.size } ?? (header == nil)
    if !asksForChecksum, isWhole, response.isSuccess, S3Checksum.isKept(in: response) {
      response.stream?.close()
      var whole = try await get(key, nil, precondition: precondition, hasChecksum: true)
      if let header, whole.response.etag == response.etag {
        whole.response.headers.add(name: "content-range", value: header)
      }
      return whole
    }
    return (call, response)
  }

  /// Nil if the value has expired, or the object is only a directory.
  private func content(
    of key: ObjectKey, _ response: S3Response
  ) async throws(ObjectStoreError) -> ReadResult? {
    guard let stream = response.stream else { return nil }
    // `rclone serve s3` sends a range with status 200.
    let rangeHeader = response.header("content-range")
    let range = rangeHeader.flatMap { ContentRange($0) }
    if response.status == 206 || rangeHeader != nil, range == nil {
      throw ObjectStoreError(.corrupt, "S3 sent a partial response without a valid Content-Range")
    }
    let record = try S3ObjectRecord(response, size: range?.size)
    do throws(ObjectStoreError) {
      _ = try record.readableInfo(of: key)
    } catch {
      stream.close()
      throw error
    }
    guard metadata.isLive(record, key) else {
      stream.close()
      return nil
    }
    // SeaweedFS responds to a GET of a directory as if it were an empty object, but not to a HEAD.
    if !record.isCertainlyValue, await !bucket.readCapabilities.isStandard {
      guard try await metadata.find(key) != nil else {
        stream.close()
        return nil
      }
    }
    let bytes = range?.range ?? 0..<record.info.size
    let content = S3Content(stream, of: key, record, bytes: bytes, from: self)
    if bytes.count > SlowReaderWatch.smallBytes, await bucket.readCapabilities.readsBlockChanges {
      content.watchForSlowReader()
    }
    return .content(record.info, range.map { .range($0.range) } ?? .whole, content)
  }

  /// Requests further bytes of a version, after its first response has ended early.
  func resume(
    _ key: ObjectKey, _ bytes: Range<Int>, of etag: ETag
  ) async throws(ObjectStoreError) -> S3Response {
    let (call, response) = try await get(key, bytes.rangeHeader, precondition: etag)
    switch response.status {
    case 200, 206: break
    case 404, 412, 416:
      throw ObjectStoreError(.unavailable, "the value was replaced while it was read")
    default:
      response.stream?.close()
      throw bucket.storeError(for: call, response)
    }
    guard response.header("content-range").flatMap({ ContentRange($0) })?.range == bytes else {
      response.stream?.close()
      throw ObjectStoreError(.corrupt, "S3 sent a different range than requested")
    }
    return response
  }
}

extension ByteRangeRequest {
  /// The value of a `Range` header.
  fileprivate var rangeHeader: String {
    switch self {
    case .from(let start): "bytes=\(start)-"
    case .closed(let range): "bytes=\(range.lowerBound)-\(range.upperBound)"
    case .suffix(let count): "bytes=-\(count)"
    }
  }
}

extension Range<Int> {
  fileprivate var rangeHeader: String { "bytes=\(lowerBound)-\(upperBound - 1)" }
}
