import CloudCredentials
import Core
import FoundationEssentials
import HTTPClient
import NIOCore
import NIOHTTP1
import Synchronization

/// Signs and sends S3 requests, and retries them after temporary failures.
final class S3Client: Sendable {
  private typealias CachedSigner = (time: Int64, credentials: AWSCredentials, signer: SignatureV4)

  let endpoint: S3Endpoint
  private let region: String
  private let configuration: S3Configuration
  private let upstream: HTTPUpstream
  private let credentials: CredentialCache<AWSCredentials>
  private let outage = OutageDetector()
  private let lastSigner = Mutex<CachedSigner?>(nil)

  init(
    _ configuration: S3Configuration, eventLoopGroup: any EventLoopGroup
  ) throws(ObjectStoreError) {
    let environment = configuration.environment
    region =
      configuration.region ?? environment.region
      ?? (try? AWSProfile(environment))?.settings?["region"] ?? "us-east-1"
    endpoint = try S3Endpoint(configuration, region: region)
    self.configuration = configuration
    var settings = HTTPUpstreamConfiguration(
      origin: endpoint.origin,
      caFile: environment["AWS_CA_BUNDLE"])
    let proxies: ProxyRules?
    do {
      proxies = try ProxyRules(environment: { environment[$0] })
    } catch {
      // Plain HTTP never uses the proxy, and clusters often set one in every Pod for other
      // programs.
      guard !endpoint.origin.usesTLS else { throw ObjectStoreError(.unavailable, "\(error)") }
      proxies = nil
    }
    settings.proxy = proxies?.proxy(forHost: endpoint.origin.host, port: endpoint.origin.port)
    settings.maximumConnections = configuration.maximumConnections
    settings.connectTimeout = configuration.connectTimeout
    settings.responseTimeout = configuration.silenceTimeout
    settings.bodyIdleTimeout = configuration.silenceTimeout
    settings.waitTimeout = configuration.silenceTimeout
    settings.stalledReaderTimeout = configuration.pauseLimit
    do throws(HTTPUpstreamError) {
      upstream = try HTTPUpstream(configuration: settings, eventLoopGroup: eventLoopGroup)
    } catch {
      throw ObjectStoreError(.unavailable, "cannot create the S3 client: \(error)", cause: error)
    }
    // Credentials expire in real time, even if a test has replaced the store's clock.
    let chain = CredentialChain(
      environment, sessionName: "http-kvs",
      httpClient: CredentialHTTPClient(
        eventLoopGroup: eventLoopGroup, authorityFile: environment["AWS_CA_BUNDLE"],
        proxies: proxies))
    credentials = CredentialCache(configuration.credentials ?? chain, clock: SystemTime())
  }

  func shutDown() { upstream.shutDown() }

  /// Watches for outages, during which requests fail at once, until the task is cancelled.
  func detectOutages() async {
    let key = try? ObjectKey(configuration.keyPrefix + S3Bucket.recordsDirectory + "check")
    await outage.run { _ = try? await self.attemptOnce(S3Call(.HEAD, key)) }
  }

  /// Sends a request that may be executed several times, with retries.
  ///
  /// - Returns: The final response, which can be an error such as 403, 404 or 412.
  /// - Throws: `unavailable`, `busy`, `denied` (missing or rejected credentials) or `cancelled`.
  func perform(_ call: S3Call) async throws(ObjectStoreError) -> S3Response {
    try await perform(call, stopsIfUnclear: false).mapError(\.error).get()
  }

  /// Like ``perform(_:)``, but retries only the attempts that certainly had no effect.
  func performUntilUnclear(
    _ call: S3Call
  ) async throws(ObjectStoreError) -> Result<S3Response, S3UnclearAttempt> {
    try await perform(call, stopsIfUnclear: true)
  }

  private func perform(
    _ call: S3Call, stopsIfUnclear: Bool
  ) async throws(ObjectStoreError) -> Result<S3Response, S3UnclearAttempt> {
    let policy = configuration.retries
    let source = call.body.flatMap(S3BodySource.init)
    var mayHaveRun = false
    var hasNewCredentials = false
    var attempt = 0
    while true {
      if Task.isCancelled { throw cancelled(call, mayHaveRun) }
      if outage.isDown {
        throw ObjectStoreError(
          .unavailable, "\(endpoint.origin) has not answered for \(Timeouts.outage)",
          mayHaveRun: mayHaveRun && !call.isRead)
      }
      let failure: S3AttemptError
      do throws(S3AttemptError) {
        var response = try await attemptOnce(call, from: source)
        response.mayHaveRunBefore = mayHaveRun
        ProgressTracker.current?.record()
        return .success(response)
      } catch {
        failure = error
      }
      mayHaveRun = mayHaveRun || failure.mayHaveRun
      // This message is for the client, so it does not name the server.
      if failure.kind == .invalidKey { throw ObjectStoreError(.invalidKey, failure.message) }
      let cause = call.isRead && failure.mayBeDamage ? S3PossibleDamage() : failure.cause
      let error = ObjectStoreError(
        failure.kind, "\(call.name) at \(endpoint.origin): \(failure.message)",
        mayHaveRun: mayHaveRun && !call.isRead, cause: cause)
      if stopsIfUnclear, mayHaveRun {
        return .failure(S3UnclearAttempt(error: error, isAnswered: failure.isAnswered))
      }
      var isLastAttempt =
        !failure.isTemporary || attempt + 1 >= policy.attempts(at: call, after: failure)
      if failure.needsNewCredentials {
        isLastAttempt = hasNewCredentials
        hasNewCredentials = true
      }
      if isLastAttempt { throw error }
      // The next attempt reports a cancellation.
      try? await Task.sleep(for: policy.backoff.delay(forRetry: attempt))
      attempt += 1
    }
  }

  private func cancelled(_ call: S3Call, _ mayHaveRun: Bool) -> ObjectStoreError {
    ObjectStoreError(
      .cancelled, "\(call.name) at \(endpoint.origin) was cancelled",
      mayHaveRun: mayHaveRun && !call.isRead)
  }

  // MARK: One attempt

  private func attemptOnce(_ call: S3Call, from source: S3BodySource? = nil)
    async throws(S3AttemptError) -> S3Response
  {
    let credentials = try await currentCredentials()
    let response: S3Response
    source?.rewind()
    outage.expectAnswer()
    do throws(HTTPUpstreamError) {
      response = try await send(call, credentials, from: source)
    } catch {
      outage.expectAnswer()
      var failure = S3AttemptError(error)
      if source?.isExhausted == false { failure.mayHaveRun = false }
      throw failure
    }
    // A load balancer answers for a server that is down.
    if response.status < 500 { outage.recordAnswer() }
    if call.completesUpload, response.isConflict { return response }
    if let failure = S3AttemptError(response, region: region) {
      if failure.needsNewCredentials {
        self.credentials.discard(credentials, reason: CredentialError(failure.message))
      }
      throw failure
    }
    return response
  }

  private func send(
    _ call: S3Call, _ credentials: AWSCredentials, from source: S3BodySource? = nil
  ) async throws(HTTPUpstreamError) -> S3Response {
    let stream = try await upstream.send(request(for: call, credentials), from: source)
    let isSuccess = (200..<300).contains(stream.status)
    var response = S3Response(
      status: stream.status, headers: stream.headers, body: [], error: S3ErrorDocument(),
      mayHaveRunBefore: false)
    if isSuccess, call.streamsResponse {
      response.stream = stream
      return response
    }
    if call.mayFailInBody {
      // Amazon S3 sends white space while it completes an upload.
      _ = try await stream.peek(upTo: Self.maximumBufferedBodyBytes) { _ in
        ProgressTracker.current?.record()
        return true
      }
    }
    response.body = Array(
      try await stream.collect(upTo: Self.maximumBufferedBodyBytes).readableBytesView)
    if !isSuccess || call.mayFailInBody { response.error = S3ErrorDocument(response.body) }
    if call.method == .HEAD, [400, 403].contains(response.status) {
      response.error = try await errorDocument(
        of: call, response.status, credentials)
    }
    if isSuccess, !response.error.code.isEmpty { response.status = response.error.equivalentStatus }
    return response
  }

  /// Repeats a rejected `HEAD` as a one-byte `GET` to obtain its error document, which
  /// distinguishes expired credentials from a missing permission.
  private func errorDocument(
    of call: S3Call, _ status: Int, _ credentials: AWSCredentials
  ) async throws(HTTPUpstreamError) -> S3ErrorDocument {
    var call = call
    call.method = .GET
    call.headers.append(("range", "bytes=0-0"))
    // If the `GET` succeeds after all, its body is discarded.
    call.streamsResponse = true
    let response = try await send(call, credentials)
    response.stream?.close()
    return response.status == status ? response.error : S3ErrorDocument()
  }

  /// The limit for error documents and the responses of multipart uploads.
  private static let maximumBufferedBodyBytes = 256 << 10

  private func currentCredentials() async throws(S3AttemptError) -> AWSCredentials {
    do throws(CredentialError) {
      return try await credentials.current()
    } catch {
      throw S3AttemptError(.denied, error.description, cause: error)
    }
  }

  /// Returns the signer for the current second. Creating one costs more than four signatures.
  private func signer(for credentials: AWSCredentials) -> SignatureV4 {
    // Signatures need the real time, even if a test has replaced the store's clock.
    let now = SystemTime().objectTime
    return lastSigner.withLock { last in
      if let last, last.time == now, last.credentials == credentials { return last.signer }
      let signer = SignatureV4(
        accessKeyID: credentials.accessKeyID, secret: credentials.secretAccessKey, region: region,
        service: "s3", time: now)
      last = (now, credentials, signer)
      return signer
    }
  }

  private func request(
    for call: S3Call, _ credentials: AWSCredentials
  ) -> HTTPUpstreamRequest {
    let signature = signer(for: credentials)
    let payloadHash =
      call.body == nil ? SignatureV4.emptyPayloadHash : SignatureV4.unsignedPayload
    var headers = call.headers
    headers.append(("host", endpoint.host))
    headers.append(("x-amz-content-sha256", payloadHash))
    headers.append(("x-amz-date", signature.time))
    if let token = credentials.sessionToken { headers.append(("x-amz-security-token", token)) }
    if let body = call.body {
      headers.append(("content-md5", Data(body.md5).base64EncodedString()))
    }
    if call.createsObject { headers += configuration.encryptionHeaders }
    let path = endpoint.path(of: call.key)
    let query = SignatureV4.canonicalQuery(call.query)
    let authorization = signature.authorization(
      for: SignatureV4.Request(
        method: call.method.rawValue, path: path, query: query, headers: headers,
        payloadHash: payloadHash))
    headers.append(("authorization", authorization))
    var request = HTTPUpstreamRequest(
      call.method, query.isEmpty ? path : "\(path)?\(query)", headers: HTTPHeaders(headers),
      // The HTTP client would repeat a change without telling that the first attempt may have run.
      body: call.body?.requestBody ?? .none, isIdempotent: call.isRead)
    request.cancellationDelay = call.cancellationDelay
    return request
  }
}
