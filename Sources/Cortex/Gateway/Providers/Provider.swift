import Core
import HTTPClient
import NIOCore
import NIOHTTP1
import ServiceKit
import WebSocket

/// One provider, and the connections to it.
final class Provider: Sendable {
  let configuration: ProviderConfiguration
  private let upstream: HTTPUpstream
  /// Of the base URL, without a slash at its end.
  private let basePath: String

  var name: String { configuration.name }

  /// - Throws: if the base URL or the authorities cannot be used.
  init(
    _ configuration: ProviderConfiguration, proxies: ProxyRules? = nil,
    eventLoopGroup: any EventLoopGroup
  ) throws(FatalError) {
    guard let (origin, path) = HTTPOrigin.parse(configuration.baseURL) else {
      throw FatalError(
        "\(configuration.name): \(configuration.baseURL) is no base URL: "
          + "http://host:port/path or https://… is allowed")
    }
    self.configuration = configuration
    basePath = path
    var settings = HTTPUpstreamConfiguration(
      origin: origin, authorityFile: configuration.authorityFile)
    settings.proxy = proxies?.proxy(forHost: origin.host, port: origin.port)
    // Answers take minutes, and each holds its connection.
    settings.maximumConnections = 4096
    settings.maximumWaiting = 4096
    settings.answerTimeout = configuration.answerTimeout
    settings.bodyIdleTimeout = configuration.idleTimeout
    // Some compatible servers speak HTTP/1.0; streams say themselves when they are whole.
    settings.takesBodiesOfUnknownLength = true
    do throws(HTTPUpstreamError) {
      upstream = try HTTPUpstream(configuration: settings, eventLoopGroup: eventLoopGroup)
    } catch {
      throw FatalError("\(configuration.name): \(error)", cause: error)
    }
  }

  /// Asks for the head of an answer.
  func send(
    _ call: ProviderCall, headers: HTTPHeaders, body: HTTPUpstreamRequest.Body,
    from source: (any HTTPUpstreamSource)? = nil
  ) async throws(HTTPUpstreamError) -> HTTPUpstreamResponse {
    var headers = headers
    authorize(&headers)
    return try await upstream.send(
      HTTPUpstreamRequest(
        call.method, target(of: call), headers: headers, body: body), from: source)
  }

  /// Adds the server's key.
  private func authorize(_ headers: inout HTTPHeaders) {
    guard let key = configuration.key else { return }
    switch configuration.style {
    case .openai: headers.replaceOrAdd(name: "Authorization", value: "Bearer \(key.reveal)")
    case .azure: headers.replaceOrAdd(name: "api-key", value: key.reveal)
    }
  }

  /// What the provider calls a model.
  func upstreamName(of model: String?) -> String? { model.map { configuration.names[$0] ?? $0 } }

  /// Path and query of a request.
  func target(of call: ProviderCall) -> String {
    guard configuration.style == .azure else {
      return "\(basePath)/\(call.path)" + (call.query.map { "?\($0)" } ?? "")
    }
    var query = call.query.map { "\($0)&" } ?? ""
    query += "api-version=\(configuration.apiVersion ?? Self.azureVersion)"
    guard Self.deploymentPaths.contains(call.path), let model = upstreamName(of: call.model) else {
      return "\(basePath)/openai/\(call.path)?\(query)"
    }
    let deployment = PercentEncoding.encode(model)
    return "\(basePath)/openai/deployments/\(deployment)/\(call.path)?\(query)"
  }

  /// Where Azure has the model in the path; elsewhere it is in the body, as with OpenAI
  /// (https://learn.microsoft.com/azure/ai-foundry/openai/reference).
  private static let deploymentPaths: Set<String> = [
    "completions", "chat/completions", "embeddings", "audio/transcriptions", "audio/translations",
    "audio/speech", "images/generations", "images/edits",
  ]

  private static let azureVersion = "2024-10-21"

  /// Ends all requests.
  func abort() { upstream.abort() }

  private static let handshakeTimeout = Duration.seconds(15)
  /// Errors are JSON, and have to be whole.
  private static let maximumErrorBytes = 64 << 10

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
    for (name, value) in headers where !Self.isHandshakeHeader(name) {
      settings.headers.add(name: name, value: value)
    }
    authorize(&settings.headers)
    settings.subprotocols = subprotocols
    settings.tls = upstream.tls
    settings.proxy = upstream.configuration.proxy
    settings.connectTimeout = min(Self.handshakeTimeout, configuration.answerTimeout)
    settings.maximumRefusalBytes = Self.maximumErrorBytes
    let origin = upstream.configuration.origin
    let url = WebSocketURL(
      usesTLS: origin.usesTLS, host: origin.host, port: origin.port, target: target(of: query))
    return try await WebSocketChannel.open(to: url, configuration: settings, on: eventLoop)
  }

  private static func isHandshakeHeader(_ name: String) -> Bool {
    let name = name.lowercased()
    return name.hasPrefix("sec-websocket-") || name == "content-type"
  }

  /// Path and query.
  private func target(of query: RealtimeQuery) -> String {
    let model = upstreamName(of: query.model)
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

/// What a request asks of a provider.
struct ProviderCall: Sendable {
  var method: HTTPMethod
  let endpoint: Endpoint
  /// Without `/v1/`, as it was sent.
  let path: String
  var query: String?
  /// As clients call it.
  var model: String?
  /// Whether it is worth a pause and another attempt if there is no room for it now.
  var allowsRetries = true
}
