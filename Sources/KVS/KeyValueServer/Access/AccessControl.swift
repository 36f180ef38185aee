import HTTPServer
import NIOHTTP1
import ServiceKit

/// Authorizes requests by token, by a trusted proxy's header, or as anonymous reads.
struct AccessControl: Sendable {
  /// Nil if token authentication is off.
  var tokens: ReloadingFile<TokenTable>?
  /// The name of a header that a reverse proxy sets on requests that it has authenticated.
  var trustedHeader: String?
  /// Keys with this prefix can be read without credentials; nil if none can.
  var anonymousReadPrefix: String?
  /// Keeps web pages from using what needs no credentials.
  var browsers: BrowserGuard

  private static let tokenRequired = "a token is required, as a Bearer token or as a Basic password"

  /// Whether authentication is off, so that every client has full access.
  var isOpen: Bool { tokens == nil && trustedHeader == nil }

  /// Throws a 401 or 403 unless the request has a permission for a key, or for a listing's prefix.
  func check(
    _ permission: Permission, _ key: String, for context: borrowing RequestContext
  ) throws(ErrorResponse) {
    if isOpen { return try checkAnonymous(context) }
    let headers = context.headers
    if let trustedHeader,
      context.exchange.request.headers.first(name: trustedHeader)?.isEmpty == false
    {
      return
    }
    let isPublic =
      permission == .read && anonymousReadPrefix.map { key.utf8.starts(with: $0.utf8) } == true
    // An invalid token is rejected even for a public key, so that its owner notices.
    if isPublic, tokens == nil || headers.authorization == nil {
      return try checkAnonymous(context)
    }
    guard let tokens else {
      throw .unauthorized("the request was not authenticated by the reverse proxy")
    }
    guard let authorization = headers.authorization else {
      throw .unauthorized(Self.tokenRequired)
    }
    guard let credentials = Credentials(authorization) else {
      throw .unauthorized(Self.tokenRequired, error: "invalid_request")
    }
    // Prevents CSRF: a browser adds remembered Basic credentials to the requests of any page.
    if credentials.isBasic, permission == .write, headers.origin != nil {
      throw ErrorResponse(.forbidden, "changes from a browser need a Bearer token")
    }
    guard let grants = tokens.find({ $0.grants(of: credentials.token) }) else {
      throw .unauthorized("the token is unknown", error: "invalid_token")
    }
    guard isPublic || grants.contains(where: { $0.allows(permission, key) }) else {
      let object = permission == .list ? "keys of this prefix" : "this key"
      throw ErrorResponse(
        .forbidden, "the token has no \(permission.rawValue) permission for \(object)")
    }
  }

  private func checkAnonymous(_ context: borrowing RequestContext) throws(ErrorResponse) {
    if let refusal = browsers.refusal(of: context.exchange.request.headers) {
      throw ErrorResponse(.forbidden, refusal)
    }
  }

  /// Names a request's credential for the log, without revealing it. Returns nil if it has none.
  func credential(of context: borrowing RequestContext) -> String? {
    // The header's value may be a secret that the proxy shares with this server.
    if let trustedHeader,
      context.exchange.request.headers.first(name: trustedHeader)?.isEmpty == false
    {
      return "header \(trustedHeader)"
    }
    guard let tokens, let authorization = context.headers.authorization else { return nil }
    return Credentials(authorization).flatMap { tokens.value.name(of: $0.token) } ?? "unknown"
  }

  func allows(_ permission: Permission, _ key: String, for context: borrowing RequestContext)
    -> Bool
  {
    (try? check(permission, key, for: context)) != nil
  }
}

/// A class of operations that a token can allow. The raw values appear in the tokens file.
enum Permission: String, CaseIterable, Decodable, Sendable, Hashable {
  /// GET and HEAD of values, and the source of COPY and MOVE.
  case read
  /// POST, PUT, DELETE, MKCOL, MOVE, LOCK and UNLOCK, and the destination of COPY.
  case write
  /// Listing keys.
  case list
}
