import ExpositionFormats

/// A parser of network input, with the properties that its results must have for any input.
///
/// `make fuzz` runs each target under libFuzzer. `make test` runs it on the files in
/// `Tests/Fuzzing/corpus/<name>`.
package enum FuzzTarget: String, CaseIterable, Sendable {
  case admissionReview = "admission-review"
  case bazel
  case bearerToken = "bearer-token"
  case gzip
  case html
  case json
  case jwt
  case modelRequest = "model-request"
  case multipart
  case probe
  case prometheusProtobuf = "prometheus-protobuf"
  case prometheusText = "prometheus-text"
  case registry
  case resp
  case s3XML = "s3-xml"
  case sse
  case storeRequest = "store-request"
  case websocket

  /// Parses `input`, and uses the result as the product would.
  ///
  /// - Returns: Whether the parser accepted the input.
  /// - Throws: If a property does not hold. Refusing the input is not an error.
  package func run(_ input: [UInt8]) async throws -> Bool {
    switch self {
    case .admissionReview: try await AdmissionReviewTarget.run(input)
    case .bazel: try BazelTarget.run(input)
    case .bearerToken: try BearerTokenTarget.run(input)
    case .gzip: try GzipTarget.run(input)
    case .html: try HTMLTarget.run(input)
    case .json: try JSONTarget.run(input)
    case .jwt: try await JWTTarget.run(input)
    case .modelRequest: try ModelRequestTarget.run(input)
    case .multipart: try MultipartTarget.run(input)
    case .probe: try ProbeTarget.run(input)
    case .prometheusProtobuf: try PrometheusTarget.run(input, as: [.protobuf])
    case .prometheusText: try PrometheusTarget.run(input, as: [.text, .openMetrics])
    case .registry: try RegistryTarget.run(input)
    case .resp: try RESPTarget.run(input)
    case .s3XML: try S3XMLTarget.run(input)
    case .sse: try EventStreamTarget.run(input)
    case .storeRequest: try await StoreRequestTarget.run(input)
    case .websocket: try WebSocketTarget.run(input)
    }
  }
}

/// A property that does not hold.
struct Violation: Error, CustomStringConvertible {
  let description: String
}

func require(_ holds: Bool, _ property: @autoclosure () -> String) throws {
  guard holds else { throw Violation(description: "expected that \(property())") }
}

extension [UInt8] {
  /// The bytes in small pieces, as a network may deliver them. Their size depends on the length.
  var pieces: [[UInt8]] {
    let size = 1 + count % 7 + count / 64
    return stride(from: 0, to: count, by: size).map { Array(self[$0...].prefix(size)) }
  }

  var isUTF8: Bool { String(validating: self, as: UTF8.self) != nil }
}
