package import ServiceKit

/// The trace exporter's settings, read from the standard OpenTelemetry environment variables.
///
/// | variable | meaning |
/// | --- | --- |
/// | `OTEL_EXPORTER_OTLP_TRACES_ENDPOINT` | the full URL to POST to |
/// | `OTEL_EXPORTER_OTLP_ENDPOINT` | a base URL; `/v1/traces` is appended |
/// | `OTEL_EXPORTER_OTLP_TRACES_HEADERS`, `OTEL_EXPORTER_OTLP_HEADERS` | `key=value,…`, percent-encoded; secret |
/// | `OTEL_EXPORTER_OTLP_TRACES_TIMEOUT`, `OTEL_EXPORTER_OTLP_TIMEOUT` | milliseconds, 10000 |
/// | `OTEL_SERVICE_NAME`, `OTEL_RESOURCE_ATTRIBUTES` | the service name; `key=value,…` |
/// | `OTEL_TRACES_SAMPLER`, `OTEL_TRACES_SAMPLER_ARG` | see ``TraceSampler/Kind``; 0 to 1 |
/// | `OTEL_SDK_DISABLED=true`, `OTEL_TRACES_EXPORTER=none` | disables the export |
///
/// See https://opentelemetry.io/docs/specs/otel/protocol/exporter/.
package struct OTLPConfiguration: Sendable {
  /// The full `http` or `https` URL.
  package var endpoint: String
  package var headers: [(name: String, value: Secret)] = []
  /// The resource attributes, including `service.name`.
  package var resource: [(name: String, value: String)] = []
  package var sampler = TraceSampler(.parentAlwaysOn)

  /// The timeout for one request and its response.
  package var timeout: Duration = .seconds(10)
  /// The maximum number of queued spans. Further ones are dropped.
  package var queueCapacity = 2048
  /// The maximum number of spans per request.
  package var batchSize = 512
  /// How long to wait for a batch to fill.
  package var batchDelay: Duration = .seconds(1)
  /// The number of retries after a retryable failure.
  package var retries = 3
  /// The first retry delay. It doubles with each retry, and `Retry-After` can extend it.
  package var retryDelay: Duration = .seconds(1)
  /// The maximum retry delay, which also caps `Retry-After`.
  package var maximumRetryDelay: Duration = .seconds(30)
  /// The time allowed for exporting the remaining spans at shutdown.
  package var flushTimeout: Duration = .seconds(3)

  package init(endpoint: String, serviceName: String) {
    self.endpoint = endpoint
    resource = [("service.name", serviceName)]
  }

  /// Reads the environment. Returns `nil` if tracing is disabled or no endpoint is set.
  ///
  /// - Parameters:
  ///   - serviceName: The default for `service.name`.
  ///   - environment: The variables to read.
  /// - Throws: All invalid variables.
  package init?(
    serviceName: String, environment: [String: String] = ProcessEnvironment.current
  ) throws(UsageError) {
    var reader = VariableReader(environment: environment)
    guard reader.variable("OTEL_SDK_DISABLED")?.lowercased() != "true",
      reader.variable("OTEL_TRACES_EXPORTER") != "none",
      let endpoint = Self.endpoint(&reader)
    else {
      try reader.finish()
      return nil
    }
    self.init(endpoint: endpoint, serviceName: serviceName)
    headers = reader.pairs("OTEL_EXPORTER_OTLP_TRACES_HEADERS", "OTEL_EXPORTER_OTLP_HEADERS")
      .map { ($0.name, Secret($0.value)) }
    let attributes = reader.pairs("OTEL_RESOURCE_ATTRIBUTES")
    let name = reader.variable("OTEL_SERVICE_NAME")
    if let name { resource = [("service.name", name)] }
    for attribute in attributes {
      if attribute.name != "service.name" {
        resource.append(attribute)
      } else if name == nil {
        resource[0].value = attribute.value
      }
    }
    sampler = Self.sampler(&reader)
    timeout = .milliseconds(
      reader.parse(
        "OTEL_EXPORTER_OTLP_TRACES_TIMEOUT", "OTEL_EXPORTER_OTLP_TIMEOUT",
        allowed: "milliseconds from 1 to 600000"
      ) { Int($0).flatMap { (1...600_000).contains($0) ? $0 : nil } } ?? 10_000)
    try reader.finish()
  }

  private static func endpoint(_ reader: inout VariableReader) -> String? {
    if let full = reader.variable("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT") {
      return url(full, "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", &reader)
    }
    guard let base = reader.variable("OTEL_EXPORTER_OTLP_ENDPOINT"),
      let valid = url(base, "OTEL_EXPORTER_OTLP_ENDPOINT", &reader)
    else { return nil }
    return valid + (valid.hasSuffix("/") ? "v1/traces" : "/v1/traces")
  }

  private static func url(
    _ text: String, _ variable: String, _ reader: inout VariableReader
  ) -> String? {
    let lower = text.lowercased()
    for scheme in ["http://", "https://"] where lower.hasPrefix(scheme) {
      let rest = text.dropFirst(scheme.count)
      // Credentials in a URL would reach logs.
      if let host = rest.split(separator: "/", maxSplits: 1).first, !host.hasPrefix(":"),
        !host.contains("@"), !rest.contains(where: \.isWhitespace)
      {
        return text
      }
    }
    // The value is omitted because it may contain credentials.
    reader.reject(
      variable, value: nil, allowed: "an http:// or https:// URL without user and password")
    return nil
  }

  private static func sampler(_ reader: inout VariableReader) -> TraceSampler {
    let kind = reader.parse(
      "OTEL_TRACES_SAMPLER",
      allowed: TraceSampler.Kind.allCases.map(\.rawValue).joined(separator: ", ")
    ) { TraceSampler.Kind(rawValue: $0) }
    let ratio = reader.parse("OTEL_TRACES_SAMPLER_ARG", allowed: "a number from 0 to 1") {
      Double($0).flatMap { (0...1).contains($0) ? $0 : nil }
    }
    return TraceSampler(kind ?? .parentAlwaysOn, ratio: ratio ?? 1)
  }
}
