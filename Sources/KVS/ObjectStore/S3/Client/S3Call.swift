import HTTPClient
import NIOHTTP1

/// An unsigned S3 API request.
struct S3Call: Sendable {
  var method: HTTPMethod
  /// Nil for an operation on the bucket itself.
  var key: ObjectKey?
  var query: [(name: String, value: String)] = []
  /// All of these headers are signed.
  var headers: [(name: String, value: String)] = []
  var body: S3Body?
  /// Whether the body of a successful response is streamed to the caller instead of buffered.
  var streamsResponse = false
  /// Whether a 200 can carry an error document. Slow operations send their status early.
  var mayFailInBody = false
  /// Overrides the configured number of attempts.
  var attempts: Int?
  /// For how long the response is still awaited after the task has been cancelled.
  var cancellationDelay: Duration?

  init(_ method: HTTPMethod, _ key: ObjectKey? = nil) {
    self.method = method
    self.key = key
  }

  var isRead: Bool { method == .GET || method == .HEAD }

  /// Whether this is `PutObject` or `CreateMultipartUpload`, which set an object's properties.
  var createsObject: Bool { method == .PUT ? query.isEmpty : query.first?.name == "uploads" }

  var completesUpload: Bool { method == .POST && query.first?.name == "uploadId" }

  /// The name of the operation, for error messages.
  var name: String {
    let operation = query.first { ["uploads", "uploadId", "list-type"].contains($0.name) }
    return switch operation?.name {
    case "list-type": "listing"
    case "uploads": "starting an upload"
    case "uploadId" where method == .PUT: "sending a part"
    case "uploadId" where method == .POST: "completing an upload"
    case "uploadId": "aborting an upload"
    default: method.rawValue
    }
  }
}

/// An attempt at a change that has failed, although the server may have executed it.
struct S3UnclearAttempt: Error {
  let error: ObjectStoreError
  /// Whether the answer shows that the attempt cannot take effect later.
  let isAnswered: Bool
}

/// A final response from S3: a success, or an error that a retry would not fix.
struct S3Response {
  var status: Int
  var headers: HTTPHeaders
  /// Empty if the body is streamed.
  var body: [UInt8]
  /// The streamed body, or nil if the body is buffered.
  var stream: HTTPUpstreamResponse?
  /// The error document of a failed request. Its fields are empty if the server sent none.
  var error: S3ErrorDocument
  /// Whether the server may have executed an earlier attempt of this request.
  var mayHaveRunBefore: Bool

  var isSuccess: Bool { (200..<300).contains(status) }

  /// Whether a concurrent change of the key has made Amazon S3 refuse a conditional request. A
  /// multipart upload must then begin again.
  var isConflict: Bool { status == 409 && error.code == "ConditionalRequestConflict" }

  var etag: ETag? { header("etag").flatMap { ETag(header: $0) } }

  func header(_ name: String) -> String? { headers.first(name: name) }
}
