package import NIOCore
package import NIOHTTP1

/// Carries requests to one HTTP server. Programs use ``HTTPUpstream``, and the simulator a network
/// of its own.
package protocol HTTPTransport: AnyObject, Sendable {
  /// Creates the transport for a server.
  typealias Factory =
    @Sendable (HTTPUpstreamConfiguration) throws(HTTPUpstreamError) -> any HTTPTransport

  /// Sends a request and returns when the response head has arrived.
  func response(
    to request: HTTPUpstreamRequest
  ) async throws(HTTPUpstreamError) -> any HTTPTransportResponse

  /// Closes idle connections now and the others after their response. Later requests fail.
  func shutDown()
}

/// A response from an ``HTTPTransport``. ``HTTPUpstreamResponse`` describes the members.
package protocol HTTPTransportResponse: Sendable {
  var status: Int { get }
  var headers: HTTPHeaders { get }
  func next() async throws(HTTPUpstreamError) -> ByteBuffer?
  func collect(upTo limit: Int) async throws(HTTPUpstreamError) -> ByteBuffer
  func close()
}

extension HTTPUpstreamResponse: HTTPTransportResponse {}

extension HTTPUpstream: HTTPTransport {
  /// Returns a factory of clients that run on `eventLoopGroup`.
  package static func factory(on eventLoopGroup: any EventLoopGroup) -> Factory {
    { configuration throws(HTTPUpstreamError) in
      try HTTPUpstream(configuration: configuration, eventLoopGroup: eventLoopGroup)
    }
  }

  package func response(
    to request: HTTPUpstreamRequest
  ) async throws(HTTPUpstreamError) -> any HTTPTransportResponse {
    try await send(request)
  }
}
