import Core
import JSON
import Logging
import Metrics
import NIOHTTP1
import OTLP
import ServiceKit
import ServiceLifecycle
import TestSupport
import Testing
import Tracing

@Suite(.timeLimit(.minutes(2))) struct OTLPExporterTests {
  private let registry = PrometheusRegistry()
  private let lines = Observed<[String]>([])

  private func exporter(
    _ endpoint: String, _ change: (inout OTLPConfiguration) -> Void = { _ in }
  ) -> OTLPExporter {
    var configuration = OTLPConfiguration(endpoint: endpoint, serviceName: "hook")
    configuration.batchDelay = .milliseconds(10)
    configuration.retryDelay = .milliseconds(10)
    configuration.timeout = .seconds(3600)
    configuration.flushTimeout = .seconds(3600)
    change(&configuration)
    let logger = Logger(label: "test") { [lines] label in
      let sink = LogSink { line in lines.update { $0.append(String(decoding: line, as: UTF8.self)) }
      }
      return JSONLogHandler(label: label, level: .trace, sink: sink)
    }
    return OTLPExporter(configuration, metrics: registry, logger: logger)
  }

  /// Runs the exporter while `body` runs, then shuts it down gracefully.
  private func running(_ exporter: OTLPExporter, _ body: () async throws -> Void) async throws {
    let group = ServiceGroup(
      services: [exporter], logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
    async let run: Void = group.run()
    try await body()
    await group.triggerGracefulShutdown()
    try await run
  }

  /// Runs `body` with a collector that accepts every request.
  private func withCollector(_ body: (ScriptedServer) async throws -> Void) async throws {
    try await ScriptedServer.responding({ _ in ScriptedResponse() }, body)
  }

  private func waitForLogLine() async throws { _ = try await lines.first { $0.first } }

  private func exposed(_ line: String) -> Bool {
    String(decoding: registry.expose(), as: UTF8.self).contains("\n" + line + "\n")
  }

  private func spans(_ request: ScriptedRequest) throws -> [JSONValue] {
    let body = try JSONValue(parsing: request.body)
    return body["resourceSpans"]?.array?.first?["scopeSpans"]?.array?.first?["spans"]?.array ?? []
  }

  @Test func exportsAllFieldsOfASpan() async throws {
    try await withCollector { collector in
      let exporter = exporter(collector.tracesURL) {
        $0.headers = [("authorization", Secret("Bearer abc"))]
        $0.resource.append(("k8s.pod.name", "p"))
      }
      let tracer = OTLPTracer(exporter: exporter)
      var context = InstrumentationContext.topLevel
      context.traceContext = TraceContext(
        traceparent: "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01",
        tracestate: "a=1")
      let span = tracer.startSpan(
        "admit", context: context, ofKind: .server,
        at: DefaultTracerClock.Timestamp(nanosecondsSinceEpoch: 1000))
      span.attributes["key"] = "ns/k"
      span.attributes["count"] = 3
      span.attributes["ratio"] = Double.nan
      span.attributes["ok"] = true
      span.attributes["list"] = ["x", "y"]
      span.addEvent(
        SpanEvent(
          name: "taken", at: DefaultTracerClock.Timestamp(nanosecondsSinceEpoch: 1500)))
      span.setStatus(SpanStatus(code: .error, message: "no quorum"))
      span.end(at: DefaultTracerClock.Timestamp(nanosecondsSinceEpoch: 2000))
      span.end(at: DefaultTracerClock.Timestamp(nanosecondsSinceEpoch: 3000))
      span.attributes["late"] = 1

      try await running(exporter) { try await collector.waitForRequests(1) }
      let request = collector.requests[0]
      #expect(request.target == "/v1/traces")
      #expect(request.headers["authorization"] == ["Bearer abc"])
      #expect(request.headers["content-type"] == ["application/json"])
      #expect(request.headers["traceparent"].isEmpty)
      let expected = """
        {"resourceSpans":[{"resource":{"attributes":[
        {"key":"service.name","value":{"stringValue":"hook"}},
        {"key":"k8s.pod.name","value":{"stringValue":"p"}}]},
        "scopeSpans":[{"scope":{"name":"hippocampus"},"spans":[{
        "traceId":"0af7651916cd43dd8448eb211c80319c",
        "spanId":"\(span.context.traceContext?.spanID.description ?? "")","traceState":"a=1",
        "parentSpanId":"b7ad6b7169203331","name":"admit","kind":2,
        "startTimeUnixNano":"1000","endTimeUnixNano":"2000","flags":1,"attributes":[
        {"key":"count","value":{"intValue":"3"}},{"key":"key","value":{"stringValue":"ns/k"}},
        {"key":"list","value":{"arrayValue":{"values":[{"stringValue":"x"},{"stringValue":"y"}]}}},
        {"key":"ok","value":{"boolValue":true}},{"key":"ratio","value":{"doubleValue":"NaN"}}],
        "events":[{"timeUnixNano":"1500","name":"taken"}],
        "status":{"code":2,"message":"no quorum"}}]}]}]}
        """
      #expect(try JSONValue(parsing: request.body) == JSONValue(parsing: expected))
      #expect(collector.requests.count == 1)
      #expect(exposed("otlp_spans_exported_total 1"))
    }
  }

  @Test func childrenShareTheTraceAndErrorsAreRecorded() async throws {
    struct Broken: Error {}
    try await withCollector { collector in
      let exporter = exporter(collector.tracesURL)
      let tracer = OTLPTracer(exporter: exporter)
      #expect(throws: Broken.self) {
        try tracer.withSpan("parent") { _ in try tracer.withSpan("child") { _ in throw Broken() } }
      }
      try await running(exporter) { try await collector.waitForRequests(1) }
      let request = collector.requests[0]
      let spans = try spans(request)
      let child = try #require(spans.first)
      let parent = try #require(spans.last)
      #expect(child["name"] == .string("child") && parent["name"] == .string("parent"))
      #expect(child["traceId"] == parent["traceId"] && child["parentSpanId"] == parent["spanId"])
      #expect(parent["parentSpanId"] == nil && parent["kind"] == .number("1"))
      #expect(child["status"]?["code"] == .number("2"))
      #expect(child["events"]?.array?.first?["name"] == .string("exception"))
    }
  }

  @Test func unsampledSpansOnlyPropagate() {
    let exporter = exporter("http://127.0.0.1:1") { $0.sampler = TraceSampler(.alwaysOff) }
    let span = OTLPTracer(exporter: exporter).startSpan("work", context: .topLevel)
    #expect(!span.isRecording)
    #expect(span.context.traceContext?.isSampled == false)
  }

  @Test func aFullQueueDropsAndCounts() async throws {
    try await withCollector { collector in
      let exporter = exporter(collector.tracesURL) { $0.queueCapacity = 3 }
      let tracer = OTLPTracer(exporter: exporter)
      for _ in 0..<5 { tracer.startSpan("s", context: .topLevel).end() }
      #expect(exposed("otlp_spans_dropped_total{reason=\"queue_full\"} 2"))
      try await running(exporter) { try await collector.waitForRequests(1) }
      #expect(exposed("otlp_spans_exported_total 3"))
    }
  }

  @Test func sendsWholeBatchesWithoutWaiting() async throws {
    try await withCollector { collector in
      let exporter = exporter(collector.tracesURL) {
        $0.batchSize = 2
        $0.batchDelay = .seconds(3600)
      }
      let tracer = OTLPTracer(exporter: exporter)
      try await running(exporter) {
        for _ in 0..<4 { tracer.startSpan("s", context: .topLevel).end() }
        try await collector.waitForRequests(1)
        tracer.startSpan("last", context: .topLevel).end()
      }
      let counts = try collector.requests.map { try spans($0).count }
      #expect(counts.reduce(0, +) == 5 && counts.allSatisfy { $0 <= 2 })
    }
  }

  @Test func aBacklogIsSentWithoutWaiting() async throws {
    try await withCollector { collector in
      let exporter = exporter(collector.tracesURL) {
        $0.batchSize = 2
        $0.batchDelay = .seconds(3600)
      }
      let tracer = OTLPTracer(exporter: exporter)
      for _ in 0..<8 { tracer.startSpan("s", context: .topLevel).end() }
      try await running(exporter) { try await collector.waitForRequests(4) }
      #expect(exposed("otlp_spans_exported_total 8"))
    }
  }

  @Test func spansWithContentDisplaceOthersAndLeaveFirst() async throws {
    try await withCollector { collector in
      let exporter = exporter(collector.tracesURL) { $0.queueCapacity = 3 }
      let tracer = OTLPTracer(exporter: exporter)
      for name in ["probe", "probe", "probe", "chat", "probe", "chat"] {
        let span = tracer.startSpan(name, context: .topLevel)
        if name == "chat" { span.attributes["gen_ai.input.messages"] = "[]" }
        span.end()
      }
      #expect(exposed("otlp_spans_dropped_total{reason=\"queue_full\"} 3"))
      try await running(exporter) { try await collector.waitForRequests(1) }
      let names = try spans(collector.requests[0]).compactMap { $0["name"]?.string }
      #expect(names == ["chat", "chat", "probe"])
    }
  }

  @Test func aBatchEndsAfterOneMebibyteOfContent() async throws {
    try await withCollector { collector in
      let exporter = exporter(collector.tracesURL)
      let tracer = OTLPTracer(exporter: exporter)
      for _ in 0..<10 {
        let span = tracer.startSpan("chat", context: .topLevel)
        span.attributes["gen_ai.input.messages"] = String(repeating: "x", count: 128 << 10)
        span.end()
      }
      try await running(exporter) { try await collector.waitForRequests(1) }
      #expect(try collector.requests.map { try spans($0).count } == [8, 2])
    }
  }

  @Test(arguments: [429, 502, 503])
  func retriesWhenTheCollectorIsBusy(status: Int) async throws {
    try await ScriptedServer.responding { request in
      request.index < 2 ? .init(status: status, headers: ["Retry-After: 0"]) : .init()
    } _: { collector in
      let exporter = exporter(collector.tracesURL)
      try await running(exporter) {
        OTLPTracer(exporter: exporter).startSpan("s", context: .topLevel).end()
        let requests = try await collector.waitForRequests(3)
        #expect(requests[0].body == requests[2].body)
      }
      #expect(exposed("otlp_spans_exported_total 1"))
      #expect(lines.current.count == 2 && lines.current[0].contains("Trace export failed"))
    }
  }

  @Test func doesNotRetryARejectedBatch() async throws {
    try await ScriptedServer.responding({ _ in .init(status: 500) }) { collector in
      let exporter = exporter(collector.tracesURL)
      let tracer = OTLPTracer(exporter: exporter)
      try await running(exporter) {
        tracer.startSpan("a", context: .topLevel).end()
        try await collector.waitForRequests(1)
        tracer.startSpan("b", context: .topLevel).end()
        try await collector.waitForRequests(2)
      }
      #expect(exposed("otlp_spans_dropped_total{reason=\"rejected\"} 2"))
      #expect(lines.current.count == 1)
      #expect(collector.requests.count == 2)
    }
  }

  @Test func aHangingCollectorTimesOutAndDoesNotBlockShutdown() async throws {
    try await ScriptedServer.with({ try await $0.waitForEnd() }) { collector in
      let exporter = exporter(collector.tracesURL) {
        $0.timeout = .milliseconds(100)
        $0.flushTimeout = .milliseconds(100)
        $0.retries = 1
      }
      let tracer = OTLPTracer(exporter: exporter)
      try await running(exporter) {
        tracer.startSpan("a", context: .topLevel).end()
        // On a busy machine a request may miss its deadline before the collector has seen it.
        try await waitForLogLine()
        tracer.startSpan("b", context: .topLevel).end()
      }
      #expect(exposed("otlp_spans_exported_total 0"))
      #expect(exposed("otlp_spans_dropped_total{reason=\"unreachable\"} 2"))
    }
  }

  @Test(arguments: [("x-key", "hunter2\r\nx-other: 1"), ("x key", "hunter2")])
  func anInvalidHeaderIsNeitherSentNorLogged(name: String, value: String) async throws {
    try await withCollector { collector in
      let exporter = exporter(collector.tracesURL) { $0.headers = [(name, Secret(value))] }
      try await running(exporter) {
        OTLPTracer(exporter: exporter).startSpan("a", context: .topLevel).end()
        try await waitForLogLine()
      }
      #expect(collector.requests.isEmpty)
      #expect(!lines.current.joined().contains("hunter2"))
    }
  }

  @Test func anUnreachableCollectorOnlyDropsSpans() async throws {
    let exporter = exporter("http://127.0.0.1:1/v1/traces") { $0.flushTimeout = .milliseconds(200) }
    try await running(exporter) {
      OTLPTracer(exporter: exporter).startSpan("a", context: .topLevel).end()
      try await waitForLogLine()
    }
    #expect(exposed("otlp_spans_dropped_total{reason=\"unreachable\"} 1"))
  }

  @Test func shutdownFlushesQueuedSpans() async throws {
    try await withCollector { collector in
      let exporter = exporter(collector.tracesURL) { $0.batchDelay = .seconds(3600) }
      let tracer = OTLPTracer(exporter: exporter)
      try await running(exporter) { tracer.startSpan("a", context: .topLevel).end() }
      #expect(exposed("otlp_spans_exported_total 1"))
    }
  }

  @Test func anIdleExporterEndsAtOnce() async throws {
    let exporter = exporter("http://127.0.0.1:1/v1/traces")
    try await running(exporter) {}
    #expect(lines.current.isEmpty)
  }
}

extension ScriptedServer {
  fileprivate var tracesURL: String { "\(endpoint)/v1/traces" }
}
