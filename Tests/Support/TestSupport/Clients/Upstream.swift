package import HTTPClient
package import NIOCore
import NIOPosix

/// Runs `body` with an HTTP client of a server on this machine.
package func withUpstream<Result>(
  _ port: Int, tls: Bool = false, host: String = "127.0.0.1",
  on group: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton,
  _ change: (inout HTTPUpstreamConfiguration) -> Void = { _ in },
  _ body: (HTTPUpstream) async throws -> Result
) async throws -> Result {
  var configuration = HTTPUpstreamConfiguration(
    origin: HTTPOrigin(usesTLS: tls, host: host, port: port))
  // Long timeouts, so that a busy machine does not fail tests.
  configuration.connectTimeout = .seconds(120)
  configuration.responseTimeout = .seconds(120)
  configuration.bodyIdleTimeout = .seconds(120)
  configuration.waitTimeout = .seconds(120)
  configuration.idleTimeout = .seconds(120)
  configuration.drainTimeout = .seconds(120)
  change(&configuration)
  let upstream = try HTTPUpstream(
    configuration: configuration, eventLoopGroup: group)
  defer { upstream.shutDown() }
  return try await body(upstream)
}
