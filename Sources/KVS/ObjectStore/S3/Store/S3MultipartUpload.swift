import Core
import Logging
import NIOCore
import NIOHTTP1
import XML

/// Sends a large value as an S3 multipart upload, several parts at a time. The key keeps its old
/// value until the upload completes.
///
/// A failed or cancelled upload is aborted, so that S3 does not keep and bill its parts. If the
/// abort fails too, only an `AbortIncompleteMultipartUpload` lifecycle rule removes them.
struct S3MultipartUpload {
  /// S3's limit.
  private static let maximumParts = 10_000

  struct Part: Sendable {
    let number: Int
    let etag: String
    let count: Int
    let crc32: UInt32

    init(_ number: Int, _ body: S3Body, etag: String) {
      self.number = number
      self.etag = etag
      count = body.count
      crc32 = body.crc32
    }
  }

  private let write: S3Write
  private let uploader: S3Uploader
  /// Whether the server is to keep an ``S3Checksum``.
  private let isChecksummed: Bool
  let partBytes: Int

  private var bucket: S3Bucket { uploader.bucket }

  init(_ write: S3Write, uploader: S3Uploader, _ capabilities: S3Capabilities) {
    isChecksummed = capabilities.fullChecksums && write.crc32 == nil
    self.write = write
    self.uploader = uploader
    let needed = ((write.request.length ?? 0) + Self.maximumParts - 1) / Self.maximumParts
    partBytes = max(uploader.bucket.configuration.partBytes, needed)
  }

  /// Uploads the already buffered `first` part, which this method closes, and the rest of the
  /// request body (`source`).
  func run(
    _ first: PartBuffer, _ source: inout LengthCheckedSource
  ) async throws(ObjectStoreError) -> ObjectInfo {
    let uploadID = try await begin()
    do throws(ObjectStoreError) {
      let (parts, size) = try await send(uploadID, first, &source)
      return try await complete(uploadID, parts, size)
    } catch {
      await abort(uploadID)
      throw error
    }
  }

  /// Uploads a fully buffered value as a single part.
  func run(_ value: S3Body) async throws(ObjectStoreError) -> ObjectInfo {
    let uploadID = try await begin()
    do throws(ObjectStoreError) {
      let part = try await send(uploadID, 1, value)
      return try await complete(uploadID, [part], value.count)
    } catch {
      await abort(uploadID)
      throw error
    }
  }

  // MARK: Requests

  /// Starts the upload and returns its ID.
  private func begin() async throws(ObjectStoreError) -> String {
    var call = S3Call(.POST, write.key)
    call.query = [("uploads", "")]
    call.headers = write.headers + (isChecksummed ? S3Checksum.uploadHeaders : [])
    // Without its ID, the upload could not be aborted.
    call.cancellationDelay = Timeouts.cleanup
    let response = try await bucket.client.perform(call)
    guard response.isSuccess else { throw bucket.storeError(for: call, response) }
    guard let uploadID = (try? XMLFields(response.body))?["UploadId"], !uploadID.isEmpty else {
      throw ObjectStoreError(.corrupt, "S3 started an upload without returning its ID")
    }
    return uploadID
  }

  private func send(
    _ uploadID: String, _ number: Int, _ body: S3Body
  ) async throws(ObjectStoreError) -> Part {
    var call = S3Call(.PUT, write.key)
    call.query = [("partNumber", String(number)), ("uploadId", uploadID)]
    call.body = body
    if isChecksummed { call.headers = [S3Checksum.partHeader(body.crc32)] }
    let response = try await bucket.client.perform(call)
    guard response.isSuccess else { throw bucket.storeError(for: call, response) }
    guard let etag = response.header("etag") else {
      throw ObjectStoreError(.corrupt, "S3 accepted a part without returning its ETag")
    }
    return Part(number, body, etag: etag)
  }

  /// Returns the `CompleteMultipartUpload` request for an upload.
  static func completion(
    of key: ObjectKey, _ uploadID: String, _ parts: [Part], isChecksummed: Bool
  ) -> S3Call {
    var xml = "<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">"
    for part in parts {
      let etag = part.etag.filter { $0 != "\"" && $0 != "<" && $0 != "&" }
      xml += "<Part><PartNumber>\(part.number)</PartNumber><ETag>&quot;\(etag)&quot;</ETag>"
      if isChecksummed { xml += "<ChecksumCRC32>\(S3Checksum.text(part.crc32))</ChecksumCRC32>" }
      xml += "</Part>"
    }
    xml += "</CompleteMultipartUpload>"
    var call = S3Call(.POST, key)
    call.query = [("uploadId", uploadID)]
    call.headers = [("content-type", "application/xml")]
    if isChecksummed { call.headers += S3Checksum.completionHeaders(parts) }
    call.body = S3Body(xml)
    call.mayFailInBody = true
    return call
  }

  private func complete(
    _ uploadID: String, _ parts: [Part], _ size: Int
  ) async throws(ObjectStoreError) -> ObjectInfo {
    let call = Self.completion(of: write.key, uploadID, parts, isChecksummed: isChecksummed)
    let stored = try await uploader.committer.commit(write, by: call)
    var etag: ETag?
    if case .response(let response) = stored {
      etag = (try? XMLFields(response.body))?["ETag"].flatMap { ETag(header: $0) }
      // Ceph's gateway returns an empty ETag.
      if etag == nil, let found = try await uploader.metadata.find(write.key),
        found.info.writeID == write.id
      {
        return found.info
      }
    }
    return try write.info(of: stored, size: size, etag: etag, at: bucket.clock.objectTime)
  }

  /// Aborts the upload, and only logs a failure.
  private func abort(_ uploadID: String) async {
    var call = S3Call(.DELETE, write.key)
    call.query = [("uploadId", uploadID)]
    let outcome = await cleanUp { [bucket, call] in
      let response = try await bucket.client.perform(call)
      guard response.isSuccess || response.status == 404 else {
        throw bucket.storeError(for: call, response)
      }
    }
    if case .failure(let error) = outcome {
      let error = error is DeadlineExceededError ? "no response in time" : "\(error)"
      bucket.logger.warning(
        "cannot abort an upload to S3; its parts remain", metadata: ["error": "\(error)"])
    }
  }

  // MARK: Parts

  /// Uploads all parts, within the limits on concurrency and memory.
  private func send(
    _ uploadID: String, _ first: PartBuffer, _ source: inout LengthCheckedSource
  ) async throws(ObjectStoreError) -> ([Part], size: Int) {
    var parts: [Part] = []
    var size = 0
    var next = first
    var hasMore = true
    var number = 0
    let outcome: Result<Void, ObjectStoreError> = await withTaskGroup(
      of: Result<Part, ObjectStoreError>.self
    ) { group in
      do throws(ObjectStoreError) {
        while next.count > 0 || number == 0 {
          number += 1
          size += next.count
          guard number <= Self.maximumParts else {
            throw ObjectStoreError(.tooLarge, "the value has more than \(Self.maximumParts) parts")
          }
          group.addTask { [next, number] in
            defer { next.close() }
            do throws(ObjectStoreError) {
              return .success(try await send(uploadID, number, S3Body(next.content)))
            } catch {
              return .failure(error)
            }
          }
          // Waiting for its own parts keeps a fast upload from needing a file.
          while number - parts.count >= bucket.configuration.maximumConcurrentParts
            || uploader.memory.free < partBytes
          {
            guard let part = try await group.next()?.get() else { break }
            parts.append(part)
          }
          if !hasMore { break }
          next = uploader.makeBuffer()
          hasMore = try await next.fill(upTo: partBytes, from: &source)
        }
        while let part = try await group.next()?.get() { parts.append(part) }
        return .success(())
      } catch {
        group.cancelAll()
        return .failure(error)
      }
    }
    next.close()
    try outcome.get()
    return (parts.sorted { $0.number < $1.number }, size)
  }
}
