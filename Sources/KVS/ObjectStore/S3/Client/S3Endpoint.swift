import CloudCredentials
import Core
import HTTPClient

/// The server address of a bucket, and the URL paths of its objects.
struct S3Endpoint: Sendable {
  let origin: HTTPOrigin
  /// The value of the `Host` header.
  let host: String
  /// The path before an object's name, without a trailing slash. It may be empty.
  let base: String
  let bucket: String

  /// Whether the server is Amazon S3, and not another one on a machine or load balancer in AWS.
  var isAmazon: Bool {
    AWSPartition(host: origin.host) != nil && origin.host.split(separator: ".").contains("s3")
  }

  /// Throws `unavailable` if the endpoint or the bucket name is invalid.
  init(_ configuration: S3Configuration, region: String) throws(ObjectStoreError) {
    bucket = configuration.bucket
    // Legacy buckets and those of other servers may have uppercase letters and underscores.
    let isName = bucket.utf8.allSatisfy { $0.isAlphanumeric(or: "-._") }
    guard isName, (3...255).contains(bucket.utf8.count) else {
      throw ObjectStoreError(
        .unavailable, "a bucket name must have 3 to 63 lowercase letters, digits, dots and hyphens")
    }
    let address = configuration.endpoint ?? "https://" + AWSPartition.host(of: "s3", region: region)
    guard let (server, path) = HTTPOrigin.parse(address) else {
      throw ObjectStoreError(
        .unavailable, "the S3 endpoint must be an HTTP or HTTPS URL without a query")
    }
    let usesPathStyle =
      configuration.usesPathStyle ?? (configuration.endpoint != nil || bucket.contains("."))
    if usesPathStyle {
      origin = server
      base = "\(path)/\(bucket)"
    } else {
      origin = HTTPOrigin(
        usesTLS: server.usesTLS, host: "\(bucket).\(server.host)", port: server.port)
      base = path
    }
    host = origin.authority
  }

  /// Returns the percent-encoded path of an object, or of the bucket if `key` is nil.
  func path(of key: ObjectKey?) -> String {
    guard let key else { return base.isEmpty ? "/" : base }
    var path = Array(base.utf8)
    path.reserveCapacity(path.count + 1 + key.text.utf8.count)
    path.append(UInt8(ascii: "/"))
    PercentEncoding.append(key.text, keepsSlash: true, to: &path)
    return String(decoding: path, as: UTF8.self)
  }
}
