import ChromeDevTools
import HTTPClient
import JSON
import NIOCore
import NIOHTTP1
import WebSocket

/// The address and credentials of a browser.
package struct BrowserEndpoint: Sendable, CustomStringConvertible {
  /// The browser's `ws` or `wss` URL, or the `http` or `https` base URL of a server whose
  /// `/json/version` returns that URL.
  let address: String
  /// A bearer token. It is sent only to the host of `address`.
  let token: String?

  package init(_ address: String, token: String? = nil) {
    self.address = address
    self.token = token
  }

  package var description: String { WebSocketURL(address)?.description ?? "invalid URL" }

  private static let maximumResponseBytes = 1 << 20

  /// Returns the configuration with the token added, if `url` has this endpoint's host and port and
  /// does not downgrade from TLS.
  func authorized(_ configuration: CDPConfiguration, for url: WebSocketURL) -> CDPConfiguration {
    guard let token, let base = WebSocketURL(address), base.host == url.host, base.port == url.port,
      url.usesTLS || !base.usesTLS
    else { return configuration }
    var configuration = configuration
    configuration.webSocket.headers.replaceOrAdd(name: "Authorization", value: "Bearer \(token)")
    return configuration
  }

  /// Returns the browser's WebSocket URL, requesting `/json/version` if necessary.
  func webSocketURL(
    timeout: Duration, on group: any EventLoopGroup
  ) async throws(CDPError) -> WebSocketURL {
    guard let base = WebSocketURL(address) else {
      throw CDPError(.configuration, "the browser's address is not a ws, wss, http or https URL")
    }
    guard address.lowercased().hasPrefix("http") else { return base }
    let response = try await version(at: base, timeout, on: group)
    guard let text = response["webSocketDebuggerUrl"]?.string, let url = WebSocketURL(text) else {
      throw CDPError(.malformed, "\(base)/json/version has no webSocketDebuggerUrl")
    }
    return url
  }

  private func version(
    at base: WebSocketURL, _ timeout: Duration, on group: any EventLoopGroup
  ) async throws(CDPError) -> JSONValue {
    do {
      let upstream = try HTTPUpstream(
        configuration: upstreamConfiguration(base, timeout), eventLoopGroup: group.next())
      defer { upstream.shutDown() }
      var headers = HTTPHeaders()
      if let token { headers.add(name: "Authorization", value: "Bearer \(token)") }
      let response = try await upstream.send(
        HTTPUpstreamRequest(
          .GET, path(of: base), headers: headers, deadline: .now() + TimeAmount(timeout)))
      let body = try await response.collect(upTo: Self.maximumResponseBytes)
      guard response.status == 200 else {
        let text = String(buffer: body).prefix(200)
        throw CDPError(
          response.status == 429 ? .busy : .notConnected,
          "\(base)/json/version responded with status \(response.status): \(text)")
      }
      return try JSONValue(parsing: Array(body.readableBytesView))
    } catch let error as CDPError {
      throw error
    } catch let error as JSONError {
      throw CDPError(.malformed, "\(base)/json/version is not valid JSON", cause: error)
    } catch let error as HTTPUpstreamError {
      let kind: CDPError.Kind =
        switch error.kind {
        case .timedOut: .timedOut
        case .cancelled: .cancelled
        case .configuration: .configuration
        default: .notConnected
        }
      throw CDPError(kind, "cannot discover the browser's URL", cause: error)
    } catch {
      throw CDPError(.notConnected, "cannot discover the browser's URL", cause: error)
    }
  }

  private func upstreamConfiguration(
    _ base: WebSocketURL, _ timeout: Duration
  ) -> HTTPUpstreamConfiguration {
    var configuration = HTTPUpstreamConfiguration(
      origin: HTTPOrigin(usesTLS: base.usesTLS, host: base.host, port: base.port))
    configuration.connectTimeout = timeout
    configuration.waitTimeout = timeout
    configuration.responseTimeout = timeout
    configuration.bodyIdleTimeout = timeout
    return configuration
  }

  /// Appends `/json/version` to the base URL's path, and keeps its query.
  private func path(of base: WebSocketURL) -> String {
    var path = base.target.prefix { $0 != "?" }
    let query = base.target[path.endIndex...]
    while path.last == "/" { path = path.dropLast() }
    return "\(path)/json/version\(query)"
  }
}
