package import OTLP
package import ServiceKit

/// How the gateway exports traces, from OpenTelemetry's environment variables.
package struct TraceSettings: Sendable {
  private static let contentSwitch = "OTEL_INSTRUMENTATION_GENAI_CAPTURE_MESSAGE_CONTENT"

  /// Nil unless spans are exported.
  package private(set) var export: OTLPConfiguration?
  /// Whether spans carry prompts and answers.
  private(set) var recordsContent = false
  /// Names a variable that has no effect.
  private(set) var warning: String?

  /// - Throws: If a variable is invalid.
  package init(environment: [String: String] = ProcessEnvironment.current) throws(UsageError) {
    export = try OTLPConfiguration(serviceName: "cortex-api", environment: environment)
    let value = environment[Self.contentSwitch] ?? ""
    if ["", "false", "no_content"].contains(value.lowercased()) { return }
    guard export != nil else {
      warning = "\(Self.contentSwitch) has no effect, because no traces are exported"
      return
    }
    guard ["true", "span_only"].contains(value.lowercased()) else {
      throw UsageError(
        variable: Self.contentSwitch, value: value,
        allowed: "SPAN_ONLY, true, NO_CONTENT or false; the gateway exports no events")
    }
    recordsContent = true
    // Every other sampler decides by the flags or the trace ID, and a client chooses both.
    export?.sampler = TraceSampler(.alwaysOn)
    if !["", "always_on"].contains(environment["OTEL_TRACES_SAMPLER"] ?? "") {
      warning =
        "OTEL_TRACES_SAMPLER has no effect, because \(Self.contentSwitch) records every request"
    }
    // A span can have 160 KiB of content. These bound the memory of the queue and of a batch.
    export?.queueCapacity = 1024
    export?.batchSize = 32
    export?.batchDelay = .milliseconds(10)
    // About five minutes of retries outlast a restart of the collector.
    export?.retries = 65
    export?.retryDelay = .milliseconds(100)
    export?.maximumRetryDelay = .seconds(5)
  }
}
