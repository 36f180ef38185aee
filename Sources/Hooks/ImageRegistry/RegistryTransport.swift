import Core
import HTTPClient
import NIOCore
import NIOHTTP1

/// Sends requests to registries, token servers and CDNs. It follows redirects, reuses connections,
/// and applies the SSRF guard to each of them.
struct RegistryTransport: Sendable {
  /// An `Authorization` header and the only server that may receive it.
  struct Authorization: Sendable {
    let origin: HTTPOrigin
    let value: String
  }

  struct Request: Sendable {
    var method = HTTPMethod.GET
    var origin: HTTPOrigin
    var target: String
    var authorization: Authorization?
    /// Whether the look-up began at a listed server. Others cannot redirect to a private one.
    let mayReachListedOrigins: Bool
  }

  struct Response: Sendable {
    /// The server that responded, after redirects.
    let origin: HTTPOrigin
    let status: Int
    let headers: HTTPHeaders
    let body: [UInt8]
  }

  /// Closes a server's connections once neither a cache nor a request uses them.
  private final class Client: Sendable {
    let upstream: HTTPUpstream

    init(_ upstream: HTTPUpstream) { self.upstream = upstream }

    deinit { upstream.shutDown() }
  }

  /// Hands a look-up that has begun to the SSRF guard.
  private struct PendingAnswer: NameResolver {
    let answer: EventLoopFuture<[IPAddress]>

    func addresses(of name: String, on eventLoop: any EventLoop) -> EventLoopFuture<[IPAddress]> {
      answer
    }
  }

  /// Longer than `getaddrinfo` takes to give up. That call cannot be cancelled, so an earlier
  /// timeout would free a tenant's slot while its thread is still taken.
  private static let resolverTimeout = TimeAmount.minutes(5)
  /// As many as containerd follows.
  private static let maximumRedirects = 10
  /// Few responses are longer. Only a few of those are read at once, which bounds their memory.
  private static let usualBytes = 512 << 10

  /// On whose behalf this copy sends requests. Copies share their connections and limits.
  var tenant = ""
  /// Whether no other server is tried if this copy's fails.
  var isLastServer = true
  let settings: RegistrySettings
  let eventLoop: any EventLoop
  /// Clients that are bound to a checked address.
  private let guarded = BoundedCache<HTTPOrigin, Client>(capacity: 32, lifetime: .seconds(60))
  private let listed = BoundedCache<HTTPOrigin, Client>(capacity: 32)
  private let resolverShare = FairShare(
    "DNS lookups", slots: SystemResolver.concurrency, waitingPerKey: 64)
  private let largeReads = FairShare("reads of large images", slots: 4, waitingPerKey: 64)

  init(_ settings: RegistrySettings, eventLoop: any EventLoop) {
    self.settings = settings
    self.eventLoop = eventLoop
  }

  func send(_ request: Request) async throws(RegistryError) -> Response {
    var request = request
    for _ in 0...Self.maximumRedirects {
      let response = try await sendRepeating(request)
      guard [301, 302, 303, 307, 308].contains(response.status) else { return response }
      let location = response.headers.first(name: "location") ?? ""
      (request.origin, request.target) = try Self.resolve(location, from: request.origin)
    }
    throw RegistryError(.invalid, "\(request.origin) redirects too often")
  }

  /// Resolves an absolute URL or path that the server `base` sent.
  static func resolve(
    _ location: String, from base: HTTPOrigin
  ) throws(RegistryError) -> (origin: HTTPOrigin, target: String) {
    let prefix = location.hasPrefix("//") ? "https:" : location.hasPrefix("/") ? "\(base)" : ""
    guard let url = try? ServerURL(prefix + location), let origin = HTTPOrigin(url) else {
      throw RegistryError(.invalid, "\(base) refers to an invalid URL")
    }
    return (origin.lowercased, url.target)
  }

  private func sendRepeating(_ request: Request) async throws(RegistryError) -> Response {
    var rule = RetryRule(isLastServer: isLastServer)
    var pause = settings.retryPause
    while true {
      do throws(RegistryError) {
        let response = try await sendOnce(request)
        guard rule.repeats(after: response.status) else { return response }
      } catch {
        guard error.isTemporary, rule.repeats(after: nil) else { throw error }
      }
      do { try await Task.sleep(for: pause) } catch { throw RegistryError(error) }
      pause *= 2
    }
  }

  private func sendOnce(_ request: Request) async throws(RegistryError) -> Response {
    let origin = request.origin
    let isListed =
      request.mayReachListedOrigins && settings.listedOrigins.contains(origin)
      || CloudRegistry(origin)?.needsListing == false
    let clients = isListed ? listed : guarded
    // A listed host is connected to by name. Of other hosts, some addresses may be unreachable.
    var addresses: [String?] = [nil]
    let known = clients[origin]
    if known == nil, !isListed { addresses = try await targets(of: origin) }
    var reason = ""
    for address in addresses.prefix(3) {
      do throws(HTTPUpstreamError) {
        let client = if let known { known } else { try makeClient(for: origin, at: address) }
        defer { extendLifetime(client) }
        let response = try await exchange(request, with: client.upstream)
        if known == nil { clients[origin] = client }
        return response
      } catch {
        clients[origin] = nil
        // BoringSSL's name for a reply that is not TLS.
        if "\(error)".contains("WRONG_VERSION_NUMBER") {
          throw RegistryError(
            .unavailable,
            "\(origin.authority) does not use TLS; " + Self.advice("http://\(origin.authority)")
              + ", and remove its entry without http://")
        }
        reason = "\(error)".oneLine()
        guard error.kind == .notConnected else {
          let isInvalid = error.kind == .malformed
          throw RegistryError(isInvalid ? .invalid : .unavailable, reason, isTemporary: !isInvalid)
        }
      }
    }
    throw RegistryError(
      .unavailable,
      "\(reason) (check the webhook's egress, or set \(Remedy.mirror); "
        + "a private CA needs \(Remedy.authority))")
  }

  private static func advice(_ url: String) -> String {
    "to allow it, add \(url) to \(Remedy.listing)"
  }

  /// Returns the addresses at which to reach a host that is not listed. Nil stands for its name.
  ///
  /// A proxy may allow only names, and may be alone in resolving them. So it gets the name, unless that has a
  /// private address here.
  private func targets(of origin: HTTPOrigin) async throws(RegistryError) -> [String?] {
    let advice = Self.advice("\(origin)")
    guard origin.usesTLS else { throw RegistryError(.blocked, "\(origin) is not HTTPS; \(advice)") }
    let hasProxy = settings.proxies?.proxy(forHost: origin.host, port: origin.port) != nil
    do {
      return try await resolverShare.run(for: tenant, deadline: SystemTime().now + .seconds(10)) {
        let all = settings.resolver.resolver.addresses(of: origin.host, on: eventLoop)
        var checker = settings.resolver
        checker.resolver = PendingAnswer(answer: all)
        let allowed = try await checker.resolve(
          origin.host, deadline: .now() + Self.resolverTimeout, on: eventLoop
        ).get()
        let isPublic = try await all.get().count == allowed.count
        return hasProxy && isPublic ? [nil] : allowed.map(\.description)
      }
    } catch is AddressGuard.BlockedAddressError {
      throw RegistryError(
        .blocked,
        "\(origin.host) has no public address; \(advice), or with http:// if it has no TLS")
    } catch {
      if hasProxy, error is NameResolutionError, Self.isName(origin.host) { return [nil] }
      throw RegistryError(
        .unavailable, "\(origin.host): \(error) (if the nodes use a mirror, set \(Remedy.mirror))")
    }
  }

  /// False for what a proxy could read as an address, such as `10.0.0.1.` or `0xa000001`, or as its own name.
  static func isName(_ host: String) -> Bool {
    guard let last = host.split(separator: ".").last else { return false }
    return last.first?.isLetter == true && last != "localhost"
      && !host.contains { ":%".contains($0) }
  }

  private func makeClient(
    for origin: HTTPOrigin, at address: String?
  ) throws(HTTPUpstreamError) -> Client {
    var configuration = HTTPUpstreamConfiguration(origin: origin)
    configuration.address = address
    configuration.tlsContext = settings.tls
    configuration.proxy = settings.proxies?.proxy(forHost: origin.host, port: origin.port)
    configuration.connectTimeout = .seconds(2)
    configuration.responseTimeout = .seconds(8)
    // Content is verified by its digest, so truncation is detected.
    configuration.allowsCloseDelimitedBodies = true
    return Client(try HTTPUpstream(configuration: configuration, eventLoopGroup: eventLoop))
  }

  private func exchange(
    _ request: Request, with client: HTTPUpstream
  ) async throws(HTTPUpstreamError) -> Response {
    var headers: HTTPHeaders = [
      "Accept": (ImageDocument.manifestTypes + ["*/*"]).joined(separator: ", "),
      "User-Agent": "hippocampus",
    ]
    if let authorization = request.authorization, authorization.origin == request.origin {
      headers.add(name: "Authorization", value: authorization.value)
    }
    let response = try await client.send(
      HTTPUpstreamRequest(request.method, request.target, headers: headers))
    return Response(
      origin: request.origin, status: response.status, headers: response.headers,
      body: try await body(of: response, from: request.origin))
  }

  private func body(of response: HTTPUpstreamResponse, from origin: HTTPOrigin)
    async throws(HTTPUpstreamError) -> [UInt8]
  {
    var bytes: [UInt8] = []
    func read(beyond limit: Int) async throws(HTTPUpstreamError) -> Bool {
      while bytes.count <= limit {
        guard let part = try await response.next() else { return false }
        bytes += part.readableBytesView
      }
      return true
    }
    guard try await read(beyond: Self.usualBytes) else { return bytes }
    do {
      let deadline = SystemTime().now + .seconds(10)
      let isTooLong = try await largeReads.run(for: tenant, deadline: deadline) {
        try await read(beyond: ImageDocument.maximumBytes)
      }
      guard isTooLong else { return bytes }
      let message = "got a response of more than \(ImageDocument.maximumBytes) bytes"
      throw HTTPUpstreamError(.malformed, origin, message, mayHaveBeenProcessed: true)
    } catch {
      response.close()
      throw error as? HTTPUpstreamError
        ?? .init(.busy, origin, "\(error)", mayHaveBeenProcessed: true)
    }
  }
}
