import CloudCredentials
import Core
import NIOCore
import NIOHTTP1

/// Uploads a value to S3: with one `PutObject` request if it is no larger than one part of a
/// multipart upload, or else as a multipart upload. `source` is the client's streamed request body.
struct S3Uploader: Sendable {
  let bucket: S3Bucket
  let metadata: S3MetadataReader
  let committer: S3Committer
  let memory: PartMemory

  func makeBuffer() -> PartBuffer {
    PartBuffer(memory, directory: bucket.configuration.temporaryDirectory)
  }

  func write(
    _ key: ObjectKey, _ request: WriteRequest, from source: any ObjectSource
  ) async throws(ObjectStoreError) -> ObjectInfo {
    var source = LengthCheckedSource(source, request)
    let write = S3Write(key, request)
    let capabilities = try await bucket.writeCapabilities()
    try capabilities.checkWrite(of: key)
    let upload = S3MultipartUpload(write, uploader: self, capabilities)
    let part = makeBuffer()
    defer { part.close() }
    var hasMore = try await part.fill(
      upTo: min(request.length ?? .max, upload.partBytes), from: &source)
    if hasMore, part.count == request.length {
      // Read the end of the source, which throws if it is longer than declared.
      hasMore = try await source.next() != nil
    }
    if hasMore { return try await upload.run(part, &source) }
    if let marker = try await putMarkerIfExpired(write, capabilities) { return marker }
    return try await put(write, part.content, capabilities)
  }

  /// Stores an ``S3Marker`` in place of a value that has long expired at the end of its upload.
  ///
  /// A sweep could otherwise remove the value at once, by an ETag that a concurrent write of the
  /// same content has too. That write has found a live value, and so holds no lock.
  ///
  /// - Returns: Nil, without any request, if the value itself is to be stored.
  func putMarkerIfExpired(
    _ write: S3Write, _ capabilities: S3Capabilities
  ) async throws(ObjectStoreError) -> ObjectInfo? {
    guard !capabilities.needsLocks, let expires = write.request.expires,
      expires < bucket.clock.objectTime - bucket.configuration.sweepDelay / 4
    else { return nil }
    let marker = S3Marker(write.key, if: write.request.condition)
    return try await put(marker.write, marker.body.content, capabilities)
  }

  private func put(
    _ write: S3Write, _ value: S3Body.Content, _ capabilities: S3Capabilities
  ) async throws(ObjectStoreError) -> ObjectInfo {
    let body = try await S3Body(value)
    var write = write
    write.crc32 = body.crc32
    var call = S3Call(.PUT, write.key)
    call.body = body
    call.headers = write.headers
    let stored = try await committer.commit(write, by: call)
    if case .needsUpload = stored {
      return try await S3MultipartUpload(write, uploader: self, capabilities).run(body)
    }
    return try write.info(
      of: stored, size: body.count, etag: nil, at: bucket.clock.objectTime)
  }
}

/// One logical write, which may take several requests.
struct S3Write: Sendable {
  let key: ObjectKey
  let request: WriteRequest
  /// A random ID that is stored with the object.
  let id: String
  /// The checksum of the value, if it is known before the upload begins.
  var crc32: UInt32?

  init(_ key: ObjectKey, _ request: WriteRequest) {
    self.key = key
    self.request = request
    id =
      String(UInt64.random(in: 0 ... .max), radix: 36)
      + String(UInt64.random(in: 0 ... .max), radix: 36)
  }

  /// The metadata headers of the object.
  var headers: [(name: String, value: String)] {
    var headers: [(name: String, value: String)] = [(S3ObjectRecord.writeIDHeader, id)]
    // Without a type, SeaweedFS would guess one.
    headers.append(("content-type", request.contentType ?? S3ObjectRecord.defaultContentType))
    if let expires = request.expires {
      headers.append((S3ObjectRecord.expiresHeader, String(expires)))
    }
    if let encoding = request.contentEncoding { headers.append(("content-encoding", encoding)) }
    if let time = request.fileTime { headers.append((S3ObjectRecord.fileTimeHeader, String(time))) }
    if let tag = request.artifactTag { headers.append((S3ObjectRecord.artifactTagHeader, tag)) }
    if let crc32 { headers.append((S3ObjectRecord.checksumHeader, crc32.hexString)) }
    return headers
  }

  /// Returns the metadata of the stored value. `etag` overrides the response's `ETag` header.
  func info(
    of stored: S3CommitResult, size: Int, etag: ETag?, at now: Int64
  ) throws(ObjectStoreError) -> ObjectInfo {
    switch stored {
    case .found(let record): return record.info
    case .needsUpload: throw ObjectStoreError(.busy, "the value has just expired; retry the write")
    case .response(let response):
      guard let etag = etag ?? response.etag else {
        throw ObjectStoreError(
          .corrupt, "S3 stored a value without returning its ETag", mayHaveRun: true)
      }
      let date = response.header("date").flatMap(AWSTime.seconds(httpDate:))
      var info = request.info(size: size, etag: etag, at: date ?? now)
      info.writeID = id
      return info
    }
  }
}
