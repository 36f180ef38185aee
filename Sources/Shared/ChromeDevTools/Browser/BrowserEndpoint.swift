import HTTPClient
import JSON
import NIOCore
import NIOHTTP1
import WebSocket

/// Where a browser is to be had.
package struct BrowserEndpoint: Sendable, CustomStringConvertible {
  /// `ws://…` or `wss://…`: the browser itself. `http://…` or `https://…`, with a path before
  /// `/json/version` if there is one: a server that says there where the browser is.
  package var address: String
  /// Sent as `Authorization: Bearer`; to the host of the address only.
  package var token: String?
  /// PEM: who may sign the server's certificate; nil for the system's authorities.
  package var authorityFile: String?

  package init(_ address: String, token: String? = nil, authorityFile: String? = nil) {
    self.address = address
    self.token = token
    self.authorityFile = authorityFile
  }

  package var description: String { WebSocketURL(address)?.description ?? "no address" }

  private static let maximumAnswerBytes = 1 << 20

  /// The configuration with what every connection to it needs.
  func applied(to configuration: CDPConfiguration) throws(CDPError) -> CDPConfiguration {
    guard let authorityFile else { return configuration }
    var configuration = configuration
    do throws(WebSocketError) {
      configuration.webSocket.tls = try WebSocketConfiguration.tls(authorityFile: authorityFile)
    } catch {
      throw CDPError(.configuration, "TLS for the browser", cause: error)
    }
    return configuration
  }

  /// The configuration with the token, if `url` is at the host that it belongs to and as safe.
  func authorized(_ configuration: CDPConfiguration, for url: WebSocketURL) -> CDPConfiguration {
    guard let token, let own = WebSocketURL(address), own.host == url.host, own.port == url.port,
      url.usesTLS || !own.usesTLS
    else { return configuration }
    var configuration = configuration
    configuration.webSocket.headers.replaceOrAdd(name: "Authorization", value: "Bearer \(token)")
    return configuration
  }

  /// The browser's own address; asks for it if need be.
  func webSocketURL(
    timeout: Duration, on group: any EventLoopGroup
  ) async throws(CDPError) -> WebSocketURL {
    guard let own = WebSocketURL(address) else {
      throw CDPError(.configuration, "the browser's address is none (ws, wss, http or https)")
    }
    guard address.lowercased().hasPrefix("http") else { return own }
    let answer = try await version(at: own, timeout, on: group)
    guard let text = answer["webSocketDebuggerUrl"]?.string, let url = WebSocketURL(text) else {
      throw CDPError(.malformed, "\(own)/json/version names no webSocketDebuggerUrl")
    }
    return url
  }

  private func version(
    at own: WebSocketURL, _ timeout: Duration, on group: any EventLoopGroup
  ) async throws(CDPError) -> JSONValue {
    do {
      let upstream = try HTTPUpstream(
        configuration: upstreamConfiguration(own, timeout), eventLoopGroup: group.next())
      defer { upstream.shutDown() }
      var headers = HTTPHeaders()
      if let token { headers.add(name: "Authorization", value: "Bearer \(token)") }
      let response = try await upstream.send(
        HTTPUpstreamRequest(
          .GET, path(of: own), headers: headers, deadline: .now() + TimeAmount(timeout)))
      let body = try await response.collect(upTo: Self.maximumAnswerBytes)
      guard response.status == 200 else {
        let text = String(buffer: body).prefix(200)
        throw CDPError(
          response.status == 429 ? .busy : .notConnected,
          "\(own) answered /json/version with status \(response.status): \(text)")
      }
      return try JSONValue(parsing: Array(body.readableBytesView))
    } catch let error as CDPError {
      throw error
    } catch let error as JSONError {
      throw CDPError(.malformed, "\(own)/json/version is no JSON", cause: error)
    } catch let error as HTTPUpstreamError {
      let kind: CDPError.Kind =
        switch error.kind {
        case .timedOut: .timedOut
        case .cancelled: .cancelled
        case .configuration: .configuration
        default: .notConnected
        }
      throw CDPError(kind, "cannot ask where the browser is", cause: error)
    } catch {
      throw CDPError(.notConnected, "cannot ask where the browser is", cause: error)
    }
  }

  private func upstreamConfiguration(
    _ own: WebSocketURL, _ timeout: Duration
  ) -> HTTPUpstreamConfiguration {
    var configuration = HTTPUpstreamConfiguration(
      origin: HTTPOrigin(usesTLS: own.usesTLS, host: own.host, port: own.port),
      authorityFile: authorityFile)
    configuration.connectTimeout = timeout
    configuration.waitTimeout = timeout
    configuration.answerTimeout = timeout
    configuration.bodyIdleTimeout = timeout
    return configuration
  }

  /// Behind the path of the address, and with its query.
  private func path(of own: WebSocketURL) -> String {
    var path = own.target.prefix { $0 != "?" }
    let query = own.target[path.endIndex...]
    while path.last == "/" { path = path.dropLast() }
    return "\(path)/json/version\(query)"
  }
}
