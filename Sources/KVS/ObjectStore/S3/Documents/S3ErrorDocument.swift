import XML

/// The body of an S3 error response.
///
/// See https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html.
struct S3ErrorDocument: Sendable, Hashable {
  /// Such as `NoSuchKey`; empty if unknown.
  var code = ""
  var message = ""

  /// Leaves the fields empty if the body is not an S3 error, as from a load balancer.
  init(_ bytes: [UInt8]) {
    guard !bytes.isEmpty, let fields = try? XMLFields(bytes), fields.root == "Error" else { return }
    code = String((fields["Code"] ?? "").prefix(64).filter { $0.isASCII && $0.isLetter })
    // Truncated to one short line, because it appears in logs and responses.
    message = String((fields["Message"] ?? "").prefix(200).map { $0.isNewline ? " " : $0 })
  }

  init() {}

  /// The usual HTTP status of this error, for when it arrives in the body of a 200.
  var equivalentStatus: Int {
    switch code {
    case "PreconditionFailed": 412
    case "ConditionalRequestConflict", "OperationAborted": 409
    case "SlowDown", "ServiceUnavailable": 503
    case "NoSuchUpload", "NoSuchKey", "NoSuchBucket": 404
    case "AccessDenied": 403
    case "InvalidPart", "InvalidPartOrder", "EntityTooSmall", "MalformedXML": 400
    default: 500
    }
  }
}
