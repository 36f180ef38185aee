package import Coordination
package import Core
import CoreMetrics
import HTTPClient
import Kubernetes
import Metrics
package import NIOCore
import NIOHTTP1
package import NIOSSL
import PodContract
import ServiceKit
import ServiceLifecycle
import Synchronization

/// A sidecar's connection to the webhook's store API.
///
/// After a transport failure it drops all its connections, so that a webhook Pod that has vanished
/// costs one attempt. It also reconnects if the webhook reports failures, because another replica
/// may still reach the API server. If the address keeps failing, it sometimes tries the Service's
/// DNS name. If it keeps timing out, the webhooks may be overloaded, so waiters back off.
package final class StoreAPIClient: NoticeReader {
  /// Where the store API is, and how each side proves who it is.
  package struct Settings: Sendable {
    fileprivate(set) var host: String
    fileprivate(set) var port: Int
    let serverName: String
    let tls: NIOSSLContext
    let tokenFile: String
    let stateFile: String?
    /// Replaces the tokens if the address is that of a witness.
    fileprivate var ticket: String?

    /// - Parameters:
    ///   - serverName: The name in the serving certificate.
    ///   - tls: Trusts the webhook's CAs.
    ///   - tokenFile: The Pod's service account token. It is read for each request, because the
    ///     kubelet rotates it.
    ///   - stateFile: Where to keep the token that the webhook issues.
    package init(
      host: String, port: Int, serverName: String, tls: NIOSSLContext, tokenFile: String,
      stateFile: String? = nil
    ) {
      self.host = host
      self.port = port
      self.serverName = serverName
      self.tls = tls
      self.tokenFile = tokenFile
      self.stateFile = stateFile
    }
  }

  private struct State {
    var upstream: (any HTTPTransport)?
    /// Transport failures since the last response.
    var failures = 0
    /// When `upstream` was created.
    var connectedAt = Duration.zero
    /// Those among them that came after a second or more. A refused connection costs the webhook
    /// nothing.
    var slowFailures = 0
    /// Until when operations that can wait fail without a request.
    var backOffUntil: Duration?
  }

  /// After one in this many consecutive failures, the DNS name replaces the address.
  private static let dnsPeriod = 4
  /// Limits the TLS handshakes with which all sidecars load the webhooks while the API server is
  /// down.
  private static let reconnectInterval = Duration.seconds(2)
  /// A dead replica causes up to this many slow failures in a row, most of the time.
  private static let slowFailuresBeforeBackoff = 3
  /// A longer maximum would make most waiters that back off miss a liveness check.
  private static let backoff = Backoff(.seconds(2) ... .seconds(8), jitter: 0.5...1)
  /// How long a watch may be silent before its replica counts as dead. The waiter can then still
  /// answer a liveness check.
  private static let silenceTimeout = StoreRequest.keepaliveInterval + .seconds(2)

  let time: any TimeSource
  let credentials: CredentialCache
  let settings: Settings
  private let makeTransport: HTTPTransport.Factory
  private let state = Mutex(State())
  /// Shared with the clients of witnesses.
  private let report: Observed<NoticeReport?>
  private let errors: Counter
  private let durations: Timer
  private let background = AsyncStream.makeStream(
    of: (StoreOperation, StoreRequest).self, bufferingPolicy: .bufferingNewest(16))

  /// Connects on first use.
  package convenience init(
    _ settings: Settings, eventLoopGroup: any EventLoopGroup, time: any TimeSource
  ) {
    self.init(settings, time: time, makeTransport: HTTPUpstream.factory(on: eventLoopGroup))
  }

  init(
    _ settings: Settings, time: any TimeSource, credentials: CredentialCache? = nil,
    report: Observed<NoticeReport?> = Observed(nil),
    makeTransport: @escaping HTTPTransport.Factory
  ) {
    self.settings = settings
    self.report = report
    self.makeTransport = makeTransport
    self.time = time
    self.credentials = credentials ?? CredentialCache(path: settings.stateFile, time: time)
    let dimensions = [("node", settings.ticket == nil ? "webhook" : "witness")]
    errors = Counter(label: "lock_store_errors_total", dimensions: dimensions)
    durations = Timer(label: "lock_store_duration_seconds", dimensions: dimensions)
  }

  deinit { state.withLock { $0.upstream }?.shutDown() }

  /// Returns a client with a connection of its own, which may reach another replica.
  func withNewConnection() -> StoreAPIClient {
    StoreAPIClient(settings, time: time, credentials: credentials, makeTransport: makeTransport)
  }

  /// Returns a client that asks one replica for promises.
  func client(of witness: WitnessBinding) -> StoreAPIClient {
    var settings = settings
    settings.host = witness.host
    settings.port = Int(witness.port)
    settings.ticket = witness.ticket
    return StoreAPIClient(
      settings, time: time, credentials: CredentialCache(path: nil, time: time),
      report: report, makeTransport: makeTransport)
  }

  /// Whether the next request can reuse a connection.
  var isConnected: Bool { state.withLock { $0.upstream != nil } }

  /// Sends the background requests until graceful shutdown or cancellation.
  func run() async {
    defer { state.withLock { $0.upstream }?.shutDown() }
    await cancelWhenGracefulShutdown { [self] in
      for await (operation, request) in background.stream {
        for _ in 0..<3 {
          let deadline = time.now + HedgedRequest.hedgeTimeout
          if (try? await call(operation, request, deadline: deadline)) != nil { break }
          try? await time.sleep(for: .milliseconds(500))
        }
      }
    }
  }

  /// Queues a release. If it fails a few times, the lock or permit is left to expire.
  func sendInBackground(_ operation: StoreOperation, _ request: StoreRequest) {
    background.continuation.yield((operation, request))
  }

  /// Releases through the webhook or, if that fails or is slow, at the API server.
  ///
  /// - Throws: The webhook's error if both fail.
  func release(
    _ operation: StoreOperation, _ request: StoreRequest, orAt apiServer: KubernetesClient?,
    deadline: Duration
  ) async throws(StoreError) -> Bool {
    // A claim has no credentials in its Lease.
    guard let apiServer, let token = request.token, request.podUID != nil, credentials.canRenew
    else { return try await call(operation, request, deadline: deadline) { $0.done } }
    do throws(StoreError) {
      let timeout = min(deadline - time.now, HedgedRequest.hedgeTimeout) / 2
      return try await call(operation, request, deadline: time.now + timeout) { $0.done }
    } catch {
      guard error.kind != .cancelled else { throw error }
      let released: Void? = try? await time.withDeadline(deadline) { [credentials] in
        try await credentials.sendDirectly {
          try await $0.lease.release(token, at: $0.time, credential: $0.token, client: apiServer)
        }
      }
      guard released != nil else { throw error }
      return true
    }
  }

  package var lastReport: NoticeReport? { report.current }

  /// This is left out of the store's metrics, because it succeeds without the API server.
  package func isPosted(_ notice: Notice, deadline: Duration) async throws(StoreError) -> Bool {
    let request = StoreRequest(key: notice.key, notice: notice.kind)
    return try await send(.readNotice, request, timeout: max(deadline - time.now, .zero)) {
      $0.done
    }
  }

  /// Runs an operation whose response has no required field.
  @discardableResult
  func call(
    _ operation: StoreOperation, _ request: StoreRequest, deadline: Duration
  ) async throws(StoreError) -> StoreResponse {
    try await call(operation, request, deadline: deadline) { $0 }
  }

  /// - Parameter decode: Returns nil if the response lacks a required field.
  func call<Value>(
    _ operation: StoreOperation, _ request: StoreRequest, deadline: Duration,
    decode: (StoreResponse) -> Value?
  ) async throws(StoreError) -> Value {
    let start = time.now
    do throws(StoreError) {
      let value = try await send(operation, request, timeout: max(deadline - start, .zero), decode)
      durations.record(duration: time.now - start)
      return value
    } catch {
      if error.kind != .cancelled { errors.increment() }
      throw error
    }
  }

  private func send<Value>(
    _ operation: StoreOperation, _ request: StoreRequest, timeout: Duration,
    _ decode: (StoreResponse) -> Value?
  ) async throws(StoreError) -> Value {
    var request = request
    // Leaves time for the store's own error to arrive.
    request.timeout = (timeout * 0.9).inMilliseconds
    let start = time.now
    var notices: NoticeReport?
    defer { record(notices) }
    let (status, body) = try await exchange(operation, request, timeout: timeout) {
      ($0.status, try await $0.collect(upTo: StoreResponse.maximumBytes))
    }
    let response = try? StoreResponse(decoding: Array(body.readableBytesView))
    guard status == 200 else {
      if status == 401 { credentials.recordRejection() }
      if status >= 500 || status == 429 { leaveReplica() }
      throw failure(request.key, "returned \(status): \(response?.message ?? "no reason")")
    }
    notices = response?.noticeReport(askedAt: start)
    if let received = response?.credentials { credentials.update(with: received) }
    guard let value = response.flatMap(decode) else {
      throw failure(request.key, "the response to \(operation.path) is malformed")
    }
    return value
  }

  private func record(_ new: NoticeReport?) {
    report.update { report in
      guard report?.isPosted[.overdue] == true else { return report = new }
      // A deletion is never undone, but a replica that is cut off may not know of it.
      report = new ?? report
      report?.isPosted[.overdue] = true
    }
  }

  /// Repeats a watch until the task is cancelled. A failure is a wakeup too, so that the waiter
  /// polls for as long as it cannot watch.
  func watch(
    _ operation: StoreOperation, _ request: StoreRequest, onWakeup: @escaping @Sendable () -> Void
  ) async {
    let timeout = StoreRequest.watchDuration + Self.silenceTimeout
    while !Task.isCancelled {
      let earliestRepeat = time.now + Duration.seconds(1).jittered
      let status = try? await exchange(operation, request, timeout: timeout) { response in
        while response.status == 200, let chunk = try await response.next() {
          if chunk.readableBytesView.contains(UInt8(ascii: "\n")) { onWakeup() }
        }
        return response.status
      }
      if status != 200, !Task.isCancelled { onWakeup() }
      try? await time.sleep(until: earliestRepeat)
    }
  }

  private func exchange<Value: Sendable>(
    _ operation: StoreOperation, _ request: StoreRequest, timeout: Duration,
    read: @escaping @Sendable (any HTTPTransportResponse) async throws -> Value
  ) async throws(StoreError) -> Value {
    let headers: HTTPHeaders = [
      "Authorization": "Bearer \(try token(request.key))", "Content-Type": "application/json",
    ]
    let start = time.now
    if operation.canWait, let end = state.withLock({ $0.backOffUntil }), start < end {
      throw failure(request.key, "backing off after repeated timeouts")
    }
    var used: (any HTTPTransport)?
    do {
      // A ticket says all that a witness needs.
      let body = operation == .promise ? [] : [ByteBuffer(bytes: try request.encoded())]
      let message = HTTPUpstreamRequest(
        .POST, operation.path, headers: headers, body: .bytes(body),
        isIdempotent: operation != .acquirePermit,
        responseTimeout: operation.isWatch ? Self.silenceTimeout : HedgedRequest.timeout)
      let upstream = try currentUpstream(allowsDNS: timeout > HedgedRequest.hedgeTimeout * 0.8)
      used = upstream
      let value = try await time.withDeadline(time.now + timeout) {
        try await read(upstream.response(to: message))
      }
      state.withLock { state in
        state.failures = 0
        state.slowFailures = 0
        state.backOffUntil = nil
      }
      return value
    } catch {
      if Task.isCancelled { throw .cancelled(request.key) }
      if let used { discard(used, wasSlow: time.now - start >= .seconds(1)) }
      let isTimeout = error is DeadlineExceededError
      throw failure(request.key, isTimeout ? "no response in \(timeout.inSeconds) s" : "\(error)")
    }
  }

  private func token(_ key: NamespacedKey) throws(StoreError) -> String {
    if let token = settings.ticket ?? credentials.token { return token }
    do throws(SmallFile.Failure) {
      let bytes = try SmallFile.read(settings.tokenFile, limit: 8 << 10)
      return String(decoding: bytes.filter { $0 > 0x20 && $0 < 0x7f }, as: UTF8.self)
    } catch {
      throw failure(key, "the token \(settings.tokenFile) cannot be read: \(error.reason)")
    }
  }

  /// - Parameter allowsDNS: False for a short attempt, which may be the last before the lock is
  ///   lost.
  private func currentUpstream(allowsDNS: Bool) throws -> any HTTPTransport {
    try state.withLock { state in
      if let upstream = state.upstream { return upstream }
      var configuration = HTTPUpstreamConfiguration(
        origin: HTTPOrigin(usesTLS: true, host: settings.serverName, port: settings.port))
      let isDNSDue = state.failures % Self.dnsPeriod == Self.dnsPeriod - 1
      let usesDNS = isDNSDue && allowsDNS && settings.ticket == nil
      configuration.address = usesDNS ? nil : settings.host
      configuration.tlsContext = settings.tls
      configuration.maximumConnections = 4
      configuration.idleTimeout = StoreRequest.idleTimeout * 0.8
      configuration.connectTimeout = Self.silenceTimeout
      configuration.bodyIdleTimeout = Self.silenceTimeout
      let upstream = try makeTransport(configuration)
      state.upstream = upstream
      state.connectedAt = time.now
      return upstream
    }
  }

  /// Counts a call that is about to be cancelled for its slowness as a transport failure.
  func recordOverdueCall() {
    errors.increment()
    if let upstream = state.withLock({ $0.upstream }) { discard(upstream, wasSlow: true) }
  }

  private func leaveReplica() {
    let upstream = state.withLock { state in
      time.now - state.connectedAt >= Self.reconnectInterval ? state.upstream.take() : nil
    }
    upstream?.shutDown()
  }

  private func discard(_ upstream: any HTTPTransport, wasSlow: Bool) {
    state.withLock { state in
      guard state.upstream === upstream else { return }
      state.upstream = nil
      state.failures += 1
      guard wasSlow else { return }
      state.slowFailures += 1
      let retry = state.slowFailures - Self.slowFailuresBeforeBackoff
      if retry >= 0 { state.backOffUntil = time.now + Self.backoff.delay(forRetry: retry) }
    }
    upstream.shutDown()
  }

  private func failure(_ key: NamespacedKey, _ reason: String) -> StoreError {
    let address = ListenAddress.tcp(host: settings.host, port: settings.port)
    let server = settings.ticket == nil ? "webhook" : "witness"
    return .unavailable(key, member: "the \(server) at \(address)", reason: reason)
  }
}
