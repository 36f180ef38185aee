import Coordination
package import Core
import CoreMetrics
import HTTPServer
import HookFacts
package import HookStatus
import Kubernetes
import Logging
import Metrics
import NIOCore
import NIOHTTP1
package import OTLP
import PodInjection
import ServiceContextModule
import ServiceKit
import Tracing

/// Handles admission requests: authenticates the API server, parses an AdmissionReview, gets a verdict
/// from the admission of its kind, and responds before the API server's timeout.
package struct WebhookEndpoint: Sendable {
  /// The path if it is not secret.
  static let path = "/mutate"
  /// The API server's timeout if the request does not specify one.
  static let defaultTimeout = Duration.seconds(10)

  private let admission: PodAdmission
  /// `nil` if any client may send requests.
  private let secretPath: SecretPath?
  private let time: any TimeSource
  private let metrics = WebhookMetrics()
  private let logger: Logger
  private let tracer: OTLPTracer
  /// `nil` if the status web page, which lists these events, is off.
  private let events: RecentEvents?
  private let budget = BodyBudget()
  /// Whether spans are exported.
  private let isTracing: Bool

  package init(
    admission: PodAdmission, secretPath: SecretPath?, time: any TimeSource,
    telemetry: TracedTelemetry, events: RecentEvents? = nil
  ) {
    self.admission = admission
    self.secretPath = secretPath
    self.time = time
    self.events = events
    logger = telemetry.logger
    tracer = telemetry.tracer
    isTracing = telemetry.exporter != nil
  }

  /// An HTTP error for a request that cannot be reviewed.
  private struct HTTPError: Error {
    let status: HTTPResponseStatus
    let message: String
  }

  /// An encoded AdmissionReview, and the verdict behind it if it is about a Pod.
  private struct Reply {
    let body: [UInt8]
    var verdict: PodAdmission.Verdict?
  }

  /// Responds to one request.
  ///
  /// - Throws: If the response cannot be delivered. The Pod will then never start, so its claim
  ///   (the lock or permit that was acquired for it) is released.
  func respond(_ exchange: HTTPExchange) async throws {
    let target = exchange.request.uri.split(separator: "?", maxSplits: 1).map(String.init)
    let path = target.first ?? ""
    guard secretPath?.matches(path) ?? (path == Self.path) else {
      return try await refusePath(exchange)
    }
    let address = exchange.channel.remoteAddress?.ipAddress ?? ""
    try exchange.authenticate(client: address, tenant: address)
    let reply: Reply
    do {
      let timeLimit = Self.timeLimit(query: target.dropFirst().first)
      reply = try await review(exchange, from: address, timeLimit: timeLimit)
    } catch {
      return try await refuse(error, exchange)
    }
    var head = HTTPServerResponseHead(.ok)
    head.add("content-type", "application/json")
    do {
      try await exchange.deliver(head, ByteBuffer(bytes: reply.body))
    } catch {
      if let key = reply.verdict?.key, let token = reply.verdict?.claim {
        admission.claims.releaseInBackground(key, token: token)
      }
      throw error
    }
  }

  /// Does not log, because any client could flood the log.
  private func refusePath(_ exchange: HTTPExchange) async throws {
    guard secretPath != nil else {
      let error = HTTPError(status: .notFound, message: "only \(Self.path) is served here")
      return try await refuse(error, exchange)
    }
    metrics.unauthenticated.increment()
    exchange.closeAfterResponse()
    // Users see this text if the API server falls back to the webhook that fails closed.
    let message =
      PodRefusal.retryAdvice + "the first call to the webhook failed or timed out, and this one "
      + "lacks the secret path. If that lasts, see the logs of the webhook and the API server"
    try await send(HTTPError(status: .forbidden, message: message), exchange)
  }

  private func refuse(_ error: HTTPError, _ exchange: HTTPExchange) async throws {
    metrics.malformed.increment()
    logger.notice(
      "request refused",
      metadata: ["status": "\(error.status.code)", "reason": "\(error.message)"])
    try await send(error, exchange)
  }

  private func send(_ error: HTTPError, _ exchange: HTTPExchange) async throws {
    var head = HTTPServerResponseHead(error.status)
    head.add("content-type", "text/plain")
    try await exchange.respond(head, ByteBuffer(string: error.message + "\n"))
  }

  private func review(
    _ exchange: HTTPExchange, from address: String, timeLimit: Duration
  ) async throws(HTTPError) -> Reply {
    let start = time.now
    let deadline = start + timeLimit
    let request = exchange.request
    try validate(request)
    let body = try await readBody(exchange, from: address, timeLimit: timeLimit)
    let review: AdmissionRequest
    do throws(AdmissionReviewError) {
      review = try AdmissionRequest(parsing: body)
    } catch {
      throw HTTPError(status: .badRequest, message: error.description)
    }
    // All namespaces share the API server's address, so the connection now counts toward this one.
    try? exchange.authenticate(client: review.namespace, tenant: review.namespace)
    guard let reservation = budget.reserve(body.count, forNamespace: review.namespace) else {
      throw Self.overloaded
    }
    defer { reservation.resize(to: 0) }
    if let kind = WorkloadKind(review.kind) {
      return await reviewWorkload(review, kind: kind, deadline: deadline)
    }
    if review.kind.kind == BuiltInKind.replicaSet.rawValue {
      let response = await ReplicaSetAdmission(pods: admission).review(review, deadline: deadline)
      return Reply(body: response.encoded(uid: review.uid))
    }
    let verdict = await decide(request.headers, review, deadline: deadline)
    metrics.record(verdict.outcome, time.now - start)
    events?.add(verdict, at: time.unixSeconds)
    return Reply(body: verdict.response.encoded(uid: review.uid), verdict: verdict)
  }

  /// Workloads are only logged. The admission metrics and the status page describe Pods.
  private func reviewWorkload(
    _ review: AdmissionRequest, kind: WorkloadKind, deadline: Duration
  ) async -> Reply {
    let response = await WorkloadAdmission(pods: admission)
      .review(review, kind: kind, deadline: deadline)
    for warning in response.warnings where !review.isDryRun {
      logger.notice(
        "workload admitted with a warning",
        metadata: [
          "kind": "\(review.kind.kind)", "namespace": "\(review.namespace)",
          "name": "\(review.name)", "reason": "\(warning)",
        ])
    }
    return Reply(body: response.encoded(uid: review.uid))
  }

  private func validate(_ request: HTTPRequestHead) throws(HTTPError) {
    guard request.method == .POST else {
      throw HTTPError(status: .methodNotAllowed, message: "only POST is allowed")
    }
    let type = request.headers.first(name: "content-type") ?? ""
    guard type.prefix(while: { $0 != ";" }).lowercased() == "application/json" else {
      throw HTTPError(status: .badRequest, message: "content type must be application/json")
    }
    let length = request.headers.first(name: "content-length").flatMap { Int($0) } ?? 0
    guard length <= BodyBudget.bodyLimit else { throw Self.tooLarge }
  }

  private static let tooLarge = HTTPError(
    status: .payloadTooLarge, message: "the body is larger than \(BodyBudget.bodyLimit) bytes")
  private static let overloaded = HTTPError(
    status: .serviceUnavailable, message: "too many large requests at once")

  private func readBody(
    _ exchange: HTTPExchange, from address: String, timeLimit: Duration
  ) async throws(HTTPError) -> [UInt8] {
    let deadline = NIODeadline.now() + TimeAmount(timeLimit)
    let reservation = budget.reservation(forAddress: address)
    defer { reservation.resize(to: 0) }
    var body: [UInt8] = []
    do {
      while let chunk = try await exchange.nextBodyChunk(deadline: deadline) {
        let size = body.count + chunk.readableBytes
        guard size <= BodyBudget.bodyLimit else { throw Self.tooLarge }
        guard reservation.resize(to: max(size - BodyBudget.ordinaryBytes, 0)) else {
          throw Self.overloaded
        }
        body += chunk.readableBytesView
      }
    } catch HTTPServerError.timedOut {
      throw HTTPError(status: .requestTimeout, message: "the body did not arrive in time")
    } catch {
      throw error as? HTTPError
        ?? HTTPError(status: .badRequest, message: "the body did not arrive")
    }
    return body
  }

  /// The API server's timeout (`?timeout=10s`), minus 10 % (at most 500 ms) to deliver the
  /// response.
  static func timeLimit(query: String?) -> Duration {
    var timeout = defaultTimeout
    for parameter in (query ?? "").split(separator: "&") where parameter.hasPrefix("timeout=") {
      if let requested = Duration(text: String(parameter.dropFirst("timeout=".count))),
        requested > .zero
      {
        timeout = min(requested, .seconds(30))
      }
    }
    return timeout - min(timeout / 10, .milliseconds(500))
  }

  // MARK: - Tracing and logging

  /// Reviews the request in the caller's trace context, and in a span if tracing is enabled.
  private func decide(
    _ headers: HTTPHeaders, _ review: AdmissionRequest, deadline: Duration
  ) async -> PodAdmission.Verdict {
    guard isTracing || headers.contains(name: "traceparent") else {
      return await decide(review, deadline: deadline)
    }
    var context = ServiceContext.topLevel
    tracer.extract(headers, into: &context, using: HTTPHeadersExtractor())
    guard isTracing else {
      return await ServiceContext.withValue(context) {
        await decide(review, deadline: deadline)
      }
    }
    return await tracer.withSpan("admission", context: context, ofKind: .server) { span in
      let verdict = await decide(review, deadline: deadline)
      span.attributes["admission.outcome"] = verdict.outcome.rawValue
      span.attributes["k8s.namespace.name"] = review.namespace
      if verdict.outcome == .storeUnavailable { span.setStatus(.init(code: .error)) }
      return verdict
    }
  }

  /// Reviews the request and logs the verdict.
  private func decide(
    _ review: AdmissionRequest, deadline: Duration
  ) async -> PodAdmission.Verdict {
    let verdict = await admission.review(review, deadline: deadline)
    let level: Logger.Level =
      switch verdict.outcome {
      case .notGuarded: .debug  // The Pod has no annotation for this hook.
      case .storeUnavailable: .error
      default: .info
      }
    guard level >= logger.logLevel else { return verdict }
    var metadata: Logger.Metadata = [
      "outcome": "\(verdict.outcome.rawValue)", "namespace": "\(review.namespace)",
      "pod": "\(verdict.pod)", "uid": "\(review.uid)",
    ]
    if let key = verdict.key { metadata["key"] = "\(key)" }
    if let refusal = verdict.response.denial { metadata["reason"] = "\(refusal.message)" }
    logger.log(
      level: level, verdict.outcome.isAllowed ? "pod admitted" : "pod refused",
      metadata: metadata)
    return verdict
  }
}

/// The admission metrics. They are created up front, so that a request only updates them.
private struct WebhookMetrics: Sendable {
  let malformed = Counter(label: "admission_malformed_requests_total")
  let unauthenticated = Counter(label: "admission_unauthenticated_requests_total")
  private var byOutcome: [AdmissionOutcome: (admissions: Counter, duration: Timer)] = [:]

  init() {
    for outcome in AdmissionOutcome.allCases {
      let dimensions = [("outcome", outcome.rawValue)]
      let admissions = Counter(
        label: "admissions_total", dimensions: dimensions + [("allowed", "\(outcome.isAllowed)")])
      let duration = Timer(label: "admission_duration_seconds", dimensions: dimensions)
      byOutcome[outcome] = (admissions, duration)
    }
  }

  func record(_ outcome: AdmissionOutcome, _ time: Duration) {
    guard let metrics = byOutcome[outcome] else { return }
    metrics.admissions.increment()
    metrics.duration.record(duration: time)
  }
}
