import Core
import Logging
import NIOHTTP1
import XML

/// The requests that begin, fill and abort one multipart upload. None of them changes the key.
struct S3UploadRequests: Sendable {
  typealias Part = S3MultipartUpload.Part

  let write: S3Write
  let bucket: S3Bucket
  /// Whether the server is to keep an ``S3Checksum``.
  let isChecksummed: Bool

  /// Starts the upload and returns its ID.
  func begin() async throws(ObjectStoreError) -> String {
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

  func send(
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

  /// Aborts the upload, and only logs a failure.
  func abort(_ uploadID: String) async {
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
}
