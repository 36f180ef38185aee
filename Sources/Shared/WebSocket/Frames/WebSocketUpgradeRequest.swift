import Core
package import NIOHTTP1

/// A client's validated request to upgrade to WebSocket (RFC 6455, section 4.2.1).
package struct WebSocketUpgradeRequest: Hashable, Sendable {
  /// Why an upgrade request is invalid.
  package struct ValidationError: Error, Hashable, Sendable {
    /// The HTTP status to respond with.
    package let status: Int
    package let description: String
  }

  /// The value of `Sec-WebSocket-Key`.
  package let key: String
  /// The offered subprotocols, in the client's order of preference.
  package let subprotocols: [String]

  package init(_ request: HTTPRequestHead) throws(ValidationError) {
    let headers = request.headers
    guard request.method == .GET, request.version == .http1_1 else {
      throw ValidationError(
        status: 400, description: "a WebSocket upgrade requires GET and HTTP/1.1")
    }
    guard headers.lists("upgrade", in: "connection")
    else {
      throw ValidationError(
        status: 400, description: "a WebSocket upgrade requires Connection: Upgrade")
    }
    guard headers["sec-websocket-version"] == ["13"] else {
      throw ValidationError(status: 426, description: "only WebSocket version 13 is supported")
    }
    let keys = headers["sec-websocket-key"]
    guard keys.count == 1, let key = keys.first, WebSocketKey.isValid(key) else {
      throw ValidationError(
        status: 400, description: "Sec-WebSocket-Key must appear once and be 16 bytes in Base64")
    }
    self.key = key
    subprotocols = Self.subprotocols(headers)
    guard subprotocols.allSatisfy(\.isHTTPToken) else {
      throw ValidationError(status: 400, description: "a subprotocol name is invalid")
    }
  }

  package static func subprotocols(_ headers: HTTPHeaders) -> [String] {
    headers[canonicalForm: "sec-websocket-protocol"].map(String.init).filter { !$0.isEmpty }
  }

  /// Whether the headers request a WebSocket upgrade, valid or not.
  package static func isRequested(_ headers: HTTPHeaders) -> Bool {
    headers.lists("websocket", in: "upgrade")
  }
}

extension HTTPHeaders {
  /// Whether a comma-separated header contains a lowercase token, ignoring case.
  func lists(_ token: String, in name: String) -> Bool {
    self[canonicalForm: name].contains { $0.lowercased() == token }
  }
}

extension String {
  /// Whether the string is a valid header or subprotocol name (RFC 9110, section 5.6.2).
  package var isHTTPToken: Bool { !isEmpty && utf8.allSatisfy(\.isHTTPTokenByte) }
}
