import Core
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
  private let requests: S3UploadRequests
  private let capabilities: S3Capabilities
  let partBytes: Int

  private var bucket: S3Bucket { uploader.bucket }

  init(_ write: S3Write, uploader: S3Uploader, _ capabilities: S3Capabilities) {
    requests = S3UploadRequests(
      write: write, bucket: uploader.bucket,
      isChecksummed: capabilities.fullChecksums && write.crc32 == nil)
    self.capabilities = capabilities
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
    let uploadID = try await requests.begin()
    do throws(ObjectStoreError) {
      let (parts, size) = try await send(uploadID, first, &source)
      guard let marker = try await uploader.putMarkerIfExpired(write, capabilities) else {
        return try await complete(uploadID, parts, size)
      }
      await requests.abort(uploadID)
      return marker
    } catch {
      await requests.abort(uploadID)
      throw error
    }
  }

  /// Uploads a fully buffered value as a single part.
  func run(_ value: S3Body) async throws(ObjectStoreError) -> ObjectInfo {
    let uploadID = try await requests.begin()
    do throws(ObjectStoreError) {
      let part = try await requests.send(uploadID, 1, value)
      return try await complete(uploadID, [part], value.count)
    } catch {
      await requests.abort(uploadID)
      throw error
    }
  }

  // MARK: Completion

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
    let call = Self.completion(
      of: write.key, uploadID, parts, isChecksummed: requests.isChecksummed)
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
              return .success(try await requests.send(uploadID, number, S3Body(next.content)))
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
