package import CloudCredentials
package import Core

/// The bucket, credentials, limits and timeouts of an ``S3ObjectStore``.
package struct S3Configuration: Sendable {
  package var bucket: String
  /// The URL of an S3-compatible server, such as `http://host:port`. Nil means Amazon S3.
  package var endpoint: String?
  /// Defaults to `AWS_REGION`, `AWS_DEFAULT_REGION`, the profile's region, or `us-east-1`.
  package var region: String?
  /// Whether to use path-style instead of virtual-hosted URLs. By default, they are used with a
  /// custom endpoint, and for bucket names with dots, which AWS's certificate does not cover.
  package var usesPathStyle: Bool?
  /// Defaults to `CredentialChain`.
  package var credentials: (any AWSCredentialSource)?
  package var environment = AWSEnvironment.process
  /// The server-side encryption to request for each object, such as `AES256` or `aws:kms`. Nil
  /// leaves it to the bucket.
  package var encryption: String?
  /// The KMS key for ``encryption``. Nil means the default key.
  package var kmsKeyID: String?
  /// What the server supports. If nil, every server but Amazon S3 is tested at startup.
  package var capabilities: S3Capabilities?
  /// The common prefix of all keys that the caller uses. Test objects, health checks and shared
  /// records stay below it, because the credentials may be limited to it.
  package var keyPrefix = ""
  /// The keys of data that can be rebuilt. Their unconditional changes take no locks in the bucket,
  /// and so can overlap conditional ones.
  package var rebuildableKeys = KeyPrefixes([])

  /// The bytes that all uploads together may buffer so that requests can be retried. Further
  /// parts go to files in ``temporaryDirectory``. The first 64 KiB of each upload are not counted.
  package var partMemory = 64 << 20
  /// The part size of multipart uploads, from S3's minimum of 5 MiB to ``partMemory``. Values up to
  /// this size are uploaded in one request.
  package var partBytes = 8 << 20
  /// The limit per upload.
  package var maximumConcurrentParts = 4

  package var retries = S3RetryPolicy()
  /// The limit per event loop.
  package var maximumConnections = 128
  package var connectTimeout = Duration.seconds(3)
  /// How long the server may be silent on one attempt. It ends the background work, which has no
  /// deadline, and the wait for a change whose request has been cancelled.
  package var silenceTimeout = Timeouts.request
  /// How long a slow reader may hold a connection that other requests wait for. After that, the
  /// connection is closed, and the read later resumes with a range request.
  package var pauseLimit = Duration.seconds(5)
  /// The maximum number of consecutive times that a read resumes without making progress.
  package var maximumResumes = 8

  /// The mean delay between sweeps, which delete expired values, or nil to disable them. A sweep
  /// that finds nothing to do costs one list request.
  package var sweepInterval: Duration? = .seconds(300)
  /// The seconds between a value's expiry and its removal. Clients usually rewrite it sooner.
  package var sweepDelay: Int64 = 300

  package init(bucket: String) { self.bucket = bucket }

  var temporaryDirectory: String { environment["TMPDIR"] ?? "/tmp" }

  /// See https://docs.aws.amazon.com/AmazonS3/latest/userguide/specifying-kms-encryption.html.
  var encryptionHeaders: [(name: String, value: String)] {
    [
      encryption.map { ("x-amz-server-side-encryption", $0) },
      kmsKeyID.map { ("x-amz-server-side-encryption-aws-kms-key-id", $0) },
    ].compactMap { $0 }
  }
}

/// How requests are retried after temporary failures.
package struct S3RetryPolicy: Sendable {
  /// The maximum number of attempts, including the first.
  package var attempts = 6
  package var backoff = Backoff(.milliseconds(50) ... .seconds(3), jitter: 0.5...1)

  /// With the default backoff, this many attempts take at least three seconds. Google Cloud Storage
  /// and Cloudflare R2 allow one change of a name per second.
  private static let throttledAttempts = 8

  /// Returns the maximum number of attempts at a call whose latest attempt has failed.
  func attempts(at call: S3Call, after failure: S3AttemptError) -> Int {
    let limit = call.attempts ?? attempts
    let outwaitsThrottling = failure.isThrottled && !call.isRead && limit > 1
    return outwaitsThrottling ? max(limit, Self.throttledAttempts) : limit
  }
}
