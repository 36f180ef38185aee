import Coordination
import Core
import CoreMetrics
import HTTPTypes
import HummingbirdCore
import Kubernetes
import Logging
import Metrics
import NIOCore
import OTLP
import ServiceContextModule
import ServiceKit
import Tracing

/// Handles `POST /mutate`: parses an AdmissionReview, gets a verdict from `PodAdmission` or
/// `WorkloadAdmission`, and responds before the API server's timeout.
struct WebhookEndpoint: Sendable {
  static let path = "/mutate"
  /// The maximum body size in bytes. etcd limits a Pod to a few MiB.
  static let bodyLimit = 8 << 20
  /// The limit on all concurrent bodies in bytes, which keeps large requests from exhausting
  /// memory. Parsing needs about four times a body's size.
  static let bodyBudget = 24 << 20
  /// The API server's timeout if the request does not specify one.
  static let defaultTimeout = Duration.seconds(10)

  private let admission: PodAdmission
  private let time: any MonotonicTime
  private let metrics = WebhookMetrics()
  private let logger: Logger
  private let tracer: OTLPTracer
  /// `nil` if the status web page, which lists these events, is off.
  private let events: RecentEvents?
  private let budget = ByteBudget(limit: bodyBudget)
  /// Whether spans are exported.
  private let isTracing: Bool

  init(
    admission: PodAdmission, time: any MonotonicTime, telemetry: Telemetry,
    events: RecentEvents? = nil
  ) {
    self.admission = admission
    self.time = time
    self.events = events
    logger = telemetry.logger
    tracer = telemetry.tracer
    isTracing = telemetry.exporter != nil
  }

  /// An HTTP error for a request that cannot be reviewed.
  private struct HTTPError: Error {
    let status: HTTPResponse.Status
    let message: String
  }

  /// A response, with the claim (the lock or permit acquired for the Pod) to release if it cannot
  /// be delivered.
  struct Reply: Sendable {
    let response: Response
    fileprivate let claim: (key: NamespacedKey, token: Token)?
  }

  /// Releases the claim of an undelivered reply, whose Pod will never start.
  func releaseClaim(of reply: Reply) {
    guard let claim = reply.claim else { return }
    admission.claims.releaseInBackground(claim.key, token: claim.token)
  }

  func respond(to request: Request) async -> Reply {
    let start = time.now
    do throws(HTTPError) {
      let deadline = start + Self.timeLimit(query: request.uri.query)
      let length = try bodyLength(request)
      let reservation = budget.makeReservation()
      guard reservation.add(length) else {
        throw HTTPError(status: .serviceUnavailable, message: "too many large requests at once")
      }
      defer { reservation.resize(to: 0) }
      let review = try await read(request, deadline: deadline)
      if let kind = WorkloadKind(review.kind) {
        return await reviewWorkload(review, kind: kind, deadline: deadline)
      }
      let verdict = await decide(request, review, deadline: deadline)
      metrics.record(verdict.outcome, time.now - start)
      events?.add(verdict, at: admission.wallClock())
      let response = Self.response(verdict.response, to: review)
      guard let key = verdict.key, let token = verdict.claim else {
        return Reply(response: response, claim: nil)
      }
      return Reply(response: response, claim: (key, token))
    } catch {
      metrics.malformed.increment()
      logger.notice(
        "request refused",
        metadata: ["status": "\(error.status.code)", "reason": "\(error.message)"])
      let text = ByteBuffer(string: error.message + "\n")
      return Reply(response: Self.response(error.status, "text/plain", text), claim: nil)
    }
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
    return Reply(response: Self.response(response, to: review), claim: nil)
  }

  /// Validates the request head and returns the maximum size of its body.
  private func bodyLength(_ request: Request) throws(HTTPError) -> Int {
    guard request.uri.path == Self.path else {
      throw HTTPError(status: .notFound, message: "only \(Self.path) is served here")
    }
    guard request.method == .post else {
      throw HTTPError(status: .methodNotAllowed, message: "only POST is allowed")
    }
    let type = request.headers.value(of: .contentType) ?? ""
    guard
      type == "application/json"
        || type.prefix(while: { $0 != ";" }).lowercased() == "application/json"
    else {
      throw HTTPError(status: .badRequest, message: "content type must be application/json")
    }
    guard let length = request.headers.value(of: .contentLength).flatMap({ Int($0) }) else {
      return Self.bodyLimit
    }
    guard length <= Self.bodyLimit else { throw Self.tooLarge }
    return max(length, 0)
  }

  private static let tooLarge = HTTPError(
    status: .contentTooLarge, message: "the body is larger than \(bodyLimit) bytes")

  private func read(
    _ request: Request, deadline: Duration
  ) async throws(HTTPError) -> AdmissionRequest {
    var body = ByteBuffer()
    do {
      for try await chunk in request.body {
        guard body.readableBytes + chunk.readableBytes <= Self.bodyLimit else {
          throw Self.tooLarge
        }
        guard time.now < deadline else {
          throw HTTPError(status: .requestTimeout, message: "the body did not arrive in time")
        }
        if body.readableBytes == 0 { body = chunk } else { body.writeImmutableBuffer(chunk) }
      }
    } catch {
      throw error as? HTTPError
        ?? HTTPError(status: .badRequest, message: "the body did not arrive")
    }
    do throws(AdmissionReviewError) {
      return try AdmissionRequest(parsing: Array(body.readableBytesView))
    } catch {
      throw HTTPError(status: .badRequest, message: error.description)
    }
  }

  private static let defaultTimeLimit = subtractingMargin(defaultTimeout)

  private static func subtractingMargin(_ timeout: Duration) -> Duration {
    timeout - min(timeout / 10, .milliseconds(500))
  }

  /// The API server's timeout (`?timeout=10s`), minus 10 % (at most 500 ms) to deliver the
  /// response.
  static func timeLimit(query: String?) -> Duration {
    var timeout = defaultTimeout
    // Fast path for the default.
    if query == "timeout=10s" { return defaultTimeLimit }
    for parameter in (query ?? "").split(separator: "&") where parameter.hasPrefix("timeout=") {
      if let requested = Duration(text: String(parameter.dropFirst("timeout=".count))),
        requested > .zero
      {
        timeout = min(requested, .seconds(30))
      }
    }
    return subtractingMargin(timeout)
  }

  private static func response(_ body: AdmissionResponse, to review: AdmissionRequest) -> Response {
    response(.ok, "application/json", ByteBuffer(bytes: body.encoded(uid: review.uid)))
  }

  private static func response(
    _ status: HTTPResponse.Status, _ type: String, _ body: ByteBuffer
  ) -> Response {
    Response(
      status: status,
      headers: [.contentType: type, .contentLength: String(body.readableBytes)],
      body: ResponseBody(byteBuffer: body))
  }

  // MARK: - Tracing and logging

  /// Reviews the request in the caller's trace context, and in a span if tracing is enabled.
  private func decide(
    _ request: Request, _ review: AdmissionRequest, deadline: Duration
  ) async -> PodAdmission.Verdict {
    guard isTracing || request.headers.contains(where: { $0.name.canonicalName == "traceparent" })
    else {
      return await decide(review, deadline: deadline)
    }
    var context = ServiceContext.topLevel
    tracer.extract(request.headers, into: &context, using: HTTPFieldsExtractor())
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

  private func decide(
    _ review: AdmissionRequest, deadline: Duration
  ) async -> PodAdmission.Verdict {
    let verdict = await admission.review(review, deadline: deadline)
    log(verdict, review)
    return verdict
  }

  private func log(_ verdict: PodAdmission.Verdict, _ review: AdmissionRequest) {
    let level: Logger.Level =
      switch verdict.outcome {
      case .notGuarded: .debug  // The Pod has no annotation for this hook.
      case .storeUnavailable: .error
      default: .info
      }
    guard level >= logger.logLevel else { return }
    var metadata: Logger.Metadata = [
      "outcome": "\(verdict.outcome.rawValue)", "namespace": "\(review.namespace)",
      "pod": "\(verdict.pod)", "uid": "\(review.uid)",
    ]
    if let key = verdict.key { metadata["key"] = "\(key)" }
    if let refusal = verdict.response.denial { metadata["reason"] = "\(refusal.message)" }
    logger.log(
      level: level, verdict.outcome.isAllowed ? "pod admitted" : "pod refused",
      metadata: metadata)
  }
}

extension HTTPFields {
  /// The same as `self[name]`, which builds a new string even if the header occurs only once.
  fileprivate func value(of name: HTTPField.Name) -> String? {
    let fields = self[fields: name]
    return fields.count == 1 ? fields[0].value : self[name]
  }
}

/// Extracts the trace context from request headers.
private struct HTTPFieldsExtractor: Extractor {
  func extract(key: String, from fields: HTTPFields) -> String? {
    HTTPField.Name(key).flatMap { fields[$0] }
  }
}

/// The admission metrics. They are created up front, so that a request only updates them.
private struct WebhookMetrics: Sendable {
  let malformed = Counter(label: "admission_malformed_requests_total")
  private let byOutcome: [AdmissionOutcome: (admissions: Counter, duration: Timer)]

  init() {
    var byOutcome: [AdmissionOutcome: (admissions: Counter, duration: Timer)] = [:]
    for outcome in AdmissionOutcome.allCases {
      let dimensions = [("outcome", outcome.rawValue)]
      let admissions = Counter(
        label: "admissions_total",
        dimensions: dimensions + [("allowed", outcome.isAllowed ? "true" : "false")])
      let duration = Timer(label: "admission_duration_seconds", dimensions: dimensions)
      byOutcome[outcome] = (admissions, duration)
    }
    self.byOutcome = byOutcome
  }

  func record(_ outcome: AdmissionOutcome, _ time: Duration) {
    guard let metrics = byOutcome[outcome] else { return }
    metrics.admissions.increment()
    metrics.duration.record(duration: time)
  }
}
