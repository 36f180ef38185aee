import Core
import HTTPClient
import JSON
import LLMProtocols
import NIOCore
import NIOHTTP1
import ServiceKit

/// Reads an issuer's key set from a file, from a URL, or from the URL in the issuer's discovery document.
struct KeySetSource: Sendable {
  /// Returns the body of a response with status 200.
  typealias Download = @Sendable (ServerURL) async throws -> [UInt8]

  private static let discoveryInterval = Duration.seconds(3600)
  private static let rediscoveryTimeout = Duration.seconds(4)

  private let issuer: String
  private let download: Download
  private let discovery: ServerURL?
  private var url: ServerURL?
  /// When to read the discovery document again.
  private var discoverAt = Duration.zero
  private var file: (path: String, watch: WatchedFiles?)?

  /// - Parameter location: A URL or a path. Nil for discovery (OpenID Connect Discovery, section 4).
  /// - Throws: If a file is no key set, or if discovery is needed and the issuer is no URL.
  init(issuer: String, location: String?, download: @escaping Download) throws(FatalError) {
    self.issuer = issuer
    self.download = download
    guard let location else {
      let base = issuer.hasSuffix("/") ? issuer : issuer + "/"
      discovery = Self.url(base + ".well-known/openid-configuration")
      guard discovery != nil else {
        throw FatalError(
          "the issuer \(issuer) is no HTTP or HTTPS URL, so --jwt-keys, or "
            + "\"keys\" in --jwt-issuers, must name its keys")
      }
      return
    }
    discovery = nil
    url = Self.url(location)
    guard url == nil else { return }
    file = (location, nil)
    do {
      _ = try KeySet.entries(SmallFile.read(location, limit: KeySet.maximumBytes))
    } catch {
      throw FatalError("the issuer's keys in \(location) cannot be used: \(error)")
    }
  }

  var isFile: Bool { file != nil }

  /// Downloads over the network, through the proxy for each host.
  static func downloader(proxies: ProxyRules?, eventLoopGroup: any EventLoopGroup) -> Download {
    { url in
      let origin = HTTPOrigin(usesTLS: url.scheme == "https", host: url.host, port: url.port)
      var settings = HTTPUpstreamConfiguration(origin: origin)
      settings.proxy = proxies?.proxy(forHost: origin.host, port: origin.port)
      settings.allowsCloseDelimitedBodies = true
      let upstream = try HTTPUpstream(configuration: settings, eventLoopGroup: eventLoopGroup)
      defer { upstream.shutDown() }
      var request = HTTPUpstreamRequest(.GET, url.target)
      // Firewalls in front of issuers refuse requests without a user agent.
      request.headers = ["accept": "application/json", "user-agent": "cortex-api"]
      let response = try await upstream.send(request)
      defer { response.close() }
      guard response.status == 200 else {
        throw FatalError("\(origin)\(url.path) responded with status \(response.status)")
      }
      return Array(buffer: try await response.collect(upTo: KeySet.maximumBytes))
    }
  }

  /// Returns the key set's bytes, or nil if a file has not changed. The discovery document is read every hour,
  /// and after a failure.
  mutating func read(time: any TimeSource) async throws -> [UInt8]? {
    if let (path, watch) = file {
      guard watch?.hasChanged ?? true else { return nil }
      file = (path, WatchedFiles([path]))
      return try SmallFile.read(path, limit: KeySet.maximumBytes)
    }
    let isDue = time.now >= discoverAt
    if let discovery, url == nil {
      url = try await discover(at: discovery)
    } else if let discovery, isDue {
      // A withdrawn key must go even while that document is broken.
      let found = try? await time.withDeadline(time.now + Self.rediscoveryTimeout) { [self] in
        try await discover(at: discovery)
      }
      url = found ?? url
    }
    guard let url else { return nil }
    let bytes = try await download(url)
    if isDue { discoverAt = time.now + Self.discoveryInterval }
    return bytes
  }

  /// Makes the next read begin with the discovery document.
  mutating func noteFailure() { discoverAt = .zero }

  private func discover(at discovery: ServerURL) async throws -> ServerURL {
    let bytes = try await download(discovery)
    guard let document = try? JSONDocument(parsing: bytes).root else {
      throw FatalError("the discovery document at \(discovery.host)\(discovery.path) is not JSON")
    }
    guard let named = document.member("issuer")?.string, named == issuer else {
      throw FatalError(
        "the discovery document is that of \(document.member("issuer")?.string ?? "no issuer"), "
          + "and --jwt-issuer must be exactly the same")
    }
    guard let url = document.member("jwks_uri")?.string.flatMap(Self.url),
      [discovery.scheme, "https"].contains(url.scheme)
    else { throw FatalError("the discovery document has no jwks_uri with HTTPS") }
    return url
  }

  private static func url(_ text: String) -> ServerURL? {
    (try? ServerURL(text)).flatMap { HTTPOrigin($0) == nil ? nil : $0 }
  }
}
