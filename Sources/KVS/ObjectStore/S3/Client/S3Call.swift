import HTTPClient
import NIOCore
import NIOHTTP1

/// One operation on a bucket, before it is signed.
struct S3Call: Sendable {
  var method: HTTPMethod
  /// Nil: the bucket.
  var key: ObjectKey?
  var query: [(name: String, value: String)] = []
  /// All are signed.
  var headers: [(name: String, value: String)] = []
  var body: ByteBuffer?
  /// Whether the body of a good answer is left to the caller to read.
  var streamsResponse = false
  /// Whether a 200 may have an error in its body: what takes long begins to answer before it knows.
  var mayFailInBody = false
  /// In place of the configuration's.
  var attempts: Int?
  var responseTimeout: Duration?

  init(_ method: HTTPMethod, _ key: ObjectKey? = nil) {
    self.method = method
    self.key = key
  }

  /// What a connection that was just closing may have carried out is repeated quietly only where
  /// nobody asks whether it had been.
  var isIdempotent: Bool {
    let isConditional = headers.contains { $0.name == "if-match" || $0.name == "if-none-match" }
    return switch method {
    case .GET, .HEAD: true
    case .PUT, .DELETE: !isConditional
    default: false
    }
  }

  /// For messages.
  var name: String {
    let operation = query.first { ["uploads", "uploadId", "list-type"].contains($0.name) }
    return switch operation?.name {
    case "list-type": "listing"
    case "uploads": "beginning an upload"
    case "uploadId" where method == .PUT: "sending a part"
    case "uploadId" where method == .POST: "completing an upload"
    case "uploadId": "aborting an upload"
    default: method.rawValue
    }
  }
}

/// What S3 said to a call: success, or what sending it again does not change.
struct S3Response {
  var status: Int
  var headers: HTTPHeaders
  /// Empty where the body is left to the caller.
  var body: [UInt8]
  /// With the body that the caller reads; nil if there is none left.
  var stream: HTTPUpstreamResponse?
  /// What a refusal says. Empty for a HEAD, which says nothing.
  var error: S3ErrorDocument
  /// Whether an earlier attempt, that got another answer or none, may have been carried out.
  var mayHaveRunBefore: Bool

  var isSuccess: Bool { (200..<300).contains(status) }

  func header(_ name: String) -> String? { headers.first(name: name) }
}
