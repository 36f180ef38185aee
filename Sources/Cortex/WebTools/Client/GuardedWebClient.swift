package import Core
import Gzip
package import HTTPClient
package import NIOCore
import NIOHTTP1

/// Fetches untrusted URLs for the agent's tools. To prevent SSRF, it connects only to IP addresses
/// that it has checked. It uses HTTP/1.1, with one connection per request.
package struct GuardedWebClient: WebClient {
  package struct Configuration: Sendable {
    /// Resolves host names and rejects blocked IP addresses.
    package var lookup = GuardedResolver()
    /// Proxies for `https` URLs. A proxy receives the checked IP address, not the host name.
    package var proxies: ProxyRules?
    package var userAgent = "Mozilla/5.0 (compatible; cortex-api)"
    /// Decides by the names of the two hosts whether a redirect is followed or refused.
    package var allowsRedirect: @Sendable (_ from: String, _ to: String) -> Bool = { _, _ in true }

    package init() {}
  }

  private let configuration: Configuration
  private let eventLoopGroup: any EventLoopGroup

  package init(_ configuration: Configuration, eventLoopGroup: any EventLoopGroup) {
    self.configuration = configuration
    self.eventLoopGroup = eventLoopGroup
  }

  package func send(_ request: WebRequest) async throws(WebError) -> WebResponse {
    let deadline = NIODeadline.now() + TimeAmount(request.timeout)
    var request = request
    while true {
      let response = try await perform(request, before: deadline)
      guard request.redirects > 0, let next = Redirect(response, to: request) else {
        return response
      }
      guard configuration.allowsRedirect(request.address.host, next.address.host) else {
        throw WebError(
          .refused, "It redirects to \(next.address.host), which the operator has not listed.")
      }
      next.apply(to: &request)
    }
  }

  private func perform(
    _ request: WebRequest, before deadline: NIODeadline
  ) async throws(WebError) -> WebResponse {
    let addresses = try await addresses(of: request.address.origin.host, before: deadline)
    var failure = WebError(.notConnected, "\(request.address.origin) has no address.")
    // Some of a host's addresses may be down or unreachable.
    for address in addresses.prefix(4) {
      do throws(HTTPUpstreamError) {
        return try await perform(request, at: address, before: deadline)
      } catch {
        failure = WebError(error)
        guard error.kind == .notConnected, deadline > .now() else { break }
      }
    }
    throw failure
  }

  private func addresses(
    of host: String, before deadline: NIODeadline
  ) async throws(WebError) -> [IPAddress] {
    do {
      return try await configuration.lookup.resolve(
        host, deadline: deadline, on: eventLoopGroup.next()
      ).get()
    } catch let blocked as AddressGuard.BlockedAddressError {
      throw WebError(.refused, "Requests to \(host) are blocked: \(blocked).")
    } catch {
      throw WebError(.notConnected, "\(host) cannot be resolved: \(error).")
    }
  }

  private func perform(
    _ request: WebRequest, at address: IPAddress, before deadline: NIODeadline
  ) async throws(HTTPUpstreamError) -> WebResponse {
    let remaining = Duration(deadline - .now())
    var settings = HTTPUpstreamConfiguration(origin: request.address.origin)
    settings.address = "\(address)"
    settings.proxy = configuration.proxies?.proxy(
      forHost: request.address.origin.host, port: request.address.origin.port)
    settings.allowsCloseDelimitedBodies = true
    settings.waitTimeout = remaining
    settings.connectTimeout = min(remaining, .seconds(5))
    settings.responseTimeout = remaining
    // Pick an event loop here. Otherwise all tasks that run outside one would share the first.
    let upstream = try HTTPUpstream(
      configuration: settings, eventLoopGroup: eventLoopGroup.next())
    defer { upstream.abort() }
    let response = try await upstream.send(
      HTTPUpstreamRequest(
        request.method, request.address.target, headers: allHeaders(of: request),
        body: request.body.map { .bytes([ByteBuffer(bytes: $0)]) } ?? .none, deadline: deadline))
    return try await BoundedBody.read(response, of: request, before: deadline)
  }

  private func allHeaders(of request: WebRequest) -> HTTPHeaders {
    var headers = request.headers
    headers.add(contentsOf: request.credentials)
    for (name, value) in [
      ("User-Agent", configuration.userAgent), ("Accept-Encoding", "gzip"),
      ("Connection", "close"),
    ] where !headers.contains(name: name) {
      headers.add(name: name, value: value)
    }
    return headers
  }
}

extension WebError {
  init(_ error: HTTPUpstreamError) {
    let kind: Kind =
      switch error.kind {
      case .cancelled: .cancelled
      case .timedOut, .busy, .evicted: .timedOut
      case .notConnected, .configuration, .shutDown, .sourceFailed: .notConnected
      case .closed, .malformed: .malformed
      }
    self.init(kind, "\(error).")
  }
}

/// An HTTP redirect (RFC 9110, section 15.4).
private struct Redirect {
  let address: WebAddress

  /// Returns nil if the response is not a redirect that the client follows.
  init?(_ response: WebResponse, to request: WebRequest) {
    let repeatsMethod = [307, 308].contains(response.status)
    guard [301, 302, 303, 307, 308].contains(response.status),
      !repeatsMethod || request.method == .GET || request.method == .HEAD,
      let location = response.header("location"),
      let address = request.address.resolving(location)
    else { return nil }
    self.address = address
  }

  /// Points the request at the new URL. Once it leaves its origin, credentials are dropped for
  /// good.
  func apply(to request: inout WebRequest) {
    if address.origin != request.address.origin { request.credentials = [:] }
    if request.method != .HEAD { request.method = .GET }
    request.body = nil
    request.headers.remove(name: "Content-Type")
    request.address = address
    request.redirects -= 1
  }
}

/// Reads a response body up to the request's size limit, and decompresses gzip.
private enum BoundedBody {
  /// A partial body is returned as truncated. Throws only on cancellation or if no data arrived.
  static func read(
    _ response: HTTPUpstreamResponse, of request: WebRequest, before deadline: NIODeadline
  ) async throws(HTTPUpstreamError) -> WebResponse {
    var content = Content(
      limit: request.limit, isGzipped: response.header("content-encoding")?.lowercased() == "gzip")
    do throws(HTTPUpstreamError) {
      while !content.isTruncated, let bytes = try await response.next() {
        content.add(bytes)
        // Stop a server that trickles data forever.
        if deadline < .now() { content.isTruncated = true }
      }
    } catch {
      guard error.kind != .cancelled, !content.bytes.isEmpty else { throw error }
      content.isTruncated = true
    }
    response.close()
    return WebResponse(
      status: response.status, headers: response.headers, body: content.bytes,
      isTruncated: content.isTruncated, address: request.address)
  }

  private struct Content {
    let limit: Int
    private let decompressor: GzipReader?
    private var plain: [UInt8] = []
    var isTruncated = false

    init(limit: Int, isGzipped: Bool) {
      self.limit = limit
      // The reader can overshoot the limit by one output block.
      decompressor = isGzipped ? try? GzipReader(limit: limit + (64 << 10)) : nil
    }

    var bytes: [UInt8] { Array((decompressor?.bytes ?? plain).prefix(limit)) }

    mutating func add(_ part: ByteBuffer) {
      guard let decompressor else {
        plain += part.readableBytesView.prefix(limit + 1 - plain.count)
        isTruncated = plain.count > limit
        return
      }
      do {
        try part.withUnsafeReadableBytes { try decompressor.append($0) }
        isTruncated = decompressor.bytes.count > limit
      } catch {
        isTruncated = true
      }
    }
  }
}
