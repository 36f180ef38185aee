import NIOHTTP1

/// An expired object with random content, and therefore with an ETag that no value will ever have.
///
/// A marker lets a removal be revoked. A `DeleteObject` request without an answer may arrive at any
/// later time, and then hits a new value if it names the ETag of ordinary content, or none. So the
/// object is first replaced by a marker in a multipart upload, which can take effect only once, and
/// not at all after its abort. The delete then names the marker's ETag.
struct S3Marker: Sendable {
  static let expiry: Int64 = 0
  /// The content is the ID of a write: two numbers of 64 bits in base 36.
  private static let maximumSize = 26

  let write: S3Write

  init(_ key: ObjectKey, if condition: WriteCondition = .none) {
    write = S3Write(key, WriteRequest(length: nil, expires: Self.expiry, condition: condition))
  }

  var body: S3Body { S3Body(write.id) }

  /// Whether a listed object has the size and the kind of ETag that ``replace(_:_:_:)`` gives it.
  static func mayBe(_ object: ListedObject) -> Bool {
    object.size <= maximumSize && object.etag.text.utf8.contains(UInt8(ascii: "-"))
  }

  /// Puts the marker in the place of an object. Returns false if `record` is given, and the object
  /// is missing or has another ETag.
  func replace(
    _ record: S3ObjectRecord?, _ metadata: S3MetadataReader, _ capabilities: S3Capabilities
  ) async throws(ObjectStoreError) -> Bool {
    let bucket = metadata.bucket
    let requests = S3UploadRequests(write: write, bucket: bucket, isChecksummed: false)
    let uploadID = try await requests.begin()
    do throws(ObjectStoreError) {
      let part = try await requests.send(uploadID, 1, body)
      var call = S3MultipartUpload.completion(of: write.key, uploadID, [part], isChecksummed: false)
      if let record { call.headers += S3Precondition.version(record.info.etag).headers }
      let change = S3Change(
        call, of: write.key, writing: write.id, replacing: record, metadata, capabilities)
      guard case .response(let response) = try await change.send(), !response.isSuccess else {
        return true
      }
      let hasChanged = response.status == 412 || response.status == 404 || response.isConflict
      guard hasChanged, !response.mayHaveRunBefore else {
        throw bucket.storeError(for: call, response)
      }
    } catch {
      await requests.abort(uploadID)
      throw error
    }
    await requests.abort(uploadID)
    return false
  }
}
