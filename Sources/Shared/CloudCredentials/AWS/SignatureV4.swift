import Core
import Crypto

/// Signs requests with AWS Signature Version 4, for one set of credentials and one point in
/// time.
///
/// The signature is an HMAC over the hash of the canonical request: a normalized text of the
/// method, path, query, headers and body hash. See
/// https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_sigv-create-signed-request.html.
package struct SignatureV4: Sendable {
  /// The elements of a request that are signed.
  package struct Request: Sendable {
    var method: String
    /// The percent-encoded path, exactly as it is sent. S3 does not normalize it.
    var path: String
    /// The result of ``SignatureV4/canonicalQuery(_:)``, exactly as it is sent.
    var query: String
    /// In any order and letter case. They must include `host` and all `x-amz-…` headers.
    var headers: [(name: String, value: String)]
    /// The hexadecimal SHA-256 of the body, or ``SignatureV4/unsignedPayload``.
    var payloadHash: String

    package init(
      method: String, path: String, query: String, headers: [(name: String, value: String)],
      payloadHash: String
    ) {
      self.method = method
      self.path = path
      self.query = query
      self.headers = headers
      self.payloadHash = payloadHash
    }
  }

  /// Replaces the payload hash if the body is not signed.
  package static let unsignedPayload = "UNSIGNED-PAYLOAD"
  /// The SHA-256 of an empty body.
  package static let emptyPayloadHash =
    "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

  /// The signing time, as the value of the `x-amz-date` header: `20150830T123600Z`.
  package let time: String
  /// The credential scope: `20150830/us-east-1/s3/aws4_request`.
  private let scope: String
  private let accessKeyID: String
  private let signingKey: SymmetricKey

  /// Derives the signing key.
  ///
  /// - Parameter time: In seconds since 1970.
  package init(accessKeyID: String, secret: String, region: String, service: String, time: Int64) {
    self.accessKeyID = accessKeyID
    self.time = AWSTime.timestamp(time)
    let scopeComponents = [String(self.time.prefix(8)), region, service, "aws4_request"]
    scope = scopeComponents.joined(separator: "/")
    signingKey = scopeComponents.reduce(SymmetricKey(data: Array("AWS4\(secret)".utf8))) {
      signingKey, component in
      SymmetricKey(
        data: HMAC<SHA256>.authenticationCode(for: Array(component.utf8), using: signingKey))
    }
  }

  /// Returns the value of the `Authorization` header.
  package func authorization(for request: Request) -> String {
    let (canonical, signedHeaders) = Self.canonicalRequest(request)
    return "AWS4-HMAC-SHA256 Credential=\(accessKeyID)/\(scope), SignedHeaders=\(signedHeaders), "
      + "Signature=\(signature(of: canonical))"
  }

  private func signature(of canonicalRequest: [UInt8]) -> String {
    let digest = SHA256.hash(data: canonicalRequest).hexString
    let text = Array("AWS4-HMAC-SHA256\n\(time)\n\(scope)\n\(digest)".utf8)
    return HMAC<SHA256>.authenticationCode(for: text, using: signingKey).hexString
  }

  /// Returns a query string with percent-encoded parameters, sorted by their encoded bytes.
  package static func canonicalQuery(_ items: [(name: String, value: String)]) -> String {
    if items.isEmpty { return "" }
    return
      items
      .map { (PercentEncoding.encode($0.name), PercentEncoding.encode($0.value)) }
      .sorted(by: <)
      .map { "\($0.0)=\($0.1)" }.joined(separator: "&")
  }

  /// Returns the canonical request, and the names of its headers separated by semicolons.
  static func canonicalRequest(_ request: Request) -> (text: [UInt8], signedHeaders: String) {
    var text: [UInt8] = []
    text.reserveCapacity(512 + request.path.utf8.count)
    for line in [request.method, request.path, request.query] {
      text.append(contentsOf: line.utf8)
      text.append(newline)
    }
    // The sort is stable, because repeated headers must keep their order.
    let headers = request.headers.enumerated().map {
      (index: $0, name: $1.name.lowercased(), value: $1.value)
    }.sorted { ($0.name, $0.index) < ($1.name, $1.index) }
    var signedNames: [UInt8] = []
    var previousName: String?
    for header in headers {
      if header.name == previousName {
        text[text.count - 1] = UInt8(ascii: ",")
      } else {
        if previousName != nil { signedNames.append(UInt8(ascii: ";")) }
        signedNames.append(contentsOf: header.name.utf8)
        text.append(contentsOf: header.name.utf8)
        text.append(UInt8(ascii: ":"))
        previousName = header.name
      }
      appendTrimmed(header.value, to: &text)
      text.append(newline)
    }
    text.append(newline)
    text.append(contentsOf: signedNames)
    text.append(newline)
    text.append(contentsOf: request.payloadHash.utf8)
    return (text, String(decoding: signedNames, as: UTF8.self))
  }

  private static let newline = UInt8(ascii: "\n")

  /// Appends a header value with whitespace trimmed, and inner runs collapsed to one space.
  private static func appendTrimmed(_ value: String, to text: inout [UInt8]) {
    var isFirst = true
    for token in value.utf8.split(whereSeparator: { [0x20, 0x09, 0x0a, 0x0d].contains($0) }) {
      if !isFirst { text.append(UInt8(ascii: " ")) }
      text.append(contentsOf: token)
      isFirst = false
    }
  }

}
