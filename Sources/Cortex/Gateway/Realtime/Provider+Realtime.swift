import HTTPClient
import NIOCore
import NIOHTTP1
import WebSocket

extension Provider {
  private static let handshakeTimeout = Duration.seconds(15)
  /// Errors are JSON, and have to be whole.
  private static let longestRefusal = 64 << 10

  /// Opens a realtime session, up to where frames begin.
  ///
  /// - Parameters:
  ///   - subprotocols: of which the provider may choose one.
  ///   - headers: of the client's request, without those that are not for providers.
  func openRealtime(
    _ query: RealtimeQuery, subprotocols: [String], headers: HTTPHeaders,
    on eventLoop: any EventLoop
  ) async throws(WebSocketError) -> WebSocketChannel {
    var settings = WebSocketConfiguration()
    for (name, value) in headers where !Self.isOfHandshake(name) {
      settings.headers.add(name: name, value: value)
    }
    authorize(&settings.headers)
    settings.subprotocols = subprotocols
    settings.tls = upstream.tls
    settings.proxy = upstream.configuration.proxy
    settings.connectTimeout = min(Self.handshakeTimeout, configuration.answerTimeout)
    settings.maximumRefusalBytes = Self.longestRefusal
    let origin = upstream.configuration.origin
    let url = WebSocketURL(
      usesTLS: origin.usesTLS, host: origin.host, port: origin.port, target: target(of: query))
    return try await WebSocketChannel.open(to: url, configuration: settings, on: eventLoop)
  }

  private static func isOfHandshake(_ name: String) -> Bool {
    let name = name.lowercased()
    return name.hasPrefix("sec-websocket-") || name == "content-type"
  }

  /// Path and query.
  func target(of query: RealtimeQuery) -> String {
    let model = name(of: query.model)
    switch configuration.style {
    case .openai:
      let text = query.text(model: model)
      return "\(basePath)/realtime" + (text.isEmpty ? "" : "?\(text)")
    case .azure:
      let version = configuration.apiVersion ?? Self.azureVersion
      return "\(basePath)/openai/realtime?"
        + query.azureText(deployment: model, version: version)
    }
  }
}
