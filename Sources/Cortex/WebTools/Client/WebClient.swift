package import NIOHTTP1

/// Fetches what strangers name: only from the public internet, and never more than is asked for.
///
/// Where a name leads is looked up by the client itself, each address is checked, and the connection
/// is made to the one that was checked: no second answer of DNS gets in between. Redirects are new
/// requests, checked again.
package protocol WebClient: Sendable {
  /// - Returns: the answer, whatever its status.
  /// - Throws: ``WebError``.
  func send(_ request: WebRequest) async throws(WebError) -> WebResponse
}

package struct WebRequest: Sendable {
  package var method: HTTPMethod
  package var address: WebAddress
  /// Without credentials.
  package var headers: HTTPHeaders
  /// Sent to the address's own origin and, after a redirect, to no other one.
  package var credentials: HTTPHeaders
  package var body: [UInt8]?
  /// Longer answers are cut (``WebResponse/isTruncated``), in bytes.
  package var limit: Int
  package var timeout: Duration
  /// How many redirects are followed; the answer is the redirect itself when there is one more. Those
  /// that ask for POST again (307, 308) are not followed.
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

package struct WebResponse: Sendable {
  package var status: Int
  package var headers: HTTPHeaders
  package var body: [UInt8]
  /// There was more.
  package var isTruncated: Bool
  /// Where the answer came from, after all redirects.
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

  /// The first value of a field.
  package func header(_ name: String) -> String? { headers.first(name: name) }

  /// `text/html` of `text/html; charset=utf-8`, in lower case.
  package var mediaType: String {
    (header("content-type") ?? "").prefix { $0 != ";" && $0 != " " }.lowercased()
  }
}

/// Why there is no answer, in words for whoever named the address.
package struct WebError: Error, Sendable, Hashable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable {
    /// The address is none that may be asked.
    case refused
    case notConnected
    case timedOut
    /// The answer is no HTTP, or broke off.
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
