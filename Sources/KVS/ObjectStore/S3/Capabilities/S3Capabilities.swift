import NIOHTTP1

/// The S3 features that a server implements. Compatible servers differ in all of them.
package struct S3Capabilities: Sendable, Hashable {
  /// `PutObject` honors `If-Match` and `If-None-Match`.
  var conditionalWrites = true
  /// `CompleteMultipartUpload` honors them too. Ceph's gateway 16.2 does not.
  var conditionalUploads = true
  /// `DeleteObject` honors `If-Match`, and a write with `If-Match` fails after a delete. On MinIO,
  /// neither holds (https://github.com/minio/minio/issues/21677).
  var conditionalDeletes = true
  /// The server keeps an ``S3Checksum`` for a multipart upload.
  var fullChecksums = true
  /// `a` and `a/b` can both be stored and listed.
  var nestedKeys = true
  /// Listings are in byte order. SeaweedFS lists directory by directory.
  var sortedListings = true
  /// Directories exist on their own, and respond to requests as if they were objects (SeaweedFS).
  var hasDirectories = false
  /// A change may have to wait until all reads of its object have ended, as on MinIO.
  var readsBlockChanges = false
  /// The kinds of keys that the server refuses, rewrites or hides.
  var keyRestrictions: [S3KeyRestriction] = []
  /// False if the other properties are assumptions, because the startup probe could not write test
  /// objects.
  var isVerified = true
  /// The credentials may write, list and delete in an ``S3RecordDirectory``.
  var mayKeepRecords = true
  /// The probe failed because the server is full, so no write can conflict with a delete.
  var isFull = false

  /// The behavior of Amazon S3.
  package static let standard = S3Capabilities()

  /// The assumptions for a server that cannot be probed, for example with read-only credentials.
  static let unverified = S3Capabilities(
    conditionalDeletes: false, fullChecksums: false, nestedKeys: false, sortedListings: false,
    readsBlockChanges: true, keyRestrictions: S3KeyRestriction.allCases, isVerified: false,
    mayKeepRecords: false)

  /// Whether the server treats names, listings and preconditions as Amazon S3 does.
  var isStandard: Bool {
    var others = self
    others.fullChecksums = true
    return others == .standard
  }

  /// Whether replicas must exclude each other with ``S3BucketLocks`` when they change a key.
  var needsLocks: Bool {
    !(conditionalWrites && conditionalUploads && conditionalDeletes && nestedKeys)
  }

  /// Describes what this server lacks, for the log.
  var unsupportedFeatures: [String] {
    let features = [
      (mayKeepRecords || conditionalDeletes, "If-Match"), (nestedKeys, "keys below other keys"),
      (fullChecksums, "checksums of values that are uploaded in parts"),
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

  /// Throws `invalidKey` if the server cannot store a key.
  func checkWrite(of key: ObjectKey) throws(ObjectStoreError) {
    if let restriction = keyRestrictions.first(where: { $0.applies(to: key) }) {
      throw restriction.error
    }
  }

  /// Whether the server checks the preconditions of a request that stores a value.
  func checksPreconditions(of call: S3Call) -> Bool {
    call.method == .PUT ? conditionalWrites : conditionalUploads
  }
}
