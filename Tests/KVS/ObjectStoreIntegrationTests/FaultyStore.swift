import LocalServers
import ObjectStore
import TestSupport

typealias Fault = FaultProxy.Fault

extension Fault {
  /// Responds with an S3 error, without forwarding the request.
  static func refuse(_ status: Int, _ code: String) -> Fault { .respond(error(status, code)) }

  /// Forwards the request, and then responds with an S3 error.
  static func refuseAfter(_ status: Int, _ code: String) -> Fault {
    .replaceResponse(error(status, code))
  }

  private static func error(_ status: Int, _ code: String) -> ScriptedResponse {
    .init(status: status, body: "<Error><Code>\(code)</Code><Message>as planned</Message></Error>")
  }
}

extension ScriptedServer {
  /// `METHOD target` of all requests.
  var requestLines: [String] { requests.map(\.line) }
}

/// Runs `body` with a store behind a fault proxy, and a direct store on the same bucket.
///
/// Neither probes the server, so the proxy sees exactly the requests that Amazon S3 would get.
func withFaultyStore<Result: Sendable>(
  partBytes: Int? = nil, silenceTimeout: Duration? = nil,
  _ plan: @escaping FaultProxy.Plan,
  _ body: (S3ObjectStore, S3ObjectStore, ScriptedServer) async throws -> Result
) async throws -> Result {
  let server = try await SharedS3Server.server()
  let bucket = try await server.newBucket()
  let direct = try s3Store(server.endpoint, bucket: bucket) { $0.capabilities = .standard }
  return try await FaultProxy.with(server.port, plan) { proxy in
    try await body(
      try s3Store(proxy.endpoint, bucket: bucket) { configuration in
        configuration.capabilities = .standard
        if let partBytes { configuration.partBytes = partBytes }
        if let silenceTimeout { configuration.silenceTimeout = silenceTimeout }
      }, direct, proxy)
  }
}
