import HTTPClient

/// The failure of one attempt at an S3 request, and whether to retry it.
struct S3AttemptError: Error {
  /// The kind to report if no retry succeeds.
  let kind: ObjectStoreError.Kind
  let message: String
  /// Whether a retry may succeed.
  var isTemporary = false
  /// Whether the server may have executed the request.
  var mayHaveRun = false
  /// Whether the answer shows that the request cannot take effect later.
  var isAnswered = false
  var needsNewCredentials = false
  /// Whether the server has refused the request because of its rate.
  var isThrottled = false
  /// Whether the response is one that a server also sends for a single damaged object.
  var mayBeDamage = false
  var cause: (any Error)?

  init(_ kind: ObjectStoreError.Kind, _ message: String, cause: (any Error)? = nil) {
    self.kind = kind
    self.message = message
    self.cause = cause
  }

  init(_ error: HTTPUpstreamError) {
    let kind: ObjectStoreError.Kind =
      switch error.kind {
      case .cancelled: .cancelled
      case .busy: .busy
      default: .unavailable
      }
    self.init(kind, error.description, cause: error)
    isTemporary = ![.configuration, .shutDown, .cancelled].contains(error.kind)
    mayHaveRun = error.mayHaveBeenProcessed
  }

  /// The error codes that guarantee that the request was not executed.
  private static let notStartedCodes: Set<String> = [
    "SlowDown", "ServiceUnavailable", "Throttling", "ThrottlingException", "TooManyRequests",
    "TooManyRequestsException", "RequestLimitExceeded", "ReduceYourRequestRate",
  ]

  /// Classifies a response. Returns nil if it is final and the caller should interpret it.
  init?(_ response: S3Response, region: String) {
    let code = response.error.code
    let text = "status \(response.status)\(code.isEmpty ? "" : ", \(code)")"
    switch (response.status, code) {
    case (503, _) where response.error.message.contains("MDB_BAD_VALSIZE"):
      // Garage's default database limits the length of a key.
      self.init(.invalidKey, "this S3 server does not support keys of more than 479 bytes")
    case (503, "") where response.body.elementsEqual("http: Server closed".utf8):
      self.init(.unavailable, "MinIO is shutting down")
      isTemporary = true
    case (503, _), (429, _), (_, "SlowDown"), (_, "ServiceUnavailable"), (_, "Throttling"):
      self.init(.busy, "the server is throttling requests (\(text))")
      isTemporary = true
      isThrottled = response.status == 429 || Self.notStartedCodes.contains(code)
      // A load balancer may send a 503 after a server has failed in the middle of the request.
      mayHaveRun = !isThrottled
    case (501, _), (507, _): return nil
    // MinIO sends 499 for the requests that its shutdown interrupts, even if they were executed.
    case (499..., _), (408, _), (_, "RequestTimeout"), (_, "InternalError"):
      self.init(.unavailable, "the server failed (\(text))")
      isTemporary = true
      mayHaveRun = response.status != 408
    case (400, "BadDigest"), (400, "InvalidDigest"), (400, "XAmzContentChecksumMismatch"):
      self.init(.unavailable, "the upload was corrupted on its way to the server (\(text))")
      isTemporary = true
    case (409, "ConditionalRequestConflict"), (409, "OperationAborted"):
      self.init(.busy, "another client is writing the same object (\(text))")
      isTemporary = true
    case (_, "ExpiredToken"), (_, "TokenRefreshRequired"), (_, "InvalidToken"),
      (403, "InvalidAccessKeyId"):
      self.init(.denied, "the server rejected the credentials (\(text))")
      isTemporary = true
      needsNewCredentials = true
    case (_, "SignatureDoesNotMatch"), (_, "AuthorizationHeaderMalformed"), (401, _):
      self.init(
        .denied,
        "the server rejected the signature (\(text)): check the secret key and the "
          + "region (currently \(region)). \(response.error.message)")
    case (_, "RequestTimeTooSkewed"):
      self.init(.denied, "this machine's clock and the server's differ too much (\(text))")
    case (301, _), (307, _):
      let bucketRegion = response.header("x-amz-bucket-region") ?? "another region"
      self.init(
        .unavailable, "the bucket is in \(bucketRegion), not in \(region): set AWS_REGION")
    case (404, "NoSuchBucket"):
      self.init(.unavailable, "the bucket does not exist (\(text))")
    default: return nil
    }
    // A gateway or a front end that has given up does not know what the server behind it will do.
    isAnswered = !code.isEmpty && (response.status < 500 || response.status == 503)
    // MinIO sends `SlowDownRead` if too few of an object's copies are intact.
    mayBeDamage = response.status == 500 || code == "SlowDownRead"
  }
}

/// The cause of a failed read whose last attempt had ``S3AttemptError/mayBeDamage``.
struct S3PossibleDamage: Error {}
