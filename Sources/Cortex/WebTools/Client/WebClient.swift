package import NIOHTTP1

/// An HTTP client for untrusted URLs, with SSRF protection and a response size limit.
///
/// The client resolves the host, checks each IP address and connects to a checked one, which
/// prevents DNS rebinding. Each redirect is checked again.
package protocol WebClient: Sendable {
  /// Returns the response, whatever its status.
  func send(_ request: WebRequest) async throws(WebError) -> WebResponse
}

/// A request to an untrusted URL, with its limits.
package struct WebRequest: Sendable {
  package var method: HTTPMethod
  package var address: WebAddress
  /// Headers that are safe to send to any origin.
  package var headers: HTTPHeaders
  /// Headers that are dropped when a redirect leaves the original origin.
  package var credentials: HTTPHeaders
  package var body: [UInt8]?
  /// The maximum body size in bytes. Longer bodies are truncated.
  package var limit: Int
  package var timeout: Duration
  /// The number of redirects to follow. A further redirect is returned as the response. A 307 or
  /// 308 is followed only for GET and HEAD.
  package var redirects: Int

  package init(
    _ method: HTTPMethod, _ address: WebAddress, headers: HTTPHeaders = [:],
    credentials: HTTPHeaders = [:], body: [UInt8]? = nil, limit: Int = 4 << 20,
    timeout: Duration = .seconds(20), redirects: Int = 5
  ) {
    self.method = method
    self.address = address
    self.headers = headers
    self.credentials = credentials
    self.body = body
    self.limit = limit
    self.timeout = timeout
    self.redirects = redirects
  }
}

/// A response whose body has been read and decompressed.
package struct WebResponse: Sendable {
  package var status: Int
  package var headers: HTTPHeaders
  package var body: [UInt8]
  /// Whether the body is incomplete.
  package var isTruncated: Bool
  /// The final URL, after redirects.
  package var address: WebAddress

  package init(
    status: Int, headers: HTTPHeaders = [:], body: [UInt8] = [], isTruncated: Bool = false,
    address: WebAddress
  ) {
    self.status = status
    self.headers = headers
    self.body = body
    self.isTruncated = isTruncated
    self.address = address
  }

  /// Returns the first value of a header.
  package func header(_ name: String) -> String? { headers.first(name: name) }

  /// The `Content-Type` in lower case, without parameters.
  package var mediaType: String {
    (header("content-type") ?? "").prefix { $0 != ";" && $0 != " " }.lowercased()
  }
}

/// A failed web request. The description may be shown to the model.
package struct WebError: Error, Sendable, Hashable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable {
    /// The SSRF guard blocked the address.
    case refused
    case notConnected
    case timedOut
    /// The response is not valid HTTP, or the connection closed early.
    case malformed
    case cancelled
  }

  package let kind: Kind
  package let description: String

  package init(_ kind: Kind, _ description: String) {
    self.kind = kind
    self.description = description
  }
}
