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

  /// Becomes true if an attempt at a change has an unknown outcome, and so may still reach the
  /// server.
  @TaskLocal static var hasUnconfirmedChange: Observed<Bool>?

  let endpoint: S3Endpoint
  private let region: String
  private let configuration: S3Configuration
  private let upstream: HTTPUpstream
  private let credentials: CredentialCache<AWSCredentials>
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
    settings.responseTimeout = configuration.responseTimeout
    settings.bodyIdleTimeout = configuration.bodyIdleTimeout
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

  /// Sends a request, with retries.
  ///
  /// - Returns: The final response, which can be an error such as 403, 404 or 412.
  /// - Throws: `unavailable`, `busy`, `denied` (missing or rejected credentials) or `cancelled`.
  func perform(_ call: S3Call) async throws(ObjectStoreError) -> S3Response {
    let policy = configuration.retries
    let attempts = call.attempts ?? policy.attempts
    let deadline = NIODeadline.now() + TimeAmount(policy.timeout)
    var mayHaveRun = false
    var hasNewCredentials = false
    var attempt = 0
    while true {
      if Task.isCancelled { throw cancelled(call, mayHaveRun) }
      let failure: S3AttemptError
      do throws(S3AttemptError) {
        var response = try await attemptOnce(call, deadline: deadline)
        response.mayHaveRunBefore = mayHaveRun
        return response
      } catch {
        failure = error
      }
      mayHaveRun = mayHaveRun || failure.mayHaveRun
      if failure.mayHaveRun, !failure.isAnswered, !call.isRead {
        Self.hasUnconfirmedChange?.update { $0 = true }
      }
      if failure.kind == .cancelled { throw cancelled(call, mayHaveRun) }
      var isLastAttempt =
        !failure.isTemporary || attempt + 1 >= attempts || NIODeadline.now() >= deadline
      if failure.needsNewCredentials {
        isLastAttempt = hasNewCredentials
        hasNewCredentials = true
      }
      // This message is for the client, so it does not name the server.
      if failure.kind == .invalidKey { throw ObjectStoreError(.invalidKey, failure.message) }
      if isLastAttempt {
        throw ObjectStoreError(
          failure.kind, "\(call.name) at \(endpoint.origin): \(failure.message)",
          mayHaveRun: mayHaveRun, cause: failure.cause)
      }
      // The next iteration reports a cancellation.
      try? await Task.sleep(for: policy.backoff.delay(forRetry: attempt))
      attempt += 1
    }
  }

  private func cancelled(_ call: S3Call, _ mayHaveRun: Bool) -> ObjectStoreError {
    ObjectStoreError(
      .cancelled, "\(call.name) at \(endpoint.origin) was cancelled", mayHaveRun: mayHaveRun)
  }

  // MARK: One attempt

  private func attemptOnce(
    _ call: S3Call, deadline: NIODeadline
  ) async throws(S3AttemptError) -> S3Response {
    let credentials = try await currentCredentials()
    let response: S3Response
    do throws(HTTPUpstreamError) {
      response = try await send(call, credentials, deadline: deadline)
    } catch {
      throw S3AttemptError(error)
    }
    if let failure = S3AttemptError(response, region: region) {
      if failure.needsNewCredentials {
        self.credentials.discard(credentials, reason: CredentialError(failure.message))
      }
      throw failure
    }
    return response
  }

  private func send(
    _ call: S3Call, _ credentials: AWSCredentials, deadline: NIODeadline
  ) async throws(HTTPUpstreamError) -> S3Response {
    let stream = try await upstream.send(request(for: call, credentials, deadline: deadline))
    let isSuccess = (200..<300).contains(stream.status)
    var response = S3Response(
      status: stream.status, headers: stream.headers, body: [], error: S3ErrorDocument(),
      mayHaveRunBefore: false)
    if isSuccess, call.streamsResponse {
      response.stream = stream
      return response
    }
    response.body = Array(
      try await stream.collect(upTo: Self.maximumBufferedBodyBytes).readableBytesView)
    if !isSuccess || call.mayFailInBody { response.error = S3ErrorDocument(response.body) }
    if call.method == .HEAD, [400, 403].contains(response.status) {
      response.error = try await errorDocument(
        of: call, response.status, credentials, deadline: deadline)
    }
    if isSuccess, !response.error.code.isEmpty { response.status = response.error.equivalentStatus }
    return response
  }

  /// Repeats a rejected `HEAD` as a one-byte `GET` to obtain its error document, which
  /// distinguishes expired credentials from a missing permission.
  private func errorDocument(
    of call: S3Call, _ status: Int, _ credentials: AWSCredentials, deadline: NIODeadline
  ) async throws(HTTPUpstreamError) -> S3ErrorDocument {
    var call = call
    call.method = .GET
    call.headers.append(("range", "bytes=0-0"))
    // If the `GET` succeeds after all, its body is discarded.
    call.streamsResponse = true
    let response = try await send(call, credentials, deadline: deadline)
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
    for call: S3Call, _ credentials: AWSCredentials, deadline: NIODeadline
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
    return HTTPUpstreamRequest(
      call.method, query.isEmpty ? path : "\(path)?\(query)", headers: HTTPHeaders(headers),
      body: call.body.map { .bytes([$0.bytes]) } ?? .none,
      isIdempotent: call.isRead || (call.isIdempotent && Self.hasUnconfirmedChange == nil),
      // An upload has no overall deadline as long as it makes progress.
      deadline: call.body == nil ? deadline : nil, responseTimeout: call.responseTimeout)
  }
}
