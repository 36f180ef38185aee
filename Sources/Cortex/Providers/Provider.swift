import CloudCredentials
package import Core
import HTTPClient
import JSON
package import LLMProtocols
import Logging
import NIOCore
import NIOHTTP1
import ServiceKit
import WebSocket

/// One upstream LLM provider and its connection pool.
package final class Provider: Sendable {
  package let configuration: ProviderConfiguration
  /// The configured profile, or else the detected one.
  package let profile: ProviderProfile
  package let learned: LearnedQuirks
  let upstream: HTTPUpstream
  package let monitor: ProviderMonitor
  package let health: ProviderHealth
  /// `nil` without a concurrency limit.
  package let slots: AsyncSemaphore?
  /// The contents of the CA file, to detect a change.
  private let authorities: [UInt8]?
  /// The path of the base URL, without a trailing slash.
  private let basePath: String
  private let keyHeaders: [Secret?: KeyHeaders]
  /// Whether every request needs the headers of the Messages API.
  package let speaksOnlyMessages: Bool
  private let cloud: CloudEndpoint?
  /// Nil unless the provider is in a cloud and has no key.
  private let login: CloudLogin?
  private let catalogPrefixes: [String]
  /// The region whose surcharge applies to every request, under its name in the model catalog.
  package let priceRegion: String?
  let listedLimits = ListedLimits()

  package var name: String { configuration.name }
  var origin: HTTPOrigin { upstream.configuration.origin }

  /// Its connections and learned quirks are taken from `previous`, as far as they still apply.
  ///
  /// - Throws: If the base URL or the CA file is invalid.
  init(
    _ configuration: ProviderConfiguration, replacing previous: Provider? = nil,
    proxies: ProxyRules? = nil, eventLoopGroup: any EventLoopGroup, logger: Logger
  ) throws(FatalError) {
    guard let (origin, path) = HTTPOrigin.parse(configuration.baseURL) else {
      throw FatalError(
        "\(configuration.name): \(configuration.baseURL) is not a base URL: "
          + "use http://host:port/path or https://…")
    }
    self.configuration = configuration
    basePath = path
    monitor = previous?.monitor ?? ProviderMonitor(provider: configuration.name, logger: logger)
    let cloud = CloudEndpoint(origin, path: path, cloud: configuration.cloud)
    self.cloud = cloud
    profile =
      configuration.profile
      ?? (configuration.style == .azure ? ProviderProfile(named: "azure") : nil)
      ?? cloud?.profile ?? .detect(host: origin.host, port: origin.port)
    do throws(CredentialError) {
      login = try cloud.flatMap { cloud throws(CredentialError) in
        guard configuration.keys.isEmpty else { return nil }
        return try CloudLogin(cloud, proxies: proxies, eventLoopGroup: eventLoopGroup)
      }
    } catch {
      throw FatalError("\(configuration.name): \(error)")
    }
    catalogPrefixes =
      configuration.catalogProvider.map { [$0.isEmpty ? "" : $0 + "/"] } ?? cloud?.catalogPrefixes
      ?? profile.catalogPrefixes(host: origin.host)
    priceRegion =
      origin.host.hasSuffix(".api.openai.com")
      ? String(origin.host.prefix { $0 != "." }) : cloud?.isRegional == true ? "regional" : nil
    let isAnthropic = profile.name == "anthropic"
    speaksOnlyMessages = isAnthropic || configuration.apis == [.messages]
    keyHeaders = configuration.keys.reduce(into: [:]) { headers, key in
      headers[key.secret] = KeyHeaders(
        key.secret, isAnthropic: isAnthropic, isAzure: configuration.style == .azure,
        cloud: cloud)
    }
    var quirks = profile.quirks
    if let apis = configuration.apis { quirks.useOnly(apis) }
    let previous = previous?.configuration.baseURL == configuration.baseURL ? previous : nil
    health = previous?.health ?? ProviderHealth()
    slots = configuration.maximumConcurrent.map {
      previous?.slots ?? AsyncSemaphore(concurrency: $0)
    }
    if let previous, previous.profile == profile, previous.configuration.apis == configuration.apis,
      previous.configuration.modelNames == configuration.modelNames
    {
      learned = previous.learned
    } else {
      learned = LearnedQuirks(base: quirks)
    }
    authorities = configuration.caFile.flatMap { try? SmallFile.read($0, limit: 16 << 20) }
    if let previous, previous.configuration.caFile == configuration.caFile,
      previous.authorities == authorities
    {
      upstream = previous.upstream
      return
    }
    var settings = HTTPUpstreamConfiguration(
      origin: origin, caFile: configuration.caFile)
    settings.proxy = proxies?.proxy(forHost: origin.host, port: origin.port)
    // Responses take minutes, and each one occupies a connection.
    settings.maximumConnections = 4096
    settings.maximumWaiting = 4096
    settings.responseTimeout = configuration.responseTimeout
    settings.responseBeginsWithBody = true
    settings.bodyIdleTimeout = configuration.idleTimeout
    // Some compatible servers use HTTP/1.0. Truncation is detected from the content instead.
    settings.allowsCloseDelimitedBodies = true
    do throws(HTTPUpstreamError) {
      upstream = try HTTPUpstream(configuration: settings, eventLoopGroup: eventLoopGroup)
    } catch {
      throw FatalError("\(configuration.name): \(error)")
    }
  }

  /// Returns the HTTP request for a call, with the API key.
  ///
  /// - Parameters:
  ///   - headers: They must have no credentials; see ``ForwardedHeaders``.
  ///   - parsedBody: The same as `body`, for a provider that needs it changed.
  func request(
    for call: ProviderCall, key: Secret?, headers: HTTPHeaders, body: HTTPUpstreamRequest.Body,
    parsedBody: JSONNode? = nil
  ) -> HTTPUpstreamRequest {
    var request = HTTPUpstreamRequest(call.method, target(of: call), headers: headers, body: body)
    let hasVersion = headers.contains(name: "anthropic-version")
    let isMessages =
      speaksOnlyMessages || hasVersion || call.path == "messages"
      || call.path.hasPrefix("messages/")
    if isMessages, !hasVersion {
      request.headers.add(name: "anthropic-version", value: Self.anthropicVersion)
    }
    for (name, value) in configuration.headers {
      request.headers.replaceOrAdd(name: name, value: value)
    }
    request.commonHeaders = keyHeaders[key].map { isMessages ? $0.encodedForMessages : $0.encoded }
    if let parsedBody, cloud?.usesRawPredict == true {
      RawPredict.adapt(&request, basePath: basePath, path: call.path, body: parsedBody)
    }
    return request
  }

  /// Adds the credentials of the cloud identity, if the provider uses one.
  func authorize(_ request: inout HTTPUpstreamRequest) async throws(HTTPUpstreamError) {
    do {
      try await login?.authorize(&request, host: origin.authority)
    } catch {
      throw HTTPUpstreamError(
        .notConnected, origin, "has no key, and the cloud identity gave no credentials",
        mayHaveBeenProcessed: false, cause: error)
    }
  }

  /// Returns the names that a client's model may have in the model catalog, best first.
  package func catalogNames(of model: String?) -> [String] {
    guard let model, var name = upstreamName(of: model) else { return [] }
    // A fine-tuned model is priced as `ft:BASE`.
    if name.hasPrefix("ft:") { name = name.split(separator: ":").prefix(2).joined(separator: ":") }
    let names = namesDeployments && name != model ? [name, model] : [name]
    return names.flatMap { name in catalogPrefixes.map { $0 + name } }
  }

  /// Returns a name that is the same at all providers that run the same model for a client's.
  func identity(of model: String?) -> Substring? {
    (namesDeployments ? model : upstreamName(of: model))?.split(separator: "/").last
  }

  /// The operator names Azure's deployments, so the client's name may be the better known.
  private var namesDeployments: Bool { cloud?.cloud == .azure || configuration.style == .azure }

  /// Returns the part of a request's variant that can reach this provider in one of its APIs.
  package func accepted(_ variant: PriceVariant) -> PriceVariant {
    var variant = variant
    if speaksOnlyMessages { variant.serviceTier = nil }
    let isUnknown = configuration.apis == nil && profile.quirks.isUnidentified
    if !isUnknown, !(configuration.apis ?? profile.quirks.apis).contains(.messages) {
      variant.speed = nil
      variant.region = nil
    }
    return variant
  }

  /// Maps a client's name for a model to this provider's.
  package func upstreamName(of model: String?) -> String? {
    model.map { configuration.modelNames[$0] ?? $0 }
  }

  /// Returns the path and query to request.
  func target(of call: ProviderCall) -> String {
    guard configuration.style == .azure else {
      let path = "\(basePath)/\(call.path)"
      return call.query.map { "\(path)?\($0)" } ?? path
    }
    let version = configuration.apiVersion ?? Self.azureVersion
    // Dated versions have Responses only from 2025-03-01-preview on. The v1 API needs no version
    // (https://learn.microsoft.com/azure/ai-foundry/openai/api-version-lifecycle).
    if call.path.hasPrefix("responses"), !("2025-03"..<"3").contains(version) {
      return "\(basePath)/openai/v1/\(call.path)" + (call.query.map { "?\($0)" } ?? "")
    }
    let query = (call.query.map { "\($0)&" } ?? "") + "api-version=\(version)"
    guard Self.deploymentPaths.contains(call.path), let model = upstreamName(of: call.model) else {
      return "\(basePath)/openai/\(call.path)?\(query)"
    }
    let deployment = PercentEncoding.encode(model)
    return "\(basePath)/openai/deployments/\(deployment)/\(call.path)?\(query)"
  }

  /// The endpoints where Azure expects the model in the path instead of the body
  /// (https://learn.microsoft.com/azure/ai-foundry/openai/reference).
  private static let deploymentPaths: Set<String> = [
    "completions", "chat/completions", "embeddings", "audio/transcriptions", "audio/translations",
    "audio/speech", "images/generations", "images/edits",
  ]

  private static let azureVersion = "2024-10-21"
  package static let anthropicVersion = "2023-06-01"

  private static let handshakeTimeout = Duration.seconds(15)
  /// Large enough for a complete JSON error body.
  private static let maximumErrorBytes = 64 << 10

  /// Completes the WebSocket handshake of a realtime session.
  ///
  /// - Parameters:
  ///   - key: The API key.
  ///   - subprotocols: The subprotocols to offer.
  ///   - headers: The client's headers, already filtered for providers.
  func openRealtime(
    _ call: ProviderCall, key: Secret?, subprotocols: [String], headers: HTTPHeaders,
    on eventLoop: any EventLoop
  ) async throws(WebSocketError) -> WebSocketChannel {
    var request = HTTPUpstreamRequest(.GET, realtimeTarget(of: call), headers: headers)
    for (name, value) in configuration.headers {
      request.headers.replaceOrAdd(name: name, value: value)
    }
    do {
      try await authorize(&request)
    } catch {
      throw WebSocketError(.notConnected, address: "\(origin)", error.message, cause: error.cause)
    }
    var settings = WebSocketConfiguration()
    for (name, value) in request.headers where !Self.isHandshakeHeader(name) {
      settings.headers.add(name: name, value: value)
    }
    if let key = keyHeaders[key] { settings.headers.add(contentsOf: key.headers) }
    settings.subprotocols = subprotocols
    settings.tls = upstream.tls
    settings.proxy = upstream.configuration.proxy
    settings.connectTimeout = min(Self.handshakeTimeout, configuration.responseTimeout)
    settings.maximumErrorBodyBytes = Self.maximumErrorBytes
    let url = WebSocketURL(
      usesTLS: origin.usesTLS, host: origin.host, port: origin.port,
      target: request.target)
    return try await WebSocketChannel.open(to: url, configuration: settings, on: eventLoop)
  }

  private static func isHandshakeHeader(_ name: String) -> Bool {
    let name = name.lowercased()
    return name.hasPrefix("sec-websocket-") || name == "content-type" || name == "host"
  }

  /// Returns the path and query of a realtime session.
  func realtimeTarget(of call: ProviderCall) -> String {
    let isAzure = configuration.style == .azure
    var items = isAzure ? ["api-version=\(configuration.apiVersion ?? Self.azureVersion)"] : []
    if let model = upstreamName(of: call.model) {
      items.append("\(isAzure ? "deployment" : "model")=\(PercentEncoding.encode(model))")
    }
    items += QueryItem.split(call.query).filter { !isAzure || $0.name != "api-version" }
      .map { String($0.text) }
    let path = basePath + (isAzure ? "/openai/realtime" : "/realtime")
    return items.isEmpty ? path : "\(path)?\(items.joined(separator: "&"))"
  }
}
