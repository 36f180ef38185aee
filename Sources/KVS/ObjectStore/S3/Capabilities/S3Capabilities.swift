/// The S3 features that a server implements. Compatible servers differ in all of them.
package struct S3Capabilities: Sendable, Hashable {
  /// `PutObject` honors `If-Match` and `If-None-Match`.
  var conditionalWrites = true
  /// `CompleteMultipartUpload` honors them too. Ceph's gateway 16.2 does not.
  var conditionalUploads = true
  /// `DeleteObject` honors `If-Match`. MinIO does not
  /// (https://github.com/minio/minio/issues/21677).
  var conditionalDeletes = true
  /// `a` and `a/b` can both be stored and listed.
  var nestedKeys = true
  /// Listings are in byte order. SeaweedFS lists directory by directory.
  var sortedListings = true
  /// Directories exist on their own, and respond to requests as if they were objects (SeaweedFS).
  var hasDirectories = false
  /// The kinds of keys that the server refuses, rewrites or hides.
  var keyRestrictions: [S3KeyRestriction] = []
  /// False if the other properties are assumptions, because the startup probe could not write test
  /// objects.
  var isVerified = true

  /// The behavior of Amazon S3.
  package static let standard = S3Capabilities()

  /// The assumptions for a server that cannot be probed, for example with read-only credentials.
  static let unverified = S3Capabilities(
    conditionalDeletes: false, nestedKeys: false, sortedListings: false,
    keyRestrictions: S3KeyRestriction.allCases, isVerified: false)

  /// Describes what is refused on this server, for the log.
  var unsupportedFeatures: [String] {
    let features = [
      (conditionalWrites, "conditional writes"),
      (conditionalUploads, "conditional multipart writes"),
      (conditionalDeletes, "conditional deletes"), (nestedKeys, "keys below other keys"),
    ]
    return features.filter { !$0.0 }.map { $0.1 } + keyRestrictions.map(\.description)
  }

  /// Returns the restriction that keeps a key, or a prefix, from ever being sent to the server.
  ///
  /// A listing cannot settle whether an object has an empty segment: servers that ignore the extra
  /// slash may still repeat it in the names that they list.
  func blockingRestriction(of key: ObjectKey) -> S3KeyRestriction? {
    keyRestrictions.first { restriction in
      let isCertain = isVerified && restriction.isAmbiguous && restriction != .trailingSlash
      return (isCertain || restriction == .emptySegment) && restriction.applies(to: key)
    }
  }

  /// Checks that the server can perform a write safely.
  ///
  /// - Throws: `invalidKey` or `unsupported`.
  func check(_ write: S3Write, isMultipart: Bool) throws(ObjectStoreError) {
    if let restriction = keyRestrictions.first(where: { $0.applies(to: write.key) }) {
      throw restriction.error
    }
    guard write.request.condition != .none else { return }
    guard conditionalWrites else {
      throw ObjectStoreError(
        .unsupported, "this S3 server does not support If-Match and If-None-Match on writes")
    }
    guard conditionalUploads || !isMultipart else {
      throw ObjectStoreError(
        .unsupported,
        "this S3 server does not support If-Match and If-None-Match on multipart uploads, "
          + "which this value needs")
    }
  }
}
