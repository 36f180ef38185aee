package import NIOHTTP1

/// A request to a ``MonitorServer``, which serves health probes and metrics. Its body is discarded.
package struct MonitorRequest: Sendable {
  package let method: HTTPMethod

  /// The percent-encoded path, without the query.
  package let path: String

  /// The query without the `?`.
  package let query: String?

  package let headers: HTTPHeaders

  /// Whether the client is on this machine or in this Pod, which includes `kubectl port-forward`.
  package let isLocal: Bool

  /// Why a page for local clients must refuse the request, or nil if its `Host` is a loopback address.
  /// With any other, a web page could read it through DNS rebinding.
  package var hostRefusal: String? {
    guard let host = headers.first(name: "host"), BrowserGuard.isLoopback(host: host) else {
      return "the Host header must be localhost: open http://localhost with the forwarded port"
    }
    return nil
  }

  package init(
    method: HTTPMethod = .GET, uri: String, headers: HTTPHeaders = [:], isLocal: Bool = false
  ) {
    self.isLocal = isLocal
    self.method = method
    self.headers = headers
    if let mark = uri.firstIndex(of: "?") {
      path = String(uri[..<mark])
      query = String(uri[uri.index(after: mark)...])
    } else {
      path = uri
      query = nil
    }
  }
}

/// A response of a ``MonitorServer``. The server adds the framing headers.
package struct MonitorResponse: Sendable {
  package var status: HTTPResponseStatus
  package var headers: HTTPHeaders
  package var body: [UInt8]

  package init(
    status: HTTPResponseStatus = .ok, contentType: String, body: [UInt8],
    headers: HTTPHeaders = [:]
  ) {
    self.status = status
    self.headers = headers
    self.headers.replaceOrAdd(name: "Content-Type", value: contentType)
    self.body = body
  }

  /// Returns a plain-text response. A newline is appended.
  package static func text(
    _ text: String, status: HTTPResponseStatus = .ok, headers: HTTPHeaders = [:]
  ) -> MonitorResponse {
    MonitorResponse(
      status: status, contentType: "text/plain; charset=utf-8", body: Array((text + "\n").utf8),
      headers: headers)
  }

  package static func json(
    _ bytes: [UInt8], status: HTTPResponseStatus = .ok
  ) -> MonitorResponse {
    MonitorResponse(status: status, contentType: "application/json", body: bytes)
  }
}
