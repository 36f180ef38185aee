import LocalServers
import NIOHTTP1
import ObjectStore

/// Runs `body` with a store behind a fault proxy, and a direct store on the same bucket.
///
/// Neither probes the server, so the proxy sees exactly the requests that Amazon S3 would get.
func withFaultyStore<Result: Sendable>(
  partBytes: Int? = nil, bodyIdleTimeout: Duration? = nil,
  _ plan: @escaping FaultProxy.Plan,
  _ body: (S3ObjectStore, S3ObjectStore, FaultProxy) async throws -> Result
) async throws -> Result {
  let server = try await SharedS3Server.server()
  let bucket = try await server.newBucket()
  let direct = try s3Store(server.endpoint, bucket: bucket) { $0.capabilities = .standard }
  return try await FaultProxy.with(server.port, plan) { proxy in
    try await body(
      try s3Store(proxy.endpoint, bucket: bucket) { configuration in
        configuration.capabilities = .standard
        if let partBytes { configuration.partBytes = partBytes }
        if let bodyIdleTimeout { configuration.bodyIdleTimeout = bodyIdleTimeout }
      }, direct, proxy)
  }
}
